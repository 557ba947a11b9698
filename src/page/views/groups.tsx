/** All consumer groups, the furthest behind first, and one of them with its queues. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { groupOfRetryTopic, topicOfLiteHome } from '../../protocol/reserved-topics.ts';
import { Action, Confirmation, useAct } from '../act.tsx';
import type { GroupView } from '../api.ts';
import { useAnswer } from '../ask.ts';
import { countText, periodText } from '../format.ts';
import { useWords } from '../language.ts';
import {
  Answered,
  type Column,
  Command,
  Empty,
  Facts,
  Foreign,
  Head,
  NameLink,
  Pager,
  Table,
} from '../parts.tsx';
import { linkTo, type Place } from '../place.ts';
import type { Words } from '../words.ts';
import { Attention } from './attention.tsx';
import { ClientsOf } from './clients.tsx';
import { Finder } from './finder.tsx';
import { GroupTable, LagNote, LetterCount, PauseMark } from './group-table.tsx';
import { Holds } from './holds.tsx';
import { LastHour, useHistory } from './last-hour.tsx';
import { Oldest } from './oldest.tsx';
import { ResetOffset, Unsubscribe } from './position-changes.tsx';

export function Groups({ place }: { readonly place: Place }): VNode {
  const { groups: groupWords } = useWords();
  const { find = '', from = '0', sort = 'lag' } = place.asks;
  const live = useAnswer('groups', { find, from, sort });
  return (
    <>
      <h1 tabIndex={-1}>{groupWords.title}</h1>
      <Finder place={place} sorts={groupWords.sorts} sort={sort} />
      <Answered live={live} silent={live.answer?.silent ?? []}>
        {(page) =>
          page.count === 0 ? (
            <Empty>
              <p>{find === '' ? groupWords.empty : groupWords.emptyFind}</p>
              {find === '' && <Command text="mq-raft consume orders --group billing" />}
            </Empty>
          ) : (
            <>
              <LagNote lagAgeMs={page.lagAgeMs} />
              <GroupTable rows={page.rows} nowMs={page.atMs} />
              <Pager page={page} place={place} />
            </>
          )
        }
      </Answered>
    </>
  );
}

export function Group({ name }: { readonly name: string }): VNode {
  const live = useAnswer('group', { name });
  const { groups: groupWords } = useWords();
  const isPaused = live.answer?.group.isPaused === true;
  const topics = [...new Set(live.answer?.group.queues.map(({ topic }) => topic))].sort();
  const subscribed = [...new Set(topics.map((topic) => topicOfLiteHome(topic) ?? topic))].filter(
    (topic) => groupOfRetryTopic(topic) === null,
  );
  return (
    <>
      <p class="back">
        <a href={linkTo('groups')}>{groupWords.title}</a>
      </p>
      <Head title={name}>
        {live.answer && (
          <Action text={isPaused ? groupWords.resume : groupWords.pause}>
            {(close) => <PauseGroup group={name} wasPaused={isPaused} onClose={close} />}
          </Action>
        )}
        {topics.length > 0 && (
          <Action text={groupWords.reset}>
            {(close) => <ResetOffset group={name} topics={topics} onClose={close} />}
          </Action>
        )}
        {subscribed.length > 0 && (
          <Action text={groupWords.unsubscribe}>
            {(close) => <Unsubscribe group={name} topics={subscribed} onClose={close} />}
          </Action>
        )}
      </Head>
      <Answered live={live} silent={live.answer?.silent ?? []}>
        {(view) => <GroupDetails view={view} />}
      </Answered>
    </>
  );
}

function PauseGroup({
  group,
  onClose,
  wasPaused,
}: {
  readonly group: string;
  readonly wasPaused: boolean;
  readonly onClose: () => void;
}): VNode {
  const { groups: groupWords } = useWords();
  const act = useAct();
  // The dialog keeps the action that it first offered, whatever a later answer says.
  const [isPaused] = useState(!wasPaused);
  const run = async (): Promise<void> => {
    if ((await act.make('groupPause', { group, isPaused })) !== null) onClose();
  };
  const verb = isPaused ? groupWords.pause : groupWords.resume;
  return (
    <Confirmation
      title={`${verb}: ${group}`}
      act={act}
      run={verb}
      onRun={() => void run()}
      onClose={onClose}
    >
      <p>{isPaused ? groupWords.pausePlan : groupWords.resumePlan}</p>
    </Confirmation>
  );
}

type Queue = GroupView['group']['queues'][number] & { readonly brokerGroup?: string };

/** A group may consume hundreds of topics. */
const QUEUES_MAX = 100;

