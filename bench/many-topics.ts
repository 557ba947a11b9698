/**
 * `node dist/bench/many-topics.js [--topics 10000] [--groups 5000] [--runs 3]`: how long commands and metrics take on a
 * broker with many names. Each topic has 4 queues and a message; each group lags in two topics, and one in 1,000.
 * Times include the start of the command's process. Exits with 1 if a median is over a second.
 */
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs, promisify } from 'node:util';
import type { MqClient } from '../src/client/mq-client.ts';
import { NodeClock } from '../src/io/node/node-clock.ts';
import { openDevClient } from '../src/node/dev/dev-client.ts';
import { outgoing, receiveRequest } from '../test/broker/broker-fixture.ts';
import { TestCluster } from '../test/interop/helpers/test-cluster.ts';
import { cpuSecondsOf } from './process-stats.ts';

const PROGRAM = fileURLToPath(new URL('../src/bin/mq-raft.js', import.meta.url));
const ANSWER_MS_MAX = 1_000;
const PARALLEL = 200;
const WIDE_TOPIC_COUNT = 1_000;
const PATIENT = { timeoutMs: 120_000 };
const COMMANDS = [
  'version',
  'status',
  'topic list',
  'topic list -o json',
  'topic describe topic-7',
  'group list',
  'group list -o json',
  'group list --unused-for 10m',
  'group describe group-7',
  'group describe wide',
  'group reset-offset group-7 --topic topic-7 --to latest --dry-run',
  'message find key-7',
  'message peek topic-7',
  'dlq list',
  'transaction list',
  'top --once --interval 100ms',
  'definitions export',
  'definitions apply all.json --dry-run',
  'support-bundle --overwrite bundle.tar.gz',
];

const { values } = parseArgs({
  options: {
    topics: { type: 'string', default: '10000' },
    groups: { type: 'string', default: '5000' },
    runs: { type: 'string', default: '3' },
  },
});
const [topicCount, groupCount, runCount] = [
  Number(values.topics),
  Number(values.groups),
  Number(values.runs),
];

async function times(count: number, act: (i: number) => Promise<unknown>): Promise<void> {
  for (let at = 0; at < count; at += PARALLEL) {
    await Promise.all(
      Array.from({ length: Math.min(PARALLEL, count - at) }, (_, i) => act(at + i)),
    );
  }
}

async function fill(client: MqClient): Promise<void> {
  const topicOf = (i: number): string => `topic-${i % topicCount}`;
  const hold = (group: string, i: number) =>
    client.receive(receiveRequest({ group, topic: topicOf(i), invisibleMs: 3_600_000 }), PATIENT);
  // Topics and groups are created by their first use.
  await times(topicCount, (i) =>
    client.send([outgoing({ topic: topicOf(i), keys: [`key-${i}`] })], PATIENT),
  );
  await times(2 * groupCount, (i) => hold(`group-${i % groupCount}`, i));
  await times(Math.min(topicCount, WIDE_TOPIC_COUNT), (i) => hold('wide', i));
}

/** CPU time of the child processes that have ended: cutime and cstime of proc(5), in ticks of 10 ms. */
function childrenCpuMs(): number {
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ')[1]!.split(' ');
  return 10 * (Number(fields[13]) + Number(fields[14]));
}

function printRow(numbers: readonly (string | number)[], name: string): void {
  console.log(`${numbers.map((each) => String(each).padStart(11)).join('')}  ${name}`);
}

async function measure(
  name: string,
  brokerPid: number,
  answer: () => Promise<string>,
): Promise<void> {
  const clocks = () => [performance.now(), childrenCpuMs(), 1_000 * cpuSecondsOf(brokerPid)];
  const runs: number[][] = [];
  let text = '';
  for (let run = 0; run < runCount; run++) {
    const before = clocks();
    text = await answer();
    runs.push(clocks().map((ms, i) => Math.round(ms - before[i]!)));
  }
  const medians = [0, 1, 2].map(
    (i) => runs.map((run) => run[i]!).sort((a, b) => a - b)[runCount >> 1]!,
  );
  printRow([...medians, text.split('\n').length - 1], name);
  if (medians[0]! > ANSWER_MS_MAX) process.exitCode = 1;
}

const cluster = await TestCluster.start({ nodeCount: 1 });
const client = openDevClient(cluster.nodes, new NodeClock());
const cwd = mkdtempSync(join(tmpdir(), 'mq-raft-many-'));
try {
  const node = cluster.node(await cluster.leader());
  const pid = cluster.pidOf(node.nodeId);
  await client.groupPut('wide', 16, PATIENT);
  await fill(client);
  console.log(
    `${topicCount} topics and ${groupCount} groups, filled with ${cpuSecondsOf(pid).toFixed(1)} s of broker CPU`,
  );
  const run = async (words: string): Promise<string> => {
    const args = [PROGRAM, ...words.split(' '), '--namesrv', cluster.nameServer, '--timeout', '1m'];
    return (await promisify(execFile)(process.execPath, args, { cwd, maxBuffer: Infinity })).stdout;
  };
  writeFileSync(join(cwd, 'all.json'), await run('definitions export -o json'));
  printRow(['wall ms', 'CLI CPU', 'broker CPU', 'lines'], `median of ${runCount}`);
  for (const words of COMMANDS) await measure(words, pid, () => run(words));
  for (const path of ['/metrics', '/metrics/detailed']) {
    await measure(path, pid, async () => (await fetch(`http://${node.http}${path}`)).text());
  }
} finally {
  client.close();
  await cluster.close();
  rmSync(cwd, { recursive: true, force: true });
}
