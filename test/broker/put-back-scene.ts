/** The kinds of messages, and the forms that their topic can take before they are put back. All are sent to `broker-b`. */
import { createHash } from 'node:crypto';
import type { TestContext } from 'node:test';
import { gzipSync } from 'node:zlib';
import { PhysicalOffset, QueueOffset } from '../../src/base/units.ts';
import { BrokerError, type OutgoingMessage } from '../../src/broker/common/broker-api.ts';
import { readMessage } from '../../src/broker/group/core/messages/message-reader.ts';
import { rowsOfValues } from '../../src/protocol/cluster-settings.ts';
import { keysOf } from '../../src/protocol/message/message-record.ts';
import { MESSAGE_TYPES } from '../../src/protocol/message/message-types.ts';
import type { Wish } from '../../src/protocol/requests/moves.ts';
import { GROUP, outgoing, receiveRequest, TOPIC } from './broker-fixture.ts';
import type { BrokerGroup } from './groups-fixture.ts';
import { aCluster, moveTo } from './move-scene.ts';
import { finished } from './moved-scene.ts';

export const HERE = 'broker-b';
export const QUEUE_COUNT = 4;
/** The consumer group that sends back the retry and the dead letter. */
export const PULLERS = 'pullers';
export const [RETRIES, LETTERS] = [`%RETRY%${PULLERS}`, `%DLQ%${PULLERS}`];
const SMALLEST_LIMIT_BYTES = 64 * 1024;
const LITE = { clientId: 'lite', isLite: true };

const CONTENTS = {
  plain: {},
  ordered: { messageGroup: 'key' },
  delayed: { delayMs: 1_000 },
  transactional: { isTransactional: true },
  batch: {},
  compressed: { bodyEncoding: 'gzip' },
  retry: {},
  'dead-letter': {},
  priority: { priority: 5 },
  lite: { liteTopic: 'chat' },
} as const satisfies Record<string, Partial<OutgoingMessage>>;
export type Kind = keyof typeof CONTENTS;

/** The last two keep a topic from becoming fixed, so they get a cluster of their own. */
export const KIND_SETS: readonly (readonly Kind[])[] = [
  ['plain', 'ordered', 'delayed', 'transactional', 'batch', 'compressed', 'retry', 'dead-letter'],
  ['priority', 'lite'],
];

/** A message has its kind as its key. */
export function keysOfAll(kinds: readonly Kind[]): readonly string[] {
  return kinds.flatMap((kind) => (kind === 'batch' ? [kind, kind] : kind)).sort();
}

export type Scene = Awaited<ReturnType<typeof aScene>>;
/** @returns the warnings of the change */
export type Form = (scene: Scene) => Promise<readonly string[]>;

const changed =
  (change: object): Form =>
  async ({ ask }) => {
    await ask({ kind: 'topicChange', topic: TOPIC, mayCreate: false, messageTypes: [], ...change });
    return [];
  };
const madeAgain =
  (queueCount: number, isFixed: boolean): Form =>
  async ({ ask, create, run }) => {
    await ask({ kind: 'topicDelete', topic: TOPIC });
    await run();
    await create(queueCount, isFixed);
    return [];
  };
const moved =
  (wish: Wish): Form =>
  async ({ carryOut, plan }) => {
    const { warnings = [] } = await plan(wish);
    const waits = await carryOut(wish);
    if (waits !== null) throw new Error(`The move waits for ${waits}`);
    return warnings;
  };

export const FORMS: Readonly<Record<string, Form>> = {
  'as it was': async () => [],
  'for normal messages': changed({ messageTypes: [MESSAGE_TYPES.normal] }),
  'for delayed messages': changed({ messageTypes: [MESSAGE_TYPES.delay] }),
  'for transactions': changed({ messageTypes: [MESSAGE_TYPES.transaction] }),
  'read-only': changed({ permission: 4 }),
  'made again': madeAgain(QUEUE_COUNT, false),
  'made again with fewer queues': madeAgain(1, false),
  'made again as a fixed topic': madeAgain(QUEUE_COUNT, true),
  converted: moved(moveTo(HERE, { makesFixed: true })),
  'converted and moved': moved(moveTo('broker-a,broker-c', { makesFixed: true })),
  moved: moved(moveTo('broker-a')),
  'with a period': async (scene) => {
    const warnings = await moved(moveTo(HERE, { makesFixed: true }))(scene);
    return [...warnings, ...(await changed({ onceMs: 3_600_000 })(scene))];
  },
  'under a smaller size limit': async ({ ask }) => {
    for (const row of rowsOfValues({ 'body-size-bytes-max': SMALLEST_LIMIT_BYTES }))
      await ask({ kind: 'settingPut', ...row, isDryRun: false });
    return [];
  },
  'under a quota': async ({ ask }) => {
    const quotas = [{ scope: 'topic', name: TOPIC, measure: 'send-messages', limit: 1 }] as const;
    await ask({ kind: 'quotaPut', quotas, isDryRun: false });
    return [];
  },
};

