/** All users, and one of them with its rules. */
import type { ComponentChildren, VNode } from 'preact';
import type { UserDescription } from '../../protocol/broker-api.ts';
import { Action, useAct } from '../act.tsx';
import { useAnswer } from '../ask.ts';
import { countText } from '../format.ts';
import { useWords } from '../language.ts';
import { Answered, Empty, Facts, Head, Mark, NameLink, Pager, Table, Time } from '../parts.tsx';
import { linkTo, type Place } from '../place.ts';
import { useSession } from '../session.ts';
import { Finder } from './finder.tsx';
import { Rules } from './rules.tsx';
import { AddUser, ChangeUser, RotateSecret } from './user-forms.tsx';

const PERIOD_MS = 5_000;

export function Users({ place }: { readonly place: Place }): VNode {
  const { users, views } = useWords();
  // The server would refuse each request, and record it.
  if (!useAct().mayChange) {
    return (
      <>
        <h1 tabIndex={-1}>{views.users}</h1>
        <Empty>{users.hidden}</Empty>
      </>
    );
  }
  return place.name === '' ? <List place={place} /> : <User key={place.name} name={place.name} />;
}

function Unenforced(): VNode | null {
  const { users } = useWords();
  return useSession()?.hasAccessControl === false ? <p class="notice warn">{users.off}</p> : null;
}

function List({ place }: { readonly place: Place }): VNode {
  const words = useWords();
  const { common, users, views } = words;
  const { find = '', from = '0' } = place.asks;
  const live = useAnswer('users', { find, from }, PERIOD_MS);
  return (
    <>
      <Head title={views.users}>
        <Action text={users.add} look="primary">
          {(close) => <AddUser onClose={close} />}
        </Action>
      </Head>
      <p class="intro">{users.intro}</p>
      <Unenforced />
      <Finder place={place} />
      <Answered live={live} silent={live.answer?.silent ?? []}>
        {(page) =>
          page.count === 0 ? (
            <Empty>{find === '' ? users.none : common.noMatch}</Empty>
          ) : (
            <>
              <Table
                label={views.users}
                rows={page.rows}
                keyOf={({ user }) => user}
                columns={[
                  { title: users.user, cell: ({ user }) => <NameLink view="users" name={user} /> },
                  {
                    title: users.kind,
                    cell: ({ isSuper }) => (isSuper ? users.super : users.normal),
                  },
                  { title: users.state, cell: (user) => <State user={user} /> },
                  {
                    title: users.rules,
                    isNumber: true,
                    isExtra: true,
                    cell: ({ rules }) => countText(rules.length, words),
                  },
                  {
                    title: users.created,
                    isExtra: true,
                    cell: ({ createdAtMs }) => <Time atMs={createdAtMs} />,
                  },
                ]}
              />
              <Pager page={page} place={place} />
            </>
          )
        }
      </Answered>
    </>
  );
}

function State({ user }: { readonly user: UserDescription }): VNode {
  const { users } = useWords();
  const { isEnabled, oldSecretUntilMs } = user;
  return (
    <>
      <Mark tone={isEnabled ? 'good' : 'warn'} text={isEnabled ? users.enabled : users.disabled} />
      {oldSecretUntilMs !== undefined && (
        <span class="detail">
          {users.oldSecret} <Time atMs={oldSecretUntilMs} />
        </span>
      )}
    </>
  );
}

function User({ name }: { readonly name: string }): VNode {
  const { common, users, views } = useWords();
  const live = useAnswer('users', { name }, PERIOD_MS);
  const user = live.answer?.rows[0];
  return (
    <>
      <p class="back">
        <a href={linkTo('users')}>{views.users}</a>
      </p>
      <Head title={name}>{user !== undefined && <Buttons user={user} />}</Head>
      <Unenforced />
      <Answered live={live} silent={live.answer?.silent ?? []}>
        {(): ComponentChildren =>
          user === undefined ? (
            <Empty>{common.noMatch}</Empty>
          ) : (
            <>
              <Facts
                facts={[
                  [users.kind, user.isSuper ? users.super : users.normal],
                  [users.state, <State key="state" user={user} />],
                  [users.created, <Time key="created" atMs={user.createdAtMs} />],
                ]}
              />
              <Rules user={user} />
            </>
          )
        }
      </Answered>
    </>
  );
}

function Buttons({ user }: { readonly user: UserDescription }): VNode {
  const { users } = useWords();
  const kinds = [
    user.isEnabled ? 'disable' : 'enable',
    user.isSuper ? 'makeNormal' : 'makeSuper',
    'delete',
  ] as const;
  return (
    <>
      <Action text={users.rotate}>
        {(close) => <RotateSecret user={user.user} onClose={close} />}
      </Action>
      {kinds.map((kind) => (
        <Action key={kind} text={users.changes[kind]}>
          {(close) => <ChangeUser user={user.user} kind={kind} onClose={close} />}
        </Action>
      ))}
    </>
  );
}
