/** Consumer groups and how far they are behind. */
import type { VNode } from 'preact';
import { hasOwnLetters, unreplayedOf } from '../../protocol/unreplayed.ts';
import type { GroupRow, LagAge } from '../api.ts';
import { countText, durationText } from '../format.ts';
import { useWords } from '../language.ts';
import { type Column, Mark, NameLink, Table } from '../parts.tsx';
import { linkTo } from '../place.ts';

export function GroupTable({
  nowMs,
  rows,
}: {
  readonly rows: readonly GroupRow[];
  readonly nowMs: number;
}): VNode {
  const words = useWords();
  const { groups } = words;
  const columns: readonly Column<GroupRow>[] = [
    {
      title: groups.group,
      cell: (row) => (
        <>
          <NameLink view="groups" name={row.group} /> <PauseMark row={row} />
        </>
      ),
    },
    { title: groups.lag, isNumber: true, cell: ({ lag }) => countText(lag, words) },
    {
      title: groups.oldest,
      isExtra: true,
      isNumber: true,
      cell: ({ oldestMs }) => (oldestMs === null ? '–' : durationText(nowMs - oldestMs, words)),
    },
    {
      title: groups.inFlight,
      isNumber: true,
      isExtra: true,
      cell: ({ inFlightCount }) => countText(inFlightCount, words),
    },
    {
      title: groups.letters,
      isNumber: true,
      cell: (row) => <LetterCount row={row} />,
    },
    { title: groups.topics, isExtra: true, cell: (row) => <TopicNames row={row} /> },
  ];
  return <Table label={groups.title} columns={columns} rows={rows} keyOf={({ group }) => group} />;
}

export function PauseMark({
  row,
}: {
  readonly row: Pick<GroupRow, 'isPaused' | 'isPartlyPaused'>;
}): VNode | null {
  const { groups } = useWords();
  if (row.isPaused !== true) return null;
  return <Mark tone="warn" text={row.isPartlyPaused ? groups.partlyPaused : groups.paused} />;
}

export function LagNote({ lagAgeMs }: LagAge): VNode | null {
  const words = useWords();
  if (lagAgeMs === null) return null;
  const ago = words.common.ago(durationText(lagAgeMs, words));
  return <p class="notice warn">{words.groups.lagAge(ago)}</p>;
}

export function LetterCount({
  row,
}: {
  readonly row: Pick<GroupRow, 'group' | 'deadLetters' | 'deadLetterTopic'>;
}): VNode | string {
  const { groups } = useWords();
  if (row.deadLetters === null) return '0';
  const count = unreplayedOf(row);
  return (
    <a href={linkTo('letters', row.group)}>
      {count === 0 ? (
        groups.allReplayed(row.deadLetters.messageCount)
      ) : (
        <Mark tone="bad" text={groups.unreplayed(count)} />
      )}
      <SharedLetters row={row} />
    </a>
  );
}

export function SharedLetters({
  row,
}: {
  readonly row: Pick<GroupRow, 'group' | 'deadLetterTopic'>;
}): VNode | null {
  const { groups } = useWords();
  if (hasOwnLetters(row)) return null;
  return <span class="detail">{groups.inTopic(row.deadLetterTopic ?? '')}</span>;
}

export function TopicNames({
  row,
}: {
  readonly row: Pick<GroupRow, 'topics' | 'topicCount'>;
}): VNode {
  const { common } = useWords();
  const { topicCount, topics } = row;
  return (
    <>
      {topics.map((topic, i) => (
        <span key={topic}>
          {i > 0 && ', '}
          <NameLink view="topics" name={topic} />
        </span>
      ))}
      {topicCount > topics.length && ` ${common.more(topicCount - topics.length)}`}
    </>
  );
}