/** @param isLarge the bodies are above the smallest size limit, even compressed */
export async function aScene(t: TestContext, isLarge: boolean) {
  const cluster = await aCluster(t);
  const { groups, run } = cluster;
  await cluster.create(QUEUE_COUNT, false);
  const here = () => groups.named(HERE);
  const serve: BrokerGroup['serve'] = (...all) => finished(groups, here().serve(...all));
  const outputLength = isLarge ? SMALLEST_LIMIT_BYTES + 1 : 16;
  const bytes = createHash('shake128', { outputLength }).digest();
  const bodyOf = (kind: Kind) => (kind === 'compressed' ? gzipSync(bytes) : bytes);

  const send = async (kind: Kind, group: string): Promise<void> => {
    const of = (messageId: string) =>
      outgoing({ messageId, keys: [kind], body: bodyOf(kind), ...CONTENTS[kind] });
    if (kind === 'retry' || kind === 'dead-letter') {
      const how = { physicalOffset: PhysicalOffset(0), delayLevel: 1, reconsumeTimes: 0 };
      const isGivenUp = kind === 'dead-letter';
      await serve({ kind: 'sendBack', group, copy: of(kind), isGivenUp, ...how }, 'sentBack');
      return;
    }
    const messages = kind === 'batch' ? [of('first'), of('second')] : [of(kind)];
    const queue = ['ordered', 'priority', 'lite'].includes(kind) || { queueId: QUEUE_COUNT - 1 };
    const request = { kind: 'send', clientId: 'p1', messages } as const;
    const { receipts } = await serve({ ...request, ...(queue !== true && queue) }, 'sent');
    if (kind !== 'transactional') return;
    const end = { topic: TOPIC, transactionId: receipts[0]?.recallHandle ?? '' };
    await serve({ kind: 'transactionEnd', ...end, decision: 'commit' }, 'transactionEnded');
  };

  const receiveAt = async (at: BrokerGroup, more: object, isFatal: boolean) => {
    const { messages } = await finished(groups, at.serve(receiveRequest(more), 'received'));
    for (const { handle, messageId, topic } of messages) {
      const name = { group: GROUP, topic };
      if (isFatal)
        await at.serve({ kind: 'deadLetter', ...name, handle, messageId }, 'deadLettered');
      else await at.serve({ kind: 'ack', ...name, handles: [handle] }, 'acked');
    }
    return messages.flatMap(({ keys }) => keys);
  };

  return {
    ...cluster,
    here,
    serve,
    bodyOf,
    /** @param group sends back the retry and the dead letter */
    sendAll: async (kinds: readonly Kind[], group = PULLERS) => {
      for (const kind of kinds) await send(kind, group);
      await run(1_500);
    },
    /**
     * Consumes in every broker group, with a lite consumer too.
     * @param isFatal the messages become dead letters
     */
    consumeAll: async (isFatal = false) => {
      const keys: string[] = [];
      for (const at of groups.all) {
        const hasLite = at.replica.state.topic(`%LITE%${TOPIC}`) !== null;
        if (hasLite) await subscribeToLite(at);
        // In a queue that has moved, the first poll stops before an ordered message.
        for (const more of [{}, {}, ...(hasLite ? [LITE] : [])])
          keys.push(...(await receiveAt(at, more, isFatal)));
      }
      return keys.sort();
    },
    /** One key for each message of the kind in the topic that has the property. */
    keysIn: async (topic: string, kind: Kind, property: string) => {
      const { log, state } = here().replica;
      const keys: string[] = [];
      const { min, next } = state.queueRange(topic, 0);
      for (let at: number = min; at < next; at++) {
        const message = await readMessage(
          { log, state },
          state.queueUnit(topic, 0, QueueOffset(at))!,
        );
        if (message?.properties.has(property)) keys.push(...keysOf(message));
      }
      return keys.filter((key) => key === kind);
    },
  };
}

/** A topic that no longer accepts lite messages keeps its subscribers, and gets no new ones. */
async function subscribeToLite(at: BrokerGroup): Promise<void> {
  const { state } = at.replica;
  const liteTopics = [{ liteTopic: 'chat' }];
  const topic = `%LITE%${TOPIC}`;
  if (state.group(GROUP) === null)
    await at.call({ kind: 'groupPut', group: GROUP, maxAttempts: 3 });
  const subscriber = { topic, group: GROUP, clientId: LITE.clientId };
  const change = { added: liteTopics, removed: [], isGone: false, isExclusive: false };
  await at.commit({ kind: 'liteSubscribe', ...subscriber, ...change });
}

/** @returns the refusal, or the result */
export function orRefusal<T>(promise: Promise<T>): Promise<T | BrokerError> {
  return promise.catch((error: unknown) => {
    if (!(error instanceof BrokerError)) throw error;
    return error;
  });
}
