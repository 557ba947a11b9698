/** The rules of a user. */

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { splitList } from '../../base/split-list.ts';
import type { UserDescription } from '../../protocol/broker-api.ts';
import type { AccessRuleDescription as Rule } from '../../protocol/requests/access.ts';
import {
  ACTIONS,
  type ResourceKind,
  type Action as Right,
} from '../../protocol/security/access.ts';
import { Action, Confirmation, useAct } from '../act.tsx';
import { CheckField, ChoiceField, TextField } from '../fields.tsx';
import { useWords } from '../language.ts';
import { type Column, Foreign, Mark, Table } from '../parts.tsx';
import type { Words } from '../words.ts';

interface Form {
  readonly user: UserDescription;
  readonly onClose: () => void;
}

const keyOf = (rule: Rule): string => JSON.stringify(rule);

export function Rules({ user }: { readonly user: UserDescription }): VNode {
  const words = useWords();
  const { common, users } = words;
  const removal: Column<Rule> = {
    title: common.remove,
    cell: (rule) => (
      <Action text={common.remove} look="plain">
        {(close) => <RemoveRule user={user} rule={rule} onClose={close} />}
      </Action>
    ),
  };
  return (
    <section class="card">
      <div class="head">
        <h2>{users.rules}</h2>
        <Action text={users.addRule}>{(close) => <AddRule user={user} onClose={close} />}</Action>
      </div>
      {user.isSuper && <p class="quiet">{users.superRules}</p>}
      {!user.isSuper && user.rules.length === 0 && <p class="quiet">{users.noRules}</p>}
      {user.rules.length > 0 && (
        <Table
          label={users.rules}
          rows={user.rules}
          keyOf={keyOf}
          columns={[...ruleColumns(words), removal]}
        />
      )}
    </section>
  );
}

function ruleColumns({ users }: Words): readonly Column<Rule>[] {
  return [
    {
      title: users.effect,
      cell: ({ isDenied }) => (
        <span class="whole">
          <Mark tone={isDenied ? 'bad' : 'good'} text={isDenied ? users.deny : users.allow} />
        </span>
      ),
    },
    {
      title: users.resource,
      cell: ({ pattern, resource }) => (
        <>
          <Foreign text={pattern} />
          <span class="detail">{users.resources[resource]}</span>
        </>
      ),
    },
    {
      title: users.actions,
      cell: ({ actions, sources }) => (
        <>
          {actions.map((action) => users.actionNames[action]).join(', ')}
          <span class="detail">
            {users.sources}: <Foreign text={sources.join(', ') || users.anywhere} />
          </span>
        </>
      ),
    },
  ];
}

function AddRule({ onClose, user }: Form): VNode {
  const { users } = useWords();
  const act = useAct();
  const [effect, setEffect] = useState<'allow' | 'deny'>('allow');
  const [resource, setResource] = useState<ResourceKind>('topic');
  const [name, setName] = useState('');
  const [actions, setActions] = useState<readonly Right[]>([]);
  const [sources, setSources] = useState('');
  const add = async (): Promise<void> => {
    const pattern = resource === 'cluster' ? '*' : name.trim();
    const rule = { resource, pattern, actions, isDenied: effect === 'deny' };
    const order = { user: user.user, ...rule, sources: splitList(sources) };
    if ((await act.make('ruleAdd', order)) !== null) onClose();
  };
  const toggle = (action: Right) => (isOn: boolean) =>
    setActions(isOn ? [...actions, action] : actions.filter((each) => each !== action));
  return (
    <Confirmation
      title={`${users.addRule}: ${user.user}`}
      act={act}
      run={users.addRun}
      onRun={() => void add()}
      onClose={onClose}
    >
      <div class="fields">
        <ChoiceField
          label={users.effect}
          choices={{ allow: users.allow, deny: users.deny }}
          value={effect}
          onChange={setEffect}
        />
        <ChoiceField
          label={users.resource}
          choices={users.resources}
          value={resource}
          onChange={setResource}
        />
        {resource !== 'cluster' && (
          <TextField label={users.pattern} value={name} onChange={setName} isRequired />
        )}
        <fieldset class="wide">
          <legend>{users.actions}</legend>
          {ACTIONS.map((action) => (
            <CheckField
              key={action}
              label={users.actionNames[action]}
              value={actions.includes(action)}
              onChange={toggle(action)}
            />
          ))}
        </fieldset>
        <TextField label={users.sourcesField} value={sources} onChange={setSources} isWide />
      </div>
    </Confirmation>
  );
}

/** The service takes actions out of all rules for a resource, so the dialog shows every rule that changes. */
function RemoveRule({ onClose, rule, user }: Form & { readonly rule: Rule }): VNode {
  const words = useWords();
  const { common, users } = words;
  const act = useAct();
  const { actions, pattern, resource } = rule;
  const touched = user.rules
    .filter((each) => each.resource === resource && each.pattern === pattern)
    .map((each) => ({ ...each, actions: each.actions.filter((one) => actions.includes(one)) }))
    .filter((each) => each.actions.length > 0);
  const remove = async (): Promise<void> => {
    const order = { user: user.user, resource, pattern, actions };
    if ((await act.make('ruleRemove', order)) !== null) onClose();
  };
  return (
    <Confirmation
      title={`${users.removeRule}: ${user.user}`}
      act={act}
      run={common.remove}
      isDanger
      onRun={() => void remove()}
      onClose={onClose}
    >
      <p>{users.removePlan}</p>
      <Table label={users.removeRule} rows={touched} keyOf={keyOf} columns={ruleColumns(words)} />
    </Confirmation>
  );
}
