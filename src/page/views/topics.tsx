/** All topics, and one of them with its queues and consumers. */

import type { VNode } from 'preact';
import { useRef } from 'preact/hooks';
import { ANY_TYPE, EVERY_TYPE, messageTypeName } from '../../protocol/message/message-types.ts';
import type { TopicPage, TopicRow, TopicView } from '../api.ts';
import { useAnswer } from '../ask.ts';
import { countText, durationText, rateText } from '../format.ts';
import { useWords } from '../language.ts';
import {
  Answered,
  type Column,
  Command,
  Empty,
  Facts,
  Foreign,
  Pager,
  Rest,
  Table,
  Time,
} from '../parts.tsx';
import { linkTo, type Place, stayWith } from '../place.ts';
import type { Words } from '../words-en.ts';
import { Finder } from './finder.tsx';
import { GroupTable } from './group-table.tsx';

export function Topics({ place }: { readonly place: Place }): VNode {
  const words = useWords();
  const { topics } = words;
  const { find = '', from = '0', sort = 'topic', system = '' } = place.asks;
  const wanted = system === '' ? { find, from, sort } : { find, from, sort, system };
  const live = useAnswer('topics', wanted);
  const rates = useRates(live.answer);
  return (
    <>
      <h1 tabIndex={-1}>{topics.title}</h1>
      <Finder place={place} sorts={topics.sorts} sort={sort}>
        <label class="check">
          <input
            type="checkbox"
            checked={system !== ''}
            onChange={() => stayWith(place, { system: system === '' ? 'yes' : '', from: '' })}
          />
          {topics.withSystem}
        </label>
      </Finder>
      <Answered live={live} silent={live.answer?.silent ?? []}>
        {(page) =>
          page.count === 0 ? (
            <Empty>
              <p>{find === '' ? topics.empty : topics.emptyFind}</p>
              {find === '' && <Command text="mq-raft topic create orders" />}
            </Empty>
          ) : (
            <>
              <Table
                label={topics.title}
                columns={topicColumns(words, rates)}
                rows={page.rows}
                keyOf={({ topic }) => topic}
              />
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

type Rates = ReadonlyMap<string, number>;

/** Messages per second between the last two samples. */
function useRates(page: TopicPage | null): Rates {
  const before = useRef<TopicPage | null>(null);
  const rates = useRef<Rates>(new Map());
  const { current: known } = before;
  if (page !== null && page.atMs !== known?.atMs) {
    if (known !== null && page.atMs > known.atMs) rates.current = ratesBetween(known, page);
    before.current = page;
  }
  return rates.current;
}

function ratesBetween(before: TopicPage, after: TopicPage): Rates {
  const counts = new Map(before.rows.map(({ storedCount, topic }) => [topic, storedCount]));
  const seconds = (after.atMs - before.atMs) / 1_000;
  return new Map(
    after.rows.flatMap(({ storedCount, topic }) => {
      const known = counts.get(topic);
      return known === undefined ? [] : [[topic, Math.max(0, storedCount - known) / seconds]];
    }),
  );
}

function topicColumns(words: Words, rates: Rates): readonly Column<TopicRow>[] {
  const { topics } = words;
  return [
    {
      title: topics.topic,
      cell: ({ topic }) => (
        <a href={linkTo('topics', topic)}>
          <Foreign text={topic} />
        </a>
      ),
    },
    {
      title: topics.messages,
      isNumber: true,
      cell: ({ messageCount }) => countText(messageCount, words),
    },
    {
      title: topics.rate,
      isNumber: true,
      cell: ({ topic }) => {
        const rate = rates.get(topic);
        return rate === undefined ? '–' : rateText(rate, words);
      },
    },
    {
      title: topics.delayed,
      isNumber: true,
      isExtra: true,
      cell: ({ delayedCount }) => countText(delayedCount, words),
    },
    {
      title: topics.queues,
      isNumber: true,
      isExtra: true,
      cell: ({ queueCount }) => countText(queueCount, words),
    },
    { title: topics.accepts, isExtra: true, cell: (row) => acceptsText(row, words) },
  ];
}

const READ = 4;
const WRITE = 2;

function acceptsText(
  { messageTypes, permission }: Pick<TopicRow, 'messageTypes' | 'permission'>,
  { topics }: Words,
): string {
  const [mayRead, mayWrite] = [(permission & READ) !== 0, (permission & WRITE) !== 0];
  if (!mayWrite) return mayRead ? topics.readOnly : topics.closed;
  const isEvery =
    messageTypes.includes(ANY_TYPE) || EVERY_TYPE.every((type) => messageTypes.includes(type));
  const types = isEvery
    ? topics.everyType
    : messageTypes.map((type) => topics.types[messageTypeName(type)] ?? String(type)).join(', ');
  return mayRead ? types : `${types}, ${topics.writeOnly}`;
}

export function Topic({ name }: { readonly name: string }): VNode {
  const live = useAnswer('topic', { name });
  const { topics } = useWords();
  return (
    <>
      <p class="back">
        <a href={linkTo('topics')}>{topics.title}</a>
      </p>
      <h1 tabIndex={-1}>
        <Foreign text={name} />
      </h1>
      <Answered live={live} silent={live.answer?.silent ?? []}>
        {(view) => <TopicDetails view={view} />}
      </Answered>
    </>
  );
}

type Queue = TopicView['topic']['queues'][number] & { readonly brokerGroup?: string };

function messageCountOf({ fixed, messageCount, minOffset, nextOffset }: Queue): number {
  return fixed?.messageCount ?? messageCount ?? nextOffset - minOffset;
}

function TopicDetails({ view }: { readonly view: TopicView }): VNode {
  const words = useWords();
  const { topics } = words;
  const { groupCount, groups: consumerGroups, topic } = view;
  const queues = topic.queues as readonly Queue[];
  const messageCount = queues.reduce((sum, queue) => sum + messageCountOf(queue), 0);
  const { maxRetentionMs = 0, minRetentionMs, nextDeliveryAtMs } = topic;
  const retention = [
    ...(minRetentionMs === 0 ? [] : [topics.keptAtLeast(durationText(minRetentionMs, words))]),
    ...(maxRetentionMs === 0 ? [] : [topics.keptAtMost(durationText(maxRetentionMs, words))]),
  ];
  return (
    <>
      <Facts
        facts={[
          [topics.messages, countText(messageCount, words)],
          [topics.accepts, acceptsText(topic, words)],
          [topics.retention, retention.join(', ') || topics.keptAsGroup],
          [topics.created, <Time key="created" atMs={topic.createdAtMs} />],
          ...(nextDeliveryAtMs === undefined
            ? []
            : [
                [topics.delayed, countText(topic.delayedCount ?? 0, words)] as const,
                [topics.next, <Time key="next" atMs={nextDeliveryAtMs} />] as const,
              ]),
        ]}
      />
      <p>
        <a href={linkTo('messages', '', { topic: topic.topic })}>{topics.look}</a>
      </p>
      <section class="card">
        <h2>{topics.consumers}</h2>
        {consumerGroups.length === 0 ? (
          <p class="quiet">{topics.noConsumers}</p>
        ) : (
          <>
            <GroupTable rows={consumerGroups} nowMs={Date.now()} />
            <Rest count={groupCount} shown={consumerGroups.length} />
          </>
        )}
      </section>
      <section class="card">
        <h2>{topics.queues}</h2>
        <Table
          label={topics.queues}
          columns={queueColumns(words, queues)}
          rows={queues}
          keyOf={({ brokerGroup, queueId }) => `${brokerGroup} ${queueId}`}
        />
      </section>
    </>
  );
}

function queueColumns(words: Words, queues: readonly Queue[]): readonly Column<Queue>[] {
  const { topics } = words;
  const inGroups = new Set(queues.map(({ brokerGroup }) => brokerGroup));
  const where: Column<Queue> = {
    title: topics.brokerGroup,
    cell: ({ brokerGroup = '' }) => <Foreign text={brokerGroup} />,
  };
  const priority: Column<Queue> = {
    title: topics.priority,
    isNumber: true,
    cell: (queue) => queue.priority ?? '–',
  };
  return [
    ...(inGroups.size > 1 ? [where] : []),
    { title: topics.queue, cell: ({ queueId }) => queueId },
    {
      title: topics.messages,
      isNumber: true,
      cell: (queue) => countText(messageCountOf(queue), words),
    },
    {
      title: topics.first,
      isNumber: true,
      isExtra: true,
      cell: ({ minOffset }) => countText(minOffset, words),
    },
    { title: topics.end, isNumber: true, cell: ({ nextOffset }) => countText(nextOffset, words) },
    ...(queues.some((queue) => queue.priority !== undefined) ? [priority] : []),
  ];
}
