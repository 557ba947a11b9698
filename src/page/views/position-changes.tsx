/** Resetting a consumer group's offsets in a topic, and ending its subscription. Each shows the broker's plan first. */

import type { ComponentChildren, VNode } from 'preact';
import { useState } from 'preact/hooks';
import { discardedCount, sumOfDiscards } from '../../protocol/requests/discards.ts';
import { type Act, Confirmation, useAct } from '../act.tsx';
import type { Changes, ResetRequest } from '../api.ts';
import { ChoiceField, TextField } from '../fields.tsx';
import { countText } from '../format.ts';
import { useWords } from '../language.ts';
import { Foreign, Table } from '../parts.tsx';
import { typedTimeMs } from '../typed-time.ts';

type Plan = Changes['reset']['asks'];
type Kind = 'earliest' | 'latest' | 'time';

interface Props {
  readonly group: string;
  readonly topics: readonly string[];
  readonly onClose: () => void;
}

interface Steps<Planned> extends Omit<Props, 'group'> {
  readonly title: string;
  readonly verb: string;
  /** The topic's name must be typed. */
  readonly isTyped?: boolean;
  /** These two give null when they fail. A plan that was refused is outdated. */
  readonly ask: (act: Act, topic: string) => Promise<Planned | null>;
  readonly run: (act: Act, plan: Planned) => Promise<Planned | null>;
  readonly show: (plan: Planned) => ComponentChildren;
  readonly done: string;
  /** Further fields. */
  readonly children?: ComponentChildren;
}

function PlannedInTopic<Planned>(steps: Steps<Planned>): VNode {
  const { reset } = useWords();
  const act = useAct();
  const [topic, setTopic] = useState(steps.topics[0] ?? '');
  const [plan, setPlan] = useState<Planned | null>(null);
  const [isDone, setDone] = useState(false);
  const next = async (): Promise<void> => {
    const answer = await (plan === null ? steps.ask(act, topic) : steps.run(act, plan));
    setPlan(answer);
    setDone(plan !== null && answer !== null);
  };
  const choices = Object.fromEntries([topic, ...steps.topics].map((name) => [name, name]));
  return (
    <Confirmation
      title={steps.title}
      act={act}
      run={plan === null ? reset.show : steps.verb}
      isDanger={plan !== null}
      word={plan !== null && steps.isTyped ? topic : null}
      onRun={isDone ? null : () => void next()}
      onClose={steps.onClose}
    >
      {/* Another choice discards the plan, and none can be made while a plan is on its way. */}
      <fieldset class="finder" disabled={isDone || act.isBusy} onInput={() => setPlan(null)}>
        <ChoiceField label={reset.topic} choices={choices} value={topic} onChange={setTopic} />
        {steps.children}
      </fieldset>
      {plan !== null && steps.show(plan)}
      {isDone && (
        <p class="notice good" role="status">
          {steps.done}
        </p>
      )}
    </Confirmation>
  );
}

export function ResetOffset({ group, ...props }: Props): VNode {
  const { common, reset } = useWords();
  const [kind, setKind] = useState<Kind>('time');
  const [time, setTime] = useState('');
  const ask = async (act: Act, topic: string): Promise<Plan | null> => {
    const atMs = typedTimeMs(time, Date.now());
    const to: ResetRequest['to'] | null = kind !== 'time' ? kind : atMs === null ? null : { atMs };
    const answer = to && (await act.make('planReset', { group, topic, to }));
    return answer && to && { group, topic, to, ...answer };
  };
  const run = async (act: Act, plan: Plan): Promise<Plan | null> => {
    const done = await act.make('reset', plan);
    return done && { ...plan, ...done };
  };
  const choices = { time: reset.time, earliest: reset.earliest, latest: reset.latest };
  return (
    <PlannedInTopic
      {...props}
      title={reset.title(group)}
      verb={reset.run}
      ask={ask}
      run={run}
      show={({ queues }) => <PlanTable plan={queues} />}
      done={reset.done}
    >
      <ChoiceField label={reset.to} choices={choices} value={kind} onChange={setKind} />
      {kind === 'time' && (
        <TextField
          label={common.time}
          value={time}
          example={common.timeExample}
          problem={typedTimeMs(time, 0) === null ? common.timeForms : ''}
          onChange={setTime}
        />
      )}
    </PlannedInTopic>
  );
}

type Ending = Changes['groupUnsubscribe']['asks'];

export function Unsubscribe({ group, ...props }: Props): VNode {
  const words = useWords();
  const { unsubscribe, unsubscribed, unsubscribePlan } = words.groups;
  const make = async (act: Act, order: Ending): Promise<Ending | null> => {
    const answer = await act.make('groupUnsubscribe', order);
    return answer && { ...order, ids: answer.ids, confirmed: answer.parts, isDryRun: false };
  };
  const show = ({ confirmed = [] }: Ending): VNode => {
    const count = discardedCount(sumOfDiscards(confirmed.flatMap(({ discards }) => discards)));
    return <p>{unsubscribePlan(countText(count, words))}</p>;
  };
  return (
    <PlannedInTopic
      {...props}
      title={`${unsubscribe}: ${group}`}
      verb={unsubscribe}
      isTyped
      ask={(act, topic) => make(act, { group, topic, isDryRun: true, confirmed: [] })}
      run={make}
      show={show}
      done={unsubscribed}
    />
  );
}

function PlanTable({ plan }: { readonly plan: Plan['queues'] }): VNode {
  const words = useWords();
  const { reset } = words;
  const difference = ({ plan: counts }: Plan['queues'][number]): string => {
    if (counts !== undefined && discardedCount(counts) > 0) return reset.skipped(counts);
    return counts?.againCount ? reset.again(counts.againCount) : reset.same;
  };
  return (
    <Table
      label={reset.title('')}
      rows={plan}
      keyOf={({ brokerGroup, queueId }) => `${brokerGroup} ${queueId}`}
      columns={[
        {
          title: reset.queue,
          cell: ({ brokerGroup = '', queueId }) => <Foreign text={`${brokerGroup} ${queueId}`} />,
        },
        { title: reset.from, isNumber: true, cell: ({ from }) => countText(from, words) },
        { title: reset.target, isNumber: true, cell: ({ to }) => countText(to, words) },
        { title: reset.change, cell: difference },
      ]}
    />
  );
}
