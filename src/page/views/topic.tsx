/** One topic, with its traffic, its consumers and its queues. */
import type { VNode } from 'preact';
import { TOPIC_SETTING_LIST } from '../../protocol/topic-settings.ts';
import { Action } from '../act.tsx';
import type { TopicView } from '../api.ts';
import { useAnswer } from '../ask.ts';
import { countText, periodText } from '../format.ts';
import { useWords } from '../language.ts';
import { Answered, type Column, Facts, Foreign, Head, Rest, Table, Time } from '../parts.tsx';
import { linkTo } from '../place.ts';
import type { Words } from '../words.ts';
import { Attention } from './attention.tsx';
import { ClientsOf } from './clients.tsx';
import { GroupTable, LagNote } from './group-table.tsx';
import { LastHour, useHistory } from './last-hour.tsx';
import { DeleteTopic, EditTopic, PurgeTopic } from './topic-changes.tsx';
import { KeepUnconsumed, SendTest } from './topic-forms.tsx';
import { acceptsText } from './topics.tsx';

/** A topic may have a thousand queues in each broker group. */
const QUEUES_MAX = 256;

export function Topic({ name }: { readonly name: string }): VNode {
  const live = useAnswer('topic', { name });
  const { accounting, topics } = useWords();
  const topic = live.answer?.topic;
  return (
    <>
      <p class="back">
        <a href={linkTo('topics')}>{topics.title}</a>
      </p>
      <Head title={name}>
        <a href={linkTo('account', name)}>{accounting.link}</a>
        <a href={linkTo('messages', '', { topic: name })}>{topics.look}</a>
        {topic !== undefined && (
          <>
            <Action text={topics.send}>
              {(close) => <SendTest topic={topic} onClose={close} />}
            </Action>
            <Action text={topics.edit}>
              {(close) => <EditTopic topic={topic} onClose={close} />}
            </Action>
            <Action text={topics.purge}>
              {(close) => <PurgeTopic topic={topic} onClose={close} />}
            </Action>
            <Action text={topics.delete}>
              {(close) => <DeleteTopic topic={topic} onClose={close} />}
            </Action>
          </>
        )}
      </Head>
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
  const history = useHistory({ topic: topic.topic });
  const queues = topic.queues as readonly Queue[];
  const messageCount = queues.reduce((sum, queue) => sum + messageCountOf(queue), 0);
  const { maxRetentionMs = 0, minRetentionMs, nextDeliveryAtMs } = topic;
  const retention = [
    ...(minRetentionMs === 0 ? [] : [topics.keptAtLeast(periodText(minRetentionMs, words))]),
    ...(maxRetentionMs === 0 ? [] : [topics.keptAtMost(periodText(maxRetentionMs, words))]),
  ];
  return (
    <>
      <Attention subject={{ topic: topic.topic }} />
      <Facts
        facts={[
          [topics.messages, countText(messageCount, words)],
          [topics.layout, <Layout key="layout" topic={topic} />],
          [topics.accepts, acceptsText(topic, words)],
          [topics.retention, retention.join(', ') || topics.keptAsGroup],
          [words.accounting.unconsumed, <Keeping key="keeping" topic={topic} />],
          ...settingFacts(topic, words),
          [topics.created, <Time key="created" atMs={topic.createdAtMs} />],
          ...(nextDeliveryAtMs === undefined
            ? []
            : [
                [topics.delayed, countText(topic.delayedCount ?? 0, words)] as const,
                [topics.next, <Time key="next" atMs={nextDeliveryAtMs} />] as const,
              ]),
        ]}
      />
      <LastHour live={history} />
      <section class="card">
        <h2>{topics.consumers}</h2>
        {consumerGroups.length === 0 ? (
          <p class="quiet">{topics.noConsumers}</p>
        ) : (
          <>
            <LagNote lagAgeMs={view.lagAgeMs} />
            <GroupTable rows={consumerGroups} nowMs={Date.now()} />
            <Rest count={groupCount} shown={consumerGroups.length} />
            <p class="note">{topics.allTopics}</p>
          </>
        )}
      </section>
      <ClientsOf subject={{ topic: topic.topic }} />
      <section class="card">
        <h2>{topics.queues}</h2>
        <Table
          label={topics.queues}
          columns={queueColumns(words, queues)}
          rows={queues.slice(0, QUEUES_MAX)}
          keyOf={({ brokerGroup, queueId }) => `${brokerGroup} ${queueId}`}
        />
        <Rest count={queues.length} shown={QUEUES_MAX} />
      </section>
    </>
  );
}

function settingFacts(topic: TopicView['topic'], words: Words) {
  return TOPIC_SETTING_LIST.flatMap((setting) => {
    const value = topic[setting.name];
    if (!value) return [];
    const text = value === true ? words.topics.switchedOn : periodText(value, words);
    return [[words.topics.setting(setting).label, text] as const];
  });
}

function Keeping({ topic }: Pick<TopicView, 'topic'>): VNode {
  const { accounting, common } = useWords();
  const isKept = topic.keepsUnconsumed === true || topic.keepsOwed === true;
  return (
    <>
      {isKept ? accounting.kept : accounting.expire}{' '}
      <Action text={common.change} look="plain">
        {(close) => <KeepUnconsumed topic={topic} isKept={isKept} onClose={close} />}
      </Action>
    </>
  );
}

function Layout({ topic }: Pick<TopicView, 'topic'>): VNode {
  const { topics } = useWords();
  return (
    <a href={linkTo('placement', '', { find: topic.topic })}>
      {topic.queueCount}, {topic.isFixed ? topics.fixed : topics.spread}
    </a>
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
