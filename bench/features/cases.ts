/** What `npm run bench -- --features` times. Each case has a usual size, and runs at ten times that too. */
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { mapBounded } from '../../src/base/map-bounded.ts';
import { KIB } from '../../src/base/sizes.ts';
import { formatBundle } from '../../src/protocol/bundles/bundle-body.ts';
import { BUNDLE_TOPIC } from '../../src/protocol/reserved-topics.ts';
import type { Reading, Sent } from './ports.ts';
import type { PortName, Scene } from './scene.ts';

/** One round. @returns the count by which its cost is divided */
export type Round = () => Promise<number>;

export interface Case {
  /** `N` stands for the size. */
  readonly name: string;
  readonly via: PortName | 'command' | 'page';
  readonly work: 'send' | 'receive';
  readonly size: number;
  /** The outer function and the inner one run before the measurement: once, and for each round. */
  readonly prepare: (scene: Scene, size: number) => Promise<() => Promise<Round>>;
}

type Make = (size: number, at: number, topic: string) => Partial<Sent>;

const PROTOCOLS = ['gRPC', 'classic'] as const;
const ALL = [...PROTOCOLS, 'client'] as const;
const IN_FLIGHT = 128;
const COUNT = 1_500;
/** Classic requests are so cheap that fewer messages would drown in the brokers' idle cost. */
const CLASSIC_COUNT = { sent: 4_500, pulled: 18_000 };
const ROUND_SIZE_BYTES_MAX = 64 * KIB * KIB;
const FILL_BATCH_SIZE = 20;

const range = (count: number) => Array.from({ length: count }, (_, at) => at);
const bodies = new Map<number, Buffer>();
/** Hexadecimal digits, which compress to half, as ordinary JSON does at least. */
function bodyOf(kib: number): Buffer {
  const body = bodies.get(kib) ?? Buffer.from(randomBytes((kib * KIB) / 2).toString('hex'));
  bodies.set(kib, body);
  return body;
}

function messagesOf(topic: string, countMax: number, make: Make, size: number): readonly Sent[] {
  const messageAt = (at: number) => ({ topic, body: bodyOf(1), ...make(size, at, topic) });
  const count = Math.min(countMax, Math.floor(ROUND_SIZE_BYTES_MAX / messageAt(0).body.length));
  return range(count).map(messageAt);
}

async function sendAll(scene: Scene, via: PortName, all: readonly Sent[], batchSize = 1) {
  const starts = range(Math.ceil(all.length / batchSize)).map((at) => at * batchSize);
  const inFlight = Math.max(8, Math.floor(IN_FLIGHT / batchSize));
  await mapBounded(starts, inFlight, (at) => scene.ports[via].send(all.slice(at, at + batchSize)));
  return all.length;
}

interface Sending {
  readonly topicFlags?: readonly string[];
  readonly count?: (size: number) => number;
  readonly batchSize?: (size: number) => number;
  /** Each message is a bundle of `size` parts. The cost is that for each part. */
  readonly isBundle?: true;
  /** Runs before each round. @returns what runs at its end, and is measured too */
  readonly around?: (
    scene: Scene,
    all: readonly Sent[],
    size: number,
  ) => Promise<() => Promise<unknown>>;
}

function sends(
  name: string,
  size: number,
  vias: readonly PortName[],
  make: Make,
  more: Sending = {},
) {
  return vias.map(
    (via): Case => ({
      name,
      via,
      size,
      work: 'send',
      prepare: async (scene, size) => {
        const topic = await scene.topic(more.topicFlags);
        return async () => {
          const count = more.count?.(size) ?? (via === 'classic' ? CLASSIC_COUNT.sent : COUNT);
          const all = messagesOf(topic, count, make, size);
          const end = await more.around?.(scene, all, size);
          return async () => {
            await sendAll(scene, via, all, more.batchSize?.(size)).finally(end);
            return all.length * (more.isBundle ? size : 1);
          };
        };
      },
    }),
  );
}

interface Receiving {
  readonly count?: (size: number) => number;
  readonly reading?: (size: number) => Partial<Reading>;
  /** The filter accepts one message of this many. The cost is that for each stored message. */
  readonly oneOf?: (size: number) => number;
  readonly groupCount?: (size: number) => number;
}

