/** Resets a consumer group's offsets in a topic, after a preview for each queue. */

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { discardedCount } from '../../protocol/requests/discards.ts';
import { Confirmation, useAct } from '../act.tsx';
import type { Changes, ResetRequest } from '../api.ts';
import { TextField } from '../fields.tsx';
import { countText } from '../format.ts';
import { useWords } from '../language.ts';
import { Foreign, Table } from '../parts.tsx';
import { typedTimeMs } from '../typed-time.ts';

type Plan = Changes['reset']['asks'];
type Kind = 'earliest' | 'latest' | 'time';

export function ResetOffset({
  group: consumerGroup,
  onClose,
  topics,
}: {
  readonly group: string;
  readonly topics: readonly string[];
  readonly onClose: () => void;
}): VNode {
  const { common, reset } = useWords();
  const act = useAct();
  const [topic, setTopic] = useState(topics[0] ?? '');
  const [kind, setKind] = useState<Kind>('time');
  const [time, setTime] = useState('');
  const [plan, setPlan] = useState<Plan | null>(null);
  const [isDone, setDone] = useState(false);
  const ask = async (): Promise<void> => {
    const atMs = typedTimeMs(time, Date.now());
    const to: ResetRequest['to'] | null = kind !== 'time' ? kind : atMs === null ? null : { atMs };
    if (to === null) return;
    const intent = { group: consumerGroup, topic, to };
    const answer = await act.make('planReset', intent);
    setPlan(answer && { ...intent, ...answer });
  };
  /** Shows what was done. A plan that was refused is outdated. */
  const run = async (confirmed: Plan): Promise<void> => {
    const done = await act.make('reset', confirmed);
    setPlan(done && { ...confirmed, ...done });
    setDone(done !== null);
  };
  /** Changing a choice discards the plan. */
  const choose = <Value,>(set: (value: Value) => void, value: Value): void => {
    set(value);
    setPlan(null);
  };
  const onRun = (): void => void (plan === null ? ask() : run(plan));
  return (
    <Confirmation
      title={reset.title(consumerGroup)}
      act={act}
      run={plan === null ? reset.show : reset.run}
      isDanger={plan !== null}
      onRun={isDone ? null : onRun}
      onClose={onClose}
    >
      <div class="finder">
        <label>
          {reset.topic}
          <select
            value={topic}
            disabled={isDone}
            onChange={(event) => choose(setTopic, event.currentTarget.value)}
          >
            {topics.map((name) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        </label>
        <label>
          {reset.to}
          <select
            value={kind}
            disabled={isDone}
            // Only the kinds below can be chosen.
            onChange={(event) => choose(setKind, event.currentTarget.value as Kind)}
          >
            {(['time', 'earliest', 'latest'] as const).map((name) => (
              <option key={name} value={name}>
                {reset[name]}
              </option>
            ))}
          </select>
        </label>
        {kind === 'time' && !isDone && (
          <TextField
            label={reset.time}
            value={time}
            example={common.timeExample}
            problem={typedTimeMs(time, 0) === null ? common.timeForms : ''}
            onChange={(text) => choose(setTime, text)}
          />
        )}
      </div>
      {plan !== null && <PlanTable plan={plan.queues} />}
      {isDone && (
        <p class="notice good" role="status">
          {reset.done}
        </p>
      )}
    </Confirmation>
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
