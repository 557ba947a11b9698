/** All consumer groups, the furthest behind first, and one of them with its queues. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { useAct } from '../act.tsx';
import type { GroupView } from '../api.ts';
import { useAnswer } from '../ask.ts';
import { Chart } from '../chart.tsx';
import { countText, durationText } from '../format.ts';
import { useWords } from '../language.ts';
import { Answered, type Column, Command, Empty, Facts, Foreign, Pager, Table } from '../parts.tsx';
import { linkTo, type Place, stayWith } from '../place.ts';
import type { Words } from '../words-en.ts';
import { Finder } from './finder.tsx';
import { GroupTable } from './group-table.tsx';
import { ResetOffset } from './reset-offset.tsx';

export function Groups({ place }: { readonly place: Place }): VNode {
  const { groups } = useWords();
  const { find = '', from = '0', sort = 'lag' } = place.asks;
  const live = useAnswer('groups', { find, from, sort });
  return (
    <>
      <h1 tabIndex={-1}>{groups.title}</h1>
      <Finder place={place} sorts={groups.sorts} sort={sort} />
      <Answered live={live} silent={live.answer?.silent ?? []}>
        {(page) =>
          page.count === 0 ? (
            <Empty>
              <p>{find === '' ? groups.empty : groups.emptyFind}</p>
              {find === '' && <Command text="mq-raft consume orders --group billing" />}
            </Empty>
          ) : (
            <>
              <GroupTable rows={page.rows} nowMs={page.atMs} />
              <Pager
                from={page.from}
                shown={page.rows.length}
                count={page.count}
                onTurn={(next) => stayWith(place, { from: String(Math.max(0, next)) })}
              />
            </>
          )
        }
      </Answered>
    </>
  );
}

export function Group({ name }: { readonly name: string }): VNode {
  const live = useAnswer('group', { name });
  const { groups } = useWords();
  return (
    <>
      <p class="back">
        <a href={linkTo('groups')}>{groups.title}</a>
      </p>
      <h1 tabIndex={-1}>
        <Foreign text={name} />
      </h1>
      <Answered live={live} silent={live.answer?.silent ?? []}>
        {(view) => <GroupDetails view={view} />}
      </Answered>
    </>
  );
}

type Queue = GroupView['group']['queues'][number] & { readonly brokerGroup?: string };

/** A group may consume hundreds of topics. */
const QUEUES_MAX = 100;

function GroupDetails({ view }: { readonly view: GroupView }): VNode {
  const words = useWords();
  const { groups } = words;
  const { group, history } = view;
  const queues = (group.queues as readonly Queue[]).toSorted((a, b) => b.lag - a.lag);
  return (
    <>
      <GroupFacts queues={queues} view={view} />
      <ResetButton group={group.group} queues={queues} />
      <section class="card">
        {history.length > 1 ? (
          <Chart
            label={groups.lagTitle}
            points={history.map(({ atMs, lag }) => ({ atMs, value: lag }))}
          />
        ) : (
          <>
            <h2>{groups.lagTitle}</h2>
            <p class="quiet">{groups.lagShort}</p>
          </>
        )}
      </section>
      <section class="card">
        <h2>{queues.length > QUEUES_MAX ? groups.firstQueues(QUEUES_MAX) : words.topics.queues}</h2>
        {queues.length === 0 ? (
          <p class="quiet">{groups.noQueues}</p>
        ) : (
          <Table
            label={words.topics.queues}
            columns={queueColumns(words, queues)}
            rows={queues.slice(0, QUEUES_MAX)}
            keyOf={({ brokerGroup, queueId, topic }) => `${brokerGroup} ${topic} ${queueId}`}
          />
        )}
      </section>
    </>
  );
}

function GroupFacts({
  queues,
  view,
}: {
  readonly queues: readonly Queue[];
  readonly view: GroupView;
}): VNode {
  const words = useWords();
  const { groups } = words;
  const { deadLetters, deadLetterTopic, group, maxAttempts } = view.group;
  const sumText = (of: (queue: Queue) => number): string =>
    countText(
      queues.reduce((total, queue) => total + of(queue), 0),
      words,
    );
  const letterCount = deadLetters?.messageCount ?? 0;
  const letters = countText(letterCount, words);
  return (
    <Facts
      facts={[
        [groups.lag, sumText(({ lag }) => lag)],
        [groups.inFlight, sumText(({ inFlightCount }) => inFlightCount)],
        [
          groups.letters,
          letterCount === 0 ? letters : <a href={linkTo('letters', group)}>{letters}</a>,
        ],
        [groups.attempts, countText(maxAttempts, words)],
        [groups.backoff, backoffText(view, words)],
        [groups.deadTo, <Foreign key="dead" text={deadLetterTopic ?? ''} />],
      ]}
    />
  );
}

function ResetButton({
  group,
  queues,
}: {
  readonly group: string;
  readonly queues: readonly Queue[];
}): VNode | null {
  const { groups } = useWords();
  const { mayChange } = useAct();
  const [isOpen, setOpen] = useState(false);
  const topics = [...new Set(queues.map(({ topic }) => topic))].sort();
  if (!mayChange || topics.length === 0) return null;
  return (
    <div class="buttons start">
      <button type="button" onClick={() => setOpen(true)}>
        {groups.reset}
      </button>
      {isOpen && <ResetOffset group={group} topics={topics} onClose={() => setOpen(false)} />}
    </div>
  );
}

function backoffText({ group }: GroupView, words: Words): string {
  if (group.retry === null) return words.groups.rocketmqBackoff;
  const { firstMs, lastMs } = group.retry;
  const first = durationText(firstMs, words);
  return firstMs === lastMs ? first : `${first} – ${durationText(lastMs, words)}`;
}

function queueColumns(words: Words, queues: readonly Queue[]): readonly Column<Queue>[] {
  const { groups, topics } = words;
  const inGroups = new Set(queues.map(({ brokerGroup }) => brokerGroup));
  const where: Column<Queue> = {
    title: topics.brokerGroup,
    cell: ({ brokerGroup = '' }) => <Foreign text={brokerGroup} />,
  };
  return [
    {
      title: topics.topic,
      cell: ({ topic }) => (
        <a href={linkTo('topics', topic)}>
          <Foreign text={topic} />
        </a>
      ),
    },
    ...(inGroups.size > 1 ? [where] : []),
    { title: groups.queue, cell: ({ queueId }) => queueId },
    { title: groups.lag, isNumber: true, cell: ({ lag }) => countText(lag, words) },
    {
      title: groups.inFlight,
      isNumber: true,
      isExtra: true,
      cell: ({ inFlightCount }) => countText(inFlightCount, words),
    },
    {
      title: groups.offset,
      isNumber: true,
      isExtra: true,
      cell: ({ consumerOffset }) => countText(consumerOffset, words),
    },
  ];
}
