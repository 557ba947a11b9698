/** The producers and consumers that are connected to any node, over either protocol. */
import type { VNode } from 'preact';
import type { ClientPage, ClientRow, Subject } from '../api-cluster.ts';
import { useAnswer } from '../ask.ts';
import { CheckField, ChoiceField } from '../fields.tsx';
import { useWords } from '../language.ts';
import { Answered, type Column, Empty, Foreign, NameLink, Pager, Table } from '../parts.tsx';
import { linkTo, type Place, stayWith } from '../place.ts';
import type { Words } from '../words.ts';
import { Finder } from './finder.tsx';
import { TopicNames } from './group-table.tsx';

/** Every node lists its sessions for each request. */
const PERIOD_MS = 5_000;
/** Maximum clients shown in the view of a topic or a consumer group. */
const ROWS_MAX = 10;
/** Most nodes named for one client. */
const NODES_MAX = 4;

export function Clients({ place }: { readonly place: Place }): VNode {
  const { clients, common } = useWords();
  const { find = '', from = '0', group = '', role = '', topic = '' } = place.asks;
  const live = useAnswer('clients', { find, from, group, role, topic }, PERIOD_MS);
  return (
    <>
      <h1 tabIndex={-1}>{clients.title}</h1>
      <Finder place={place} label={clients.find}>
        <ChoiceField<string>
          label={clients.role}
          choices={{ '': common.all, ...clients.roles }}
          value={role}
          onChange={(chosen) => stayWith(place, { role: chosen, from: '' })}
        />
        {group + topic !== '' && (
          <CheckField
            label={clients.within(group || topic)}
            value
            onChange={() => stayWith(place, { group: '', topic: '', from: '' })}
          />
        )}
      </Finder>
      <Answered live={live} silent={live.answer?.silent ?? []}>
        {(page) => (
          <>
            <Missing page={page} />
            {page.count === 0 ? (
              <Empty>{find + group + role + topic === '' ? clients.none : common.noMatch}</Empty>
            ) : (
              <ClientTable rows={page.rows} />
            )}
            <Pager page={page} place={place} />
            <p class="note">
              {clients.counts(page.producerCount, page.consumerCount)} · {clients.classic}
            </p>
          </>
        )}
      </Answered>
    </>
  );
}

/** @param isNeeded whether messages are waiting for a consumer */
export function ClientsOf({
  isNeeded = false,
  subject,
}: {
  readonly subject: Subject;
  readonly isNeeded?: boolean;
}): VNode {
  const { clients, groups } = useWords();
  const live = useAnswer('clients', subject, PERIOD_MS);
  return (
    <section class="card">
      <h2>{clients.title}</h2>
      <Answered live={live} silent={live.answer?.silent ?? []}>
        {(page) => (
          <>
            <Missing page={page} />
            {page.count > 0 && <ClientTable rows={page.rows.slice(0, ROWS_MAX)} />}
            {page.count === 0 && isNeeded && <p class="notice warn">{groups.nobody}</p>}
            {page.count === 0 && !isNeeded && <p class="quiet">{clients.none}</p>}
            {page.count > ROWS_MAX && (
              <p class="note">
                {clients.counts(page.producerCount, page.consumerCount)} ·{' '}
                <a href={linkTo('clients', '', { ...subject })}>{clients.seeAll}</a>
              </p>
            )}
            {subject.topic !== undefined && <p class="note">{clients.classic}</p>}
          </>
        )}
      </Answered>
    </section>
  );
}

function Missing({ page }: { readonly page: ClientPage }): VNode {
  const { clients } = useWords();
  const { isCut, silentNodes } = page;
  return (
    <>
      {silentNodes.length > 0 && (
        <p class="notice warn">{clients.silent(silentNodes.join(', '))}</p>
      )}
      {isCut && <p class="notice warn">{clients.cut}</p>}
    </>
  );
}

function ClientTable({ rows }: { readonly rows: readonly ClientRow[] }): VNode {
  const words = useWords();
  return (
    <Table
      label={words.clients.title}
      columns={clientColumns(words)}
      rows={rows}
      keyOf={({ clientId, group, role }) => `${role} ${group} ${clientId}`}
    />
  );
}

function clientColumns({ clients, common, groups }: Words): readonly Column<ClientRow>[] {
  return [
    {
      title: clients.client,
      isWide: true,
      cell: ({ address, clientId }) => (
        <>
          <Foreign text={clientId} />
          <span class="detail">{address}</span>
        </>
      ),
    },
    {
      title: clients.user,
      cell: ({ user }) => (user === undefined ? '–' : <Foreign text={user} />),
    },
    {
      title: clients.roleAndGroup,
      cell: ({ group, role }) => (
        <>
          <span class="whole">{clients.roles[role]}</span>
          <span class="detail">
            {role === 'consumer' ? (
              <NameLink view="groups" name={group} />
            ) : (
              <Foreign text={group} />
            )}
          </span>
        </>
      ),
    },
    {
      title: groups.topics,
      isExtra: true,
      cell: (row) => (row.topicCount === 0 ? '–' : <TopicNames row={row} />),
    },
    {
      title: clients.program,
      isExtra: true,
      cell: ({ language, protocol, version }) => (
        <>
          <Foreign text={`${language} ${version}`.trim()} />
          <span class="detail">{clients.protocols[protocol]}</span>
        </>
      ),
    },
    {
      title: clients.nodes,
      isExtra: true,
      cell: ({ nodes }) =>
        (nodes.slice(0, NODES_MAX).join(', ') || '–') +
        (nodes.length > NODES_MAX ? ` ${common.more(nodes.length - NODES_MAX)}` : ''),
    },
  ];
}