function receives(
  name: string,
  size: number,
  vias: readonly PortName[],
  make: Make,
  more: Receiving = {},
) {
  return vias.map(
    (via): Case => ({
      name,
      via,
      size,
      work: 'receive',
      prepare: async (scene, size) => {
        const topic = await scene.topic();
        const count = more.count?.(size) ?? (via === 'classic' ? CLASSIC_COUNT.pulled : COUNT);
        const all = messagesOf(topic, count, make, size);
        const { isCompressed, liteTopic, messageGroup, priority } = all[0]!;
        const isSingle = (isCompressed ?? liteTopic ?? messageGroup ?? priority) !== undefined;
        await sendAll(
          scene,
          isCompressed && via === 'classic' ? via : 'gRPC',
          all,
          isSingle ? 1 : FILL_BATCH_SIZE,
        );
        const wantedCount = Math.ceil(all.length / (more.oneOf?.(size) ?? 1));
        return async () => async () => {
          const groups = range(more.groupCount?.(size) ?? 1).map(() => scene.name());
          const reading = { topic, ...more.reading?.(size) };
          await Promise.all(
            groups.map((group) => scene.ports[via].consume({ ...reading, group }, wantedCount)),
          );
          return all.length * groups.length;
        };
      },
    }),
  );
}

const plain: Make = () => ({});
const sized: Make = (kib) => ({ body: bodyOf(kib) });
const compressed: Make = (kib) => ({ body: bodyOf(kib), isCompressed: true });
const ordered: Make = (count, at) => ({ messageGroup: `account-${at % count}` });
const urgent: Make = (count, at) => ({ priority: 1 + (at % count) });
const lite: Make = (count, at) => ({ liteTopic: `session-${at % count}` });
const unique = () => randomBytes(8).toString('hex');
const keyed: Make = () => ({ properties: { ONCE_KEY: unique() } });
const bundled: Make = (count, _, topic) => {
  const part = { topic, body: bodyOf(1), tag: null, keys: [], userProperties: {} };
  return { topic: BUNDLE_TOPIC, body: Buffer.from(formatBundle(range(count).map(() => part))) };
};
const count = (size: number) => size;
const ONCE = ['--once', '1d'];

/** Polls wait on the topic of `all`, or on another one, until the round ends. */
function besideIdle(where: 'same' | 'other'): NonNullable<Sending['around']> {
  return async (scene, all, size) => {
    const topic = where === 'same' ? all[0]!.topic : await scene.topic();
    return scene.idleConsumers(
      range(size).map((at) => ({ topic, group: `${topic}-${at % 100}`, tag: 'rare' })),
    );
  };
}

const SENDS: readonly Case[] = [
  ...sends('N plain messages', 1_500, ALL, plain, { count }),
  ...sends('a body of N KiB', 8, ALL, sized),
  ...sends('a compressed body of N KiB', 8, PROTOCOLS, compressed),
  ...sends('batches of N', 16, PROTOCOLS, plain, { batchSize: count, count: () => 8_000 }),
  ...sends('N properties', 10, ALL, (count) => ({
    properties: Object.fromEntries(range(count).map((at) => [`name-${at}`, `value-${at}`])),
  })),
  ...sends('N keys', 3, ALL, (count) => ({ keys: range(count).map(unique) })),
  ...sends('N message groups', 10, ALL, ordered),
  ...sends('N priorities', 3, ALL, urgent),
  ...sends('N lite topics', 100, ['gRPC'], lite),
  ...sends('N delayed messages, until they are due', 1_500, ALL, () => ({ delayMs: 1_000 }), {
    count,
    around: async (scene, all) => scene.untilStored(all[0]!.topic, all.length),
  }),
  ...sends('N transactions, with their commits', 500, ALL, () => ({ isTransaction: true }), {
    count,
  }),
  ...sends('a part in a bundle of N', 3, ALL, bundled, {
    isBundle: true,
    count: (size) => 6_000 / size,
  }),
  ...sends('N new once keys', 1_500, ALL, keyed, { count, topicFlags: ONCE }),
  ...sends('N repeated once keys', 1_500, ALL, keyed, {
    count,
    topicFlags: ONCE,
    around: async (scene, all) => {
      await sendAll(scene, 'gRPC', all, FILL_BATCH_SIZE);
      return async () => {};
    },
  }),
  ...sends('N producers', 20, PROTOCOLS, (count, at) => ({ producer: 1 + (at % count) })),
  ...sends(
    'N topics, and a producer for every 2.5',
    50,
    PROTOCOLS,
    (count, at, topic) => ({
      topic: `${topic}-${at % count}`,
      producer: 1 + (at % (count / 2.5)),
    }),
    {
      around: async (scene, all) => {
        await scene.topics(new Set(all.map(({ topic }) => topic)));
        return async () => {};
      },
    },
  ),
  ...sends('beside N idle consumers of another topic', 100, ['gRPC'], plain, {
    around: besideIdle('other'),
  }),
  ...sends('beside N consumer groups that reject it', 10, ['gRPC'], plain, {
    around: besideIdle('same'),
  }),
];

