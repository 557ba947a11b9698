/**
 * What a send costs on a topic with millions of keys in its period, beside sends to a topic without one on the same node.
 *
 *   node dist/bench/large-log/once.js --dir FOLDER [--millions 20] [--rounds 30] [--seconds 1] [--sends-only]
 */
import { randomInt } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { MIB } from '../../src/base/sizes.ts';
import { ClassicSender } from '../classic-sender.ts';
import { cpuSecondsOf, ownBytesOf, threadsOf } from '../process-stats.ts';
import { fill, NODE, SPAN_MS } from './fill.ts';
import { keyOf, ONE_KEYED_TOPIC, topicOf } from './messages.ts';
import { BenchNode, printHead, printRow } from './node.ts';
import { evictFromPageCache, printDiskUse } from './starts.ts';

const { values: options } = parseArgs({
  options: {
    'sends-only': { type: 'boolean', default: false },
    dir: { type: 'string' },
    millions: { type: 'string', default: '20' },
    rounds: { type: 'string', default: '30' },
    seconds: { type: 'string', default: '1' },
  },
});
if (options.dir === undefined) throw new Error('Name a folder with --dir. A later run reuses it.');

const KEYED = topicOf(0);
const IN_FLIGHT = 256;
const WARM_UP_SECONDS = 5;
const REPEAT_COUNT = 500;
/** The old bodies are tiny, because no look-up of a new key reads one. */
const plan = {
  directory: options.dir,
  segmentSizeBytes: 256 * MIB,
  messageCount: Number(options.millions) * 1e6,
  messagesPerEntry: 1_000,
  bodySizeBytes: 1,
  shape: ONE_KEYED_TOPIC,
};

await fill(plan);
printDiskUse(plan.directory);
if (!options['sends-only']) evictFromPageCache(plan.directory);
const node = await BenchNode.plan(plan);
try {
  await node.start();
  printHead(['Start', 'CPU s', 'Anonymous MiB']);
  printRow(['ready', cpuSecondsOf(node.pid), ownBytesOf(node.pid) / MIB]);
  const change = { mayCreate: true, messageTypes: [] };
  await node.client.topicChange({ ...change, topic: KEYED, onceMs: 10 * SPAN_MS });
  await node.client.topicChange({ ...change, topic: 'plain', queueCount: 4 });
  if (!options['sends-only']) await measureRepeats();
  await measureSends();
  console.log(`\nAnonymous memory after the load: ${Math.round(ownBytesOf(node.pid) / MIB)} MiB`);
} finally {
  await node.close();
}

/** The filter is loaded during the first of them. */
async function measureRepeats(): Promise<void> {
  printHead([
    `${REPEAT_COUNT} look-ups of old keys`,
    'ms each',
    'Page faults that read the disk: main thread',
    'all threads',
    'Anonymous MiB',
  ]);
  const faults = () => [`${node.pid}/task/${node.pid}`, node.pid].map(majorFaultCountOf);
  await repeat();
  await find();
  for (const lookUp of [repeat, find, repeat]) {
    const [before, fromMs] = [faults(), performance.now()];
    for (let count = 0; count < REPEAT_COUNT; count++) await lookUp();
    const counts = faults().map((count, at) => count - before[at]!); // of one length
    printRow([
      lookUp.name,
      (performance.now() - fromMs) / REPEAT_COUNT,
      ...counts,
      ownBytesOf(node.pid) / MIB,
    ]);
  }
}

async function repeat(): Promise<void> {
  const key = keyOf(randomInt(plan.messageCount));
  const [receipt] = await node.send({ topic: KEYED, keys: [], userProperties: { ONCE_KEY: key } });
  if (receipt?.duplicate !== true) throw new Error(`Key ${key} was stored again`);
}

async function find(): Promise<void> {
  const id = keyOf(randomInt(plan.messageCount));
  const messages = await node.client.findMessages({ topic: KEYED, id, by: 'key', countMax: 1 });
  if (messages.length === 0) throw new Error(`Key ${id} was not found`);
}

function majorFaultCountOf(task: string | number): number {
  return Number(readFileSync(`/proc/${task}/stat`, 'utf8').split(') ')[1]?.split(' ')[9]);
}

async function measureSends(): Promise<void> {
  const open = async (name: string, topic: string, property: string) => {
    const sender = await ClassicSender.open(
      [node.cluster.node(NODE).remoting],
      topic,
      1024,
      property,
    );
    return { name, sender, sentCount: 0, allMs: 0, mainMs: 0 };
  };
  let slowestMs = 0;
  const plain = await open('no period, the key in KEYS', 'plain', 'KEYS');
  const kinds = [
    plain,
    await open('no period, the key in a user property', 'plain', 'ORDER_ID'),
    await open('a new ONCE_KEY', KEYED, 'ONCE_KEY'),
  ];
  for (
    let round = -Math.ceil(WARM_UP_SECONDS / Number(options.seconds));
    round < Number(options.rounds);
    round++
  ) {
    // The order rotates, because a part of a round's background work falls into the next.
    const first = Math.abs(round) % kinds.length;
    for (const kind of [...kinds.slice(first), ...kinds.slice(0, first)]) {
      const before = threadsOf(node.pid);
      const { maxMs, sentCount } = await kind.sender.run(IN_FLIGHT, Number(options.seconds));
      const { mainMs, othersMs } = threadsOf(node.pid);
      slowestMs = Math.max(slowestMs, maxMs);
      if (round < 0) continue;
      kind.sentCount += sentCount;
      kind.mainMs += mainMs - before.mainMs;
      kind.allMs += mainMs + othersMs - before.mainMs - before.othersMs;
    }
  }
  console.log(`\nThe slowest send, with the warm-up: ${Math.round(slowestMs)} ms`);
  printHead(['Classic send', 'CPU us', 'Of that, the main thread', '% of the first row']);
  for (const { allMs, mainMs, name, sender, sentCount } of kinds) {
    const share = allMs / sentCount / (plain.allMs / plain.sentCount);
    printRow([name, (1_000 * allMs) / sentCount, (1_000 * mainMs) / sentCount, 100 * share]);
    sender.close();
  }
}
