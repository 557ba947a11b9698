/** Consumer groups and how far they are behind. */
import type { VNode } from 'preact';
import type { GroupLag } from '../../protocol/broker-api.ts';
import type { GroupRow } from '../api.ts';
import { countText, durationText } from '../format.ts';
import { useWords } from '../language.ts';
import { type Column, Foreign, Table } from '../parts.tsx';
import { linkTo } from '../place.ts';

export function GroupTable({
  isShort = false,
  nowMs,
  rows,
}: {
  readonly rows: readonly (GroupRow | GroupLag)[];
  readonly nowMs: number;
  readonly isShort?: boolean;
}): VNode {
  const words = useWords();
  const { groups } = words;
  const columns: readonly Column<GroupRow | GroupLag>[] = [
    {
      title: groups.group,
      cell: ({ group }) => (
        <a href={linkTo('groups', group)}>
          <Foreign text={group} />
        </a>
      ),
    },
    { title: groups.lag, isNumber: true, cell: ({ lag }) => countText(lag, words) },
    {
      title: groups.oldest,
      isNumber: true,
      cell: ({ oldestMs }) => (oldestMs === null ? '–' : durationText(nowMs - oldestMs, words)),
    },
  ];
  const more: readonly Column<GroupRow | GroupLag>[] = [
    {
      title: groups.inFlight,
      isNumber: true,
      isExtra: true,
      cell: ({ inFlightCount }) => countText(inFlightCount, words),
    },
    {
      title: groups.letters,
      isNumber: true,
      isExtra: true,
      cell: (row) => <LetterCount row={row} />,
    },
    { title: groups.topics, isExtra: true, cell: (row) => <TopicNames row={row} /> },
  ];
  return (
    <Table
      label={groups.title}
      columns={isShort ? columns : [...columns, ...more]}
      rows={rows}
      keyOf={({ group }) => group}
    />
  );
}

function LetterCount({ row }: { readonly row: GroupRow | GroupLag }): VNode | string {
  const words = useWords();
  const count = 'deadLetters' in row ? (row.deadLetters?.messageCount ?? 0) : 0;
  const text = countText(count, words);
  return count === 0 ? text : <a href={linkTo('letters', row.group)}>{text}</a>;
}

function TopicNames({ row }: { readonly row: GroupLag }): VNode {
  const { groups } = useWords();
  const { topicCount, topics } = row;
  return (
    <>
      {topics.map((topic, i) => (
        <span key={topic}>
          {i > 0 && ', '}
          <a href={linkTo('topics', topic)}>
            <Foreign text={topic} />
          </a>
        </span>
      ))}
      {topicCount > topics.length && ` ${groups.more(topicCount - topics.length)}`}
    </>
  );
}