function GroupDetails({ view }: { readonly view: GroupView }): VNode {
  const words = useWords();
  const { groups: groupWords } = words;
  const { group: consumerGroup } = view;
  const subject = { group: consumerGroup.group };
  const history = useHistory(subject);
  const queues = (consumerGroup.queues as readonly Queue[]).toSorted((a, b) => b.lag - a.lag);
  return (
    <>
      {consumerGroup.isPaused && (
        <p class="notice warn">
          <PauseMark row={consumerGroup} />
        </p>
      )}
      <Attention subject={subject} />
      <Holds group={consumerGroup} />
      <GroupFacts queues={queues} view={view} />
      <Oldest group={consumerGroup.group} />
      <LastHour live={history} rates={['delivered']} />
      <ClientsOf subject={subject} isNeeded={queues.some(({ lag }) => lag > 0)} />
      <section class="card">
        <h2>
          {queues.length > QUEUES_MAX ? groupWords.firstQueues(QUEUES_MAX) : words.topics.queues}
        </h2>
        {queues.length === 0 ? (
          <p class="quiet">{groupWords.noQueues}</p>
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
  const { groups: groupWords } = words;
  const { deadLetterTopic, maxAttempts } = view.group;
  const sumText = (of: (queue: Queue) => number): string =>
    countText(
      queues.reduce((total, queue) => total + of(queue), 0),
      words,
    );
  const suspectsText = groupWords.suspected(sumText(({ suspectCount = 0 }) => suspectCount));
  const suspects = [groupWords.suspects, suspectsText] as const;
  return (
    <Facts
      facts={[
        [groupWords.lag, sumText(({ lag }) => lag)],
        [groupWords.inFlight, sumText(({ inFlightCount }) => inFlightCount)],
        ...(queues.some(({ suspectCount }) => suspectCount) ? [suspects] : []),
        [groupWords.letters, <LetterCount key="letters" row={view.group} />],
        [groupWords.attempts, countText(maxAttempts, words)],
        [groupWords.backoff, backoffText(view, words)],
        [groupWords.deadTo, <Foreign key="dead" text={deadLetterTopic ?? ''} />],
        ...(view.group.holdsOrder
          ? [[words.letters.order, words.letters.holdsOrder] as const]
          : []),
      ]}
    />
  );
}

function backoffText({ group: consumerGroup }: GroupView, words: Words): string {
  if (consumerGroup.retry === null) return words.groups.rocketmqBackoff;
  const { firstMs, lastMs, delaysMs } = consumerGroup.retry;
  if (delaysMs !== undefined) return delaysMs.map((ms) => periodText(ms, words)).join(', ');
  const first = periodText(firstMs, words);
  return firstMs === lastMs ? first : `${first} – ${periodText(lastMs, words)}`;
}

function queueColumns(words: Words, queues: readonly Queue[]): readonly Column<Queue>[] {
  const { groups: groupWords, topics } = words;
  const inGroups = new Set(queues.map(({ brokerGroup }) => brokerGroup));
  const where: Column<Queue> = {
    title: topics.brokerGroup,
    cell: ({ brokerGroup = '' }) => <Foreign text={brokerGroup} />,
  };
  return [
    {
      title: topics.topic,
      cell: ({ topic }) => <NameLink view="topics" name={topic} />,
    },
    ...(inGroups.size > 1 ? [where] : []),
    { title: groupWords.queue, cell: ({ queueId }) => queueId },
    { title: groupWords.lag, isNumber: true, cell: ({ lag }) => countText(lag, words) },
    {
      title: groupWords.inFlight,
      isNumber: true,
      isExtra: true,
      cell: ({ inFlightCount }) => countText(inFlightCount, words),
    },
    {
      title: groupWords.offset,
      isNumber: true,
      isExtra: true,
      cell: ({ consumerOffset }) => countText(consumerOffset, words),
    },
  ];
}
