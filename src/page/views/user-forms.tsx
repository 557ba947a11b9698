/** Adding and changing a user. A new secret is kept only by the open dialog. */
import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { HOUR_MS } from '../../base/durations.ts';
import { Confirmation, useAct } from '../act.tsx';
import type { Secret as NewSecret } from '../api-cluster.ts';
import { holdSession } from '../ask.ts';
import { CheckField, ChoiceField, TextField } from '../fields.tsx';
import { durationText } from '../format.ts';
import { Lacking } from '../lacking.tsx';
import { useWords } from '../language.ts';
import { linkTo } from '../place.ts';
import { useSession } from '../session.ts';
import type { Words } from '../words.ts';

const KEPT_HOURS = [1, 24, 7 * 24] as const;

interface Form {
  readonly onClose: () => void;
}

function Secret({ lacking, secret }: NewSecret): VNode {
  const { users } = useWords();
  return (
    <div role="status">
      <p class="notice warn">{users.once}</p>
      <p>
        {users.secret}: <code class="command secret">{secret}</code>
      </p>
      <Lacking groups={lacking} />
    </div>
  );
}

function Warnings({ user }: { readonly user: string }): VNode | null {
  const { users } = useWords();
  return useSession()?.user === user ? <p class="notice warn">{users.self}</p> : null;
}

function Unencrypted(): VNode | null {
  const { account } = useWords();
  return isSecureContext ? null : <p class="notice warn">{account.unencrypted}</p>;
}

export function AddUser({ onClose }: Form): VNode {
  const { users } = useWords();
  const act = useAct();
  const [user, setUser] = useState('');
  const [isSuper, setSuper] = useState(false);
  const [secret, setSecret] = useState<NewSecret | null>(null);
  const add = async (): Promise<void> =>
    setSecret(await act.make('userAdd', { user: user.trim(), isSuper }));
  return (
    <Confirmation
      title={secret === null ? users.add : user}
      act={act}
      run={users.addRun}
      onRun={secret === null ? () => void add() : null}
      onClose={onClose}
    >
      {secret === null ? (
        <>
          <Unencrypted />
          <div class="fields">
            <TextField label={users.name} value={user} onChange={setUser} isRequired />
            <CheckField label={users.isSuper} value={isSuper} onChange={setSuper} />
          </div>
        </>
      ) : (
        <Secret {...secret} />
      )}
    </Confirmation>
  );
}

export function RotateSecret({ onClose, user }: Form & { readonly user: string }): VNode {
  const words = useWords();
  const { common, users } = words;
  const act = useAct();
  const [hours, setHours] = useState('0');
  const [secret, setSecret] = useState<NewSecret | null>(null);
  useEffect(holdSession, []);
  const rotate = async (): Promise<void> => {
    setSecret(await act.make('userRotate', { user, keepOldMs: Number(hours) * HOUR_MS }));
  };
  const later = KEPT_HOURS.map((count) => [count, common.in(durationText(count * HOUR_MS, words))]);
  return (
    <Confirmation
      title={`${users.rotate}: ${user}`}
      act={act}
      run={users.rotate}
      isDanger
      onRun={secret === null ? () => void rotate() : null}
      onClose={onClose}
    >
      {secret === null ? (
        <>
          <p>{users.rotatePlan}</p>
          <Warnings user={user} />
          <Unencrypted />
          <div class="fields">
            <ChoiceField<string>
              label={users.keepOld}
              choices={{ 0: users.atOnce, ...Object.fromEntries(later) }}
              value={hours}
              onChange={setHours}
            />
          </div>
        </>
      ) : (
        <Secret {...secret} />
      )}
    </Confirmation>
  );
}

const SETTINGS = {
  enable: { isEnabled: true },
  disable: { isEnabled: false },
  makeSuper: { isSuper: true },
  makeNormal: { isSuper: false },
} as const;

export function ChangeUser({
  kind,
  onClose,
  user,
}: Form & { readonly user: string; readonly kind: keyof Words['users']['changes'] }): VNode {
  const { users } = useWords();
  const act = useAct();
  const run = async (): Promise<void> => {
    if (kind !== 'delete') {
      if ((await act.make('userSet', { user, ...SETTINGS[kind] })) !== null) onClose();
    } else if ((await act.make('userDelete', { user })) !== null) location.hash = linkTo('users');
  };
  return (
    <Confirmation
      title={`${users.changes[kind]}: ${user}`}
      act={act}
      run={users.changes[kind]}
      isDanger={kind !== 'enable'}
      word={kind === 'delete' ? user : null}
      onRun={() => void run()}
      onClose={onClose}
    >
      <p>{users.plans[kind]}</p>
      <Warnings user={user} />
    </Confirmation>
  );
}