const RECEIVES: readonly Case[] = [
  ...receives('a backlog of N', 1_500, ['gRPC', 'client'], plain, { count }),
  ...receives('a backlog of N', 6_000, ['classic'], plain, { count }),
  ...receives('a body of N KiB', 8, ALL, sized),
  ...receives('a compressed body of N KiB', 8, ALL, compressed),
  ...receives('N message groups', 10, ['gRPC', 'client'], ordered),
  ...receives('N priorities', 3, ['gRPC', 'client'], urgent),
  ...receives('N lite topics', 100, ['gRPC'], lite, {
    reading: (count) => ({ liteTopics: range(count).map((at) => `session-${at}`) }),
  }),
  ...receives('a tag that one of N has', 10, ALL, (count, at) => ({ tag: `t${at % count}` }), {
    oneOf: count,
    reading: () => ({ tag: 't0' }),
  }),
  ...receives(
    'SQL that one of N passes',
    10,
    ALL,
    (count, at) => ({ properties: { amount: `${at % count}` } }),
    {
      oneOf: count,
      reading: () => ({ sql: 'amount < 1' }),
    },
  ),
  ...receives('N messages that each fail once', 1_000, PROTOCOLS, plain, {
    count,
    reading: () => ({ failsOnce: true }),
  }),
  ...receives('N consumer groups', 3, PROTOCOLS, plain, { count: () => 500, groupCount: count }),
];

/** A topic with this many plain messages. */
async function filled(scene: Scene, size: number, make = plain): Promise<string> {
  const topic = await scene.topic();
  await sendAll(scene, 'gRPC', messagesOf(topic, size, make, size), FILL_BATCH_SIZE);
  return topic;
}

function operated(
  via: 'command' | 'page',
  work: Case['work'],
  name: string,
  size: number,
  prepare: Case['prepare'],
): Case {
  return { via, work, name, size, prepare };
}

const OPERATED: readonly Case[] = [
  operated('command', 'send', '`send` of a file with N lines', 1_500, async (scene, size) => {
    const [topic, path] = [await scene.topic(), join(scene.directory, scene.name())];
    writeFileSync(path, `${bodyOf(1)}\n`.repeat(size));
    return async () => () =>
      scene.command('send', topic, `@${path}`, '--each', 'line').then(() => size);
  }),
  operated('command', 'send', '`send --count N`', 1_500, async (scene, size) => {
    const topic = await scene.topic();
    return async () => () =>
      scene.command('send', topic, '--size', '1k', '--count', `${size}`).then(() => size);
  }),
  operated('command', 'receive', '`consume --max N`', 1_500, async (scene, size) => {
    const topic = await filled(scene, size);
    return async () => () =>
      scene.command('consume', topic, '--group', scene.name(), '--max', `${size}`).then(() => size);
  }),
  operated('command', 'send', '`dlq replay` of N letters', 640, async (scene, size) => {
    const topic = await filled(scene, size);
    return async () => {
      const group = await scene.withDeadLetters(topic, size);
      return () =>
        scene.command('dlq', 'replay', group, '--all', '--rate', '10000').then(() => size);
    };
  }),
  operated('page', 'send', 'a replay of N letters', 640, async (scene, size) => {
    const topic = await filled(scene, size);
    return async () => {
      const group = await scene.withDeadLetters(topic, size);
      return async () => {
        // The page replays at most 64 letters in a request.
        for (const from of range(size / 64)) {
          const offsets = range(64).map((at) => 64 * from + at);
          await scene.page('replay', { group, brokerGroup: 'broker-a', offsets, runId: group });
        }
        return size;
      };
    };
  }),
  operated('page', 'receive', 'a search of N bodies for a text', 1_500, async (scene, size) => {
    const topic = await filled(scene, size);
    return async () => async () => {
      let step = await scene.page(`rows?topic=${topic}&text=absent`);
      while (step['reachedMs'] !== null) {
        const cursor = encodeURIComponent(String(step['next']));
        step = await scene.page(`rows?topic=${topic}&text=absent&cursor=${cursor}`);
      }
      return size;
    };
  }),
];

export const CASES: readonly Case[] = [...SENDS, ...RECEIVES, ...OPERATED];

/** The plain case with which a case is compared. Whatever is not classic is compared with gRPC. */
export function baselineOf({ via, work }: Case): Case {
  const protocol = via === 'classic' ? via : 'gRPC';
  return CASES.find((each) => each.via === protocol && each.work === work)!;
}
