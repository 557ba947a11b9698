/** All topics. */

import type { VNode } from 'preact';
import { ANY_TYPE, EVERY_TYPE, messageTypeName } from '../../protocol/message/message-types.ts';
import { Action } from '../act.tsx';
import type { TopicRow } from '../api.ts';
import { useAnswer } from '../ask.ts';
import { countText } from '../format.ts';
import { useWords } from '../language.ts';
import { Answered, type Column, Command, Empty, Head, NameLink, Pager, Table } from '../parts.tsx';
import { type Place, stayWith } from '../place.ts';
import type { Words } from '../words.ts';
import { Finder } from './finder.tsx';
import { CreateTopic } from './topic-forms.tsx';

export function Topics({ place }: { readonly place: Place }): VNode {
  const words = useWords();
  const { topics } = words;
  const { find = '', from = '0', sort = 'topic', system = '' } = place.asks;
  const wanted = system === '' ? { find, from, sort } : { find, from, sort, system };
  const live = useAnswer('topics', wanted);
  return (
    <>
      <Head title={topics.title}>
        <Action text={topics.create} look="primary">
          {(close) => <CreateTopic onClose={close} />}
        </Action>
      </Head>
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
                columns={topicColumns(words)}
                rows={page.rows}
                keyOf={({ topic }) => topic}
              />
              <Pager page={page} place={place} />
            </>
          )
        }
      </Answered>
    </>
  );
}

function topicColumns(words: Words): readonly Column<TopicRow>[] {
  const { topics } = words;
  return [
    {
      title: topics.topic,
      cell: ({ topic }) => <NameLink view="topics" name={topic} />,
    },
    {
      title: topics.messages,
      isNumber: true,
      cell: ({ messageCount }) => countText(messageCount, words),
    },
    {
      title: topics.rate,
      isNumber: true,
      cell: ({ storedPerMinute: count }) => (count === null ? '–' : countText(count, words)),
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

export function acceptsText(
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
