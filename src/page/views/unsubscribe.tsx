/** Ends a consumer group's subscription to a topic, after the broker's plan of what it discards. */

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { discardedCount, sumOfDiscards } from '../../protocol/requests/discards.ts';
import { Confirmation, useAct } from '../act.tsx';
import type { Changes } from '../api.ts';
import { countText } from '../format.ts';
import { useWords } from '../language.ts';

type Plan = Changes['groupUnsubscribe']['answer'];

export function Unsubscribe({
  group,
  onClose,
  topics,
}: {
  readonly group: string;
  readonly topics: readonly string[];
  readonly onClose: () => void;
}): VNode {
  const words = useWords();
  const { groups: groupWords, reset } = words;
  const act = useAct();
  const [topic, setTopic] = useState(topics[0] ?? '');
  const [plan, setPlan] = useState<Plan | null>(null);
  const run = async (): Promise<void> => {
    const { ids, parts: confirmed = [] } = plan ?? {};
    const isDryRun = plan === null;
    const answer = await act.make('groupUnsubscribe', { group, topic, isDryRun, confirmed, ids });
    if (isDryRun || answer === null) setPlan(answer);
    else onClose();
  };
  const count = discardedCount(
    sumOfDiscards(plan?.parts.flatMap(({ discards }) => discards) ?? []),
  );
  return (
    <Confirmation
      title={`${groupWords.unsubscribe}: ${group}`}
      act={act}
      run={plan === null ? reset.show : groupWords.unsubscribe}
      isDanger={plan !== null}
      word={plan === null ? null : topic}
      onRun={() => void run()}
      onClose={onClose}
    >
      <div class="finder">
        <label>
          {reset.topic}
          <select
            value={topic}
            onChange={(event) => {
              setTopic(event.currentTarget.value);
              setPlan(null);
            }}
          >
            {topics.map((name) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        </label>
      </div>
      {plan !== null && <p>{groupWords.unsubscribePlan(countText(count, words))}</p>}
    </Confirmation>
  );
}
