/** What callers can see of derived state, and what they should see by the plain model of it. */

import { QueueOffset } from '../../src/base/units.ts';
import { javaHashCode } from '../../src/protocol/message/java-hash.ts';
import { quotaId } from '../../src/protocol/quota.ts';
import type { DerivedState } from '../../src/store/state/derived-state.ts';
import { replays } from '../../src/store/state/features/dead-letters/replay-table.ts';
import { observedAccess } from './access-model.ts';
import { messageRecord } from './command-log.ts';
import { firstPlaceOf } from './first-place.ts';
import { observedDue, observedDueOfModel, observedHolds } from './holds-model.ts';
import { LiteModel, observedLite } from './lite-model.ts';
import type { Model } from './model.ts';
import { type ModelTopic, orderKeyOfMessage } from './model-topic.ts';
import { observedPulling, PullingModel } from './pulling-model.ts';

/** All names a test uses. */
export interface Vocabulary {
  readonly topics: readonly string[];
  readonly groups: readonly string[];
  readonly ids: readonly string[];
  readonly keys: readonly string[];
}

/** Everything that the contract lets a caller see. */
export function observedOf(state: DerivedState, words: Vocabulary): unknown {
  return {
    logStart: state.logStart,
    quotas: new Map(state.quotas.all().map((quota) => [quotaId(quota), quota.limit])),
    ordered: words.topics.map((topic) => state.orderedQueueCount(topic)),
    pulling: words.topics.map((topic) =>
      observedPulling(state, topic, words.groups, state.topic(topic)?.queueCount ?? 0),
    ),
    topics: state.topics(),
    groups: state.groups(),
    topicsOf: words.groups.map((group) => state.topicsOf(group)),
    queues: words.topics.map((topic) => {
      return Array.from({ length: state.topic(topic)?.queueCount ?? 0 }, (_, queueId) => {
        const { min, next } = state.queueRange(topic, queueId);
        const units = Array.from({ length: next + 1 }, (_, at) =>
          state.queueUnit(topic, queueId, QueueOffset(at)),
        );
        const progress = words.groups.map((group) => state.progress(group, topic, queueId));
        const topicNumber = state.topicNumber(topic);
        const replayed = [...state.rows(replays).rows({ topicNumber, queueId })]
          .filter(({ queueOffset }) => queueOffset >= min)
          .map(({ queueOffset, atMs, runId }) => ({ queueOffset, atMs, runId }));
        return { min, next, units, progress, replayed };
      });
    }),
    holds: words.topics.map((topic) => observedHolds(state, topic)),
    lite: words.topics.map((topic) => observedLite(state, topic)),
    due: observedDue(state),
    access: observedAccess(state),
    outcomes: words.topics.map((topic) => words.ids.map((id) => firstPlaceOf(state, topic, id))),
    found: words.topics.map((topic) =>
      [...words.ids, ...words.keys].map((key) => [
        state.findByKey(topic, key, 3),
        state.findByKey(topic, key, 1_000),
      ]),
    ),
  };
}

export function observedOfModel(model: Model, words: Vocabulary): unknown {
  const topics = [...model.topics].sort(([a], [b]) => (a < b ? -1 : 1));
  return {
    logStart: model.logStart,
    quotas: new Map([...model.quotas].filter(([, limit]) => limit > 0)),
    ordered: words.topics.map((topic) => model.topics.get(topic)?.orderedCount ?? null),
    pulling: words.topics.map((name) => {
      const topic = model.topics.get(name);
      return (topic?.pulling ?? new PullingModel()).observed(words.groups, topic?.queueCount ?? 0);
    }),
    topics: topics.map(([topic, config]) => {
      const { queueCount, permission, messageTypes, createdAtMs, minRetentionMs } = config;
      const priorityQueues = [...config.priorities].map(([queueId, priority]) => ({
        queueId,
        priority,
      }));
      const facts = { queueCount, permission, messageTypes, createdAtMs, minRetentionMs };
      return { topic, ...facts, priorityQueues };
    }),
    groups: [...model.groups.values()].sort((a, b) => (a.group < b.group ? -1 : 1)),
    topicsOf: words.groups.map((group) =>
      topics
        .filter(([, topic]) =>
          [...topic.progress.keys()].some((key) => key.startsWith(`${group}/`)),
        )
        .map(([name]) => name),
    ),
    queues: words.topics.map((name) => observedQueues(model, model.topics.get(name), words)),
    holds: words.topics.map((name) => model.topics.get(name)?.holds.observed() ?? null),
    lite: words.topics.map((name) => (model.topics.get(name)?.lite ?? new LiteModel()).observed()),
    due: observedDueOfModel(model.topics),
    access: model.access.observed(),
    outcomes: words.topics.map((name) =>
      words.ids.map((id) => {
        const first = model.topics
          .get(name)
          ?.messages.find(
            ({ message, place }) => message.messageId === id && place >= model.windowHead,
          );
        if (first === undefined) return null;
        const { queueId, queueOffset } = first.message;
        return { queueId, queueOffset, physicalOffset: first.physicalOffset };
      }),
    ),
    found: words.topics.map((name) =>
      [...words.ids, ...words.keys].map((key) => {
        const offsets = (model.topics.get(name)?.messages ?? [])
          .filter(({ message, physicalOffset }) => {
            if (physicalOffset < model.logStart.offset) return false;
            return message.messageId === key || message.keys?.split(' ').includes(key) === true;
          })
          .map(({ physicalOffset }) => physicalOffset)
          .reverse();
        return [offsets.slice(0, 3), offsets];
      }),
    ),
  };
}

function observedQueues(model: Model, topic: ModelTopic | undefined, words: Vocabulary): unknown[] {
  return Array.from({ length: topic?.queueCount ?? 0 }, (_, queueId) => {
    const messages = topic?.queue(queueId) ?? [];
    const min = topic === undefined ? 0 : model.minOf(topic, queueId);
    const units = messages.map(({ message, physicalOffset, storeTimestampMs }, at) => {
      if (at < min) return null;
      return {
        physicalOffset,
        sizeBytes: messageRecord(message).length,
        tagsCode: message.tag === undefined ? 0 : javaHashCode(message.tag),
        storeTimestampMs,
        orderKey: orderKeyOfMessage(message),
      };
    });
    const progress = words.groups.map((group) => {
      const found = topic?.progress.get(`${group}/${queueId}`);
      const nothing = { nextOffset: min, inFlight: [], waiting: [] };
      const { nextOffset, inFlight, waiting } = found ?? nothing;
      const open = [...inFlight.map((d) => d.queueOffset), ...waiting.map((w) => w.firstOffset)];
      return {
        nextOffset,
        inFlight,
        consumerOffset: Math.min(nextOffset, ...open),
        waitingCount: waiting.reduce((sum, { messageCount }) => sum + messageCount, 0),
      };
    });
    const replayed = [...(topic?.replays ?? [])]
      .map(([place, replay]) => ({ place: place.split('/').map(Number), ...replay }))
      .filter(({ place: [queue, at] }) => queue === queueId && at! >= min)
      .map(({ place: [, at], atMs, runId }) => ({ queueOffset: at!, atMs, runId }))
      .sort((a, b) => a.queueOffset - b.queueOffset);
    return { min, next: messages.length, units: [...units, null], progress, replayed };
  });
}
