/**
 * `node dist/bench/archive.js [--messages 1000000] [--body 1024] [--rounds 5]`: the speed and memory of an encrypted archive
 * in a directory, the bytes that a search reads, and what archiving adds to the leader's CPU time for each message.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { MIB } from '../src/base/sizes.ts';
import { aWorkingDirectory, CommandProcess } from '../test/interop/helpers/dev-process.ts';
import { type Owner, owning } from '../test/interop/helpers/owner.ts';
import { TestCluster } from '../test/interop/helpers/test-cluster.ts';
import { runLoad } from './load.ts';
import { medianBy } from './median.ts';
import { cpuSecondsOf } from './process-stats.ts';
import { BENCH_TOPIC, RawSender } from './raw-sender.ts';

const BATCH_COUNT = 100;
const HOUR_MS = 3_600_000;
const KEYED = ['archive', '--key-file', 'key'];

const { values } = parseArgs({
  options: {
    messages: { type: 'string', default: '1000000' },
    body: { type: 'string', default: '1024' },
    rounds: { type: 'string', default: '5' },
  },
});

async function open(owner: Owner, nodeCount: 1 | 3) {
  const cwd = aWorkingDirectory(owner);
  writeFileSync(join(cwd, 'key'), 'k'.repeat(44));
  const cluster = await TestCluster.start({ nodeCount, segmentSizeBytes: 256 * MIB });
  owner.after(() => cluster.close());
  const leader = await cluster.leader();
  const sender = new RawSender(cluster.node(leader).grpc, Number(values.body));
  owner.after(async () => sender.close());
  const begin = (...args: readonly string[]) =>
    new CommandProcess(owner, cwd, args, undefined, {
      HOME: cwd,
      MQ_RAFT_NAMESRV: cluster.nameServer,
    });
  /** The counters of the kernel are read until the process ends. */
  const run = async (...args: readonly string[]) => {
    const [command, startMs] = [begin(...args, '-o', 'json'), performance.now()];
    let [peakMib, readBytes] = [0, 0];
    for (
      const path = `/proc/${command.pid}`;
      command.isRunning && existsSync(`${path}/io`);
      await sleep(5)
    ) {
      peakMib =
        Number(
          /VmHWM:\s*(\d+)/.exec(readFileSync(`${path}/status`, 'utf8'))?.[1] ?? 1024 * peakMib,
        ) / 1024;
      readBytes = Number(/rchar: (\d+)/.exec(readFileSync(`${path}/io`, 'utf8'))?.[1]);
    }
    const { code, stdout, stderr } = await command.end(HOUR_MS);
    if (code !== 0) throw new Error(`${args.join(' ')}: ${stderr}`);
    return {
      seconds: (performance.now() - startMs) / 1000,
      peakMib,
      readBytes,
      line: JSON.parse(stdout.split('\n')[0] ?? ''),
    };
  };
  await run('topic', 'create', BENCH_TOPIC);
  return { begin, leaderPid: cluster.pidOf(leader), run, sender };
}

async function measureBulk(owner: Owner): Promise<void> {
  const { run, sender } = await open(owner, 1);
  const fill = (count: number) =>
    Promise.all(
      Array.from({ length: 4 }, async () => {
        while (sender.sentCount < count) await sender.send(BATCH_COUNT);
      }),
    );
  await fill(Number(values.messages) / 2);
  const { messageId } = (await run('send', BENCH_TOPIC, 'needle')).line;
  await fill(Number(values.messages));
  const archived = await run('archive', 'run', ...KEYED, '--once');
  const sizeBytes = Number(archived.line.sizeBytes);
  const restored = await run('restore', ...KEYED, '--to', 'new', '--node', 'm1=127.0.0.1:1');
  for (const [step, { peakMib, seconds }] of Object.entries({ archived, restored }))
    console.log(
      JSON.stringify({
        step,
        mib: Math.round(sizeBytes / MIB),
        mibPerSecond: Math.round(sizeBytes / MIB / seconds),
        peakMib: Math.round(peakMib),
      }),
    );
  // That includes the program's own files.
  const { readBytes, seconds } = await run('archive', 'find', ...KEYED, messageId);
  console.log(
    JSON.stringify({
      step: 'found',
      messages: sender.sentCount,
      percentRead: (100 * readBytes) / sizeBytes,
      seconds,
    }),
  );
}

async function measureLeader(owner: Owner): Promise<void> {
  const { begin, leaderPid, run, sender } = await open(owner, 3);
  const microsPerMessage = async (): Promise<number> => {
    const [before, count] = [cpuSecondsOf(leaderPid), sender.sentCount];
    // The same rate on both sides, because a leader that has less to do batches less.
    const tick = (startMs: number) => sleep(Math.max(0, startMs + 16 - performance.now()));
    await runLoad(
      { inFlight: 32, seconds: 6, warmUpSeconds: 0, messagesPerRequest: 1 },
      async () => {
        const startMs = performance.now();
        await sender.send(1);
        await tick(startMs);
      },
    );
    return (1e6 * (cpuSecondsOf(leaderPid) - before)) / (sender.sentCount - count);
  };
  await microsPerMessage();
  const rounds: { readonly without: number; readonly with: number }[] = [];
  while (rounds.length < Number(values.rounds)) {
    const without = await microsPerMessage();
    await run('archive', 'run', ...KEYED, '--once');
    const archiver = begin('archive', 'run', ...KEYED);
    await archiver.written('stderr', /following/);
    rounds.push({ without, with: await microsPerMessage() });
    archiver.kill('SIGTERM');
    await archiver.end();
  }
  const ratios = rounds.map((round) => round.with / round.without);
  console.log(
    JSON.stringify({
      step: 'leader',
      rounds,
      ratio: medianBy(ratios, (ratio) => ratio),
    }),
  );
}

if (Number(values.messages) > 0) await owning(measureBulk, HOUR_MS);
if (Number(values.rounds) > 0) await owning(measureLeader, HOUR_MS);
