/** The checks of the cluster; a broker group's changes with their plans, and its change history. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { NodeId } from '../../base/units.ts';
import type { AdminChange } from '../../protocol/admin/admin.ts';
import type { AdminEvent } from '../../protocol/admin/admin-report.ts';
import { ReadOnly, useAct } from '../act.tsx';
import type { Operations as Answer, Overview } from '../api.ts';
import { useAnswer } from '../ask.ts';
import { useWords } from '../language.ts';
import { Answered, Foreign, Mark, Said, Table, Time } from '../parts.tsx';
import { type Place, stayWith } from '../place.ts';
import { CheckList, useChecks } from './check-list.tsx';
import { PlannedChange } from './planned-change.tsx';

const PERIOD_MS = 10_000;

export function Operations({ place }: { readonly place: Place }): VNode {
  const { operations } = useWords();
  const live = useAnswer('overview', {});
  return (
    <>
      <h1 tabIndex={-1}>{operations.title}</h1>
      <Checks />
      <Answered live={live}>
        {(overview) => <OfGroup key={place.asks['group']} overview={overview} place={place} />}
      </Answered>
    </>
  );
}

function OfGroup({ overview, place }: { readonly overview: Overview; readonly place: Place }) {
  const { operations } = useWords();
  const names = overview.groups.map(({ group }) => group);
  const group = place.asks['group'] ?? names[0] ?? '';
  const live = useAnswer('operations', { group }, PERIOD_MS);
  return (
    <>
      {names.length > 1 && (
        <form class="finder">
          <label>
            {operations.group}
            <select
              value={group}
              onChange={(event) => stayWith(place, { group: event.currentTarget.value })}
            >
              {names.map((name) => (
                <option key={name}>{name}</option>
              ))}
            </select>
          </label>
        </form>
      )}
      <Answered live={live}>
        {(answer) => (
          <>
            <ChangeForm
              key={answer.group}
              answer={answer}
              flags={names.length > 1 ? ` --broker-group ${group}` : ''}
              onChanged={live.refresh}
            />
            <Events events={answer.events} />
          </>
        )}
      </Answered>
    </>
  );
}

function Checks(): VNode {
  const { operations } = useWords();
  return (
    <section class="card">
      <h2>{operations.checks}</h2>
      <Answered live={useChecks()}>
        {({ count, open }) =>
          open.length === 0 ? (
            <Mark tone="good" text={operations.allWell(count)} />
          ) : (
            <CheckList checks={open} />
          )
        }
      </Answered>
    </section>
  );
}

type Kind = keyof ReturnType<typeof useWords>['operations']['kinds'];

function changeOf(kind: Kind, node: string): AdminChange {
  const nodeId = NodeId(node);
  switch (kind) {
    case 'transfer':
      return { kind, to: nodeId };
    case 'promote':
    case 'remove':
      return { kind, nodeIds: [nodeId] };
    default:
      return { kind, nodeId };
  }
}

function ChangeForm({
  answer,
  flags,
  onChanged,
}: {
  readonly answer: Answer;
  /** Flags of the equivalent CLI command. */
  readonly flags: string;
  readonly onChanged: () => void;
}) {
  const { operations } = useWords();
  const { mayChange } = useAct();
  const { group, members } = answer;
  const nodes = members.members.map(({ nodeId }) => nodeId);
  const [node, setNode] = useState<string>(nodes[0] ?? '');
  const [kind, setKind] = useState<Kind>('transfer');
  const [asked, setAsked] = useState<AdminChange | null>(null);
  const submit = (event: Event): void => {
    event.preventDefault();
    setAsked(changeOf(kind, node));
  };
  const close = (): void => {
    setAsked(null);
    onChanged();
  };
  return (
    <section class="card">
      <h2>{operations.changes}</h2>
      <p class="quiet">{mayChange ? operations.changesIntro : <ReadOnly />}</p>
      {mayChange && (
        <form class="finder" onSubmit={submit}>
          <label>
            {operations.node}
            <select value={node} onChange={(event) => setNode(event.currentTarget.value)}>
              {nodes.map((each) => (
                <option key={each}>{each}</option>
              ))}
            </select>
          </label>
          <label>
            {operations.what}
            <select
              value={kind}
              // Only the kinds below can be chosen.
              onChange={(event) => setKind(event.currentTarget.value as Kind)}
            >
              {Object.entries(operations.kinds).map(([name, text]) => (
                <option key={name} value={name}>
                  {text}
                </option>
              ))}
            </select>
          </label>
          <button type="submit" class="primary">
            {operations.show}
          </button>
          {members.lock !== null && (
            <button type="button" onClick={() => setAsked({ kind: 'unlock' })}>
              {operations.unlock}
            </button>
          )}
        </form>
      )}
      {asked !== null && (
        <PlannedChange group={group} change={asked} flags={flags} onClose={close} />
      )}
    </section>
  );
}

function Events({ events }: { readonly events: readonly AdminEvent[] }): VNode {
  const { codes, operations } = useWords();
  return (
    <section class="card">
      <h2>{operations.events}</h2>
      {events.length === 0 ? (
        <p class="quiet">{operations.noEvents}</p>
      ) : (
        <Table
          label={operations.events}
          rows={events}
          keyOf={({ sequence }) => String(sequence)}
          columns={[
            { title: operations.when, cell: ({ atMs }) => <Time atMs={atMs} /> },
            { title: operations.who, isExtra: true, cell: ({ actor }) => <Foreign text={actor} /> },
            { title: operations.what, cell: ({ action }) => <Foreign text={action} /> },
            {
              title: operations.phase,
              cell: ({ phase }) => (
                <span class="whole">{codes.phases[phase] ?? codes.errors[phase] ?? phase}</span>
              ),
            },
            {
              title: operations.details,
              isExtra: true,
              cell: ({ details, reason }) => <Said text={details} reason={reason} />,
            },
          ]}
        />
      )}
    </section>
  );
}
