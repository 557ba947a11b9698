/** The message groups that a consumer group's dead letters hold. */
import type { VNode } from 'preact';
import type { GroupView } from '../api.ts';
import { useWords } from '../language.ts';
import { Foreign, NameLink, Rest, Table, Time } from '../parts.tsx';
import { linkTo } from '../place.ts';

export function Holds({ group }: Pick<GroupView, 'group'>): VNode | null {
  const { letters, topics } = useWords();
  const { holdCount = 0, holds = [] } = group;
  if (holds.length === 0) return null;
  return (
    <section class="card">
      <h2>{letters.holds}</h2>
      <p class="notice warn">
        {letters.holdsIntro} <a href={linkTo('letters', group.group)}>{letters.title}</a>
      </p>
      <Table
        label={letters.holds}
        rows={holds}
        keyOf={(hold) => JSON.stringify(hold)}
        columns={[
          {
            title: letters.messageGroup,
            cell: (hold) => (
              <Foreign text={hold.messageGroup ?? letters.wholeQueue(hold.queueId)} />
            ),
          },
          { title: topics.topic, cell: ({ topic }) => <NameLink view="topics" name={topic} /> },
          { title: letters.since, isExtra: true, cell: ({ sinceMs }) => <Time atMs={sinceMs} /> },
          {
            title: letters.why,
            cell: ({ attempts, reason }) => letters.death(letters.reasons[reason], attempts, ''),
          },
        ]}
      />
      <Rest count={holdCount} shown={holds.length} />
    </section>
  );
}
