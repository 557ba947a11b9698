/**
 * Two brokers on one volume, each in a container of its own as far as the kernel is concerned: neither sees
 * the other's processes, sockets or host name. The second must not start, and must not wait once the first is gone.
 */
import { equal, match } from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { CONTAINER, whyNoContainers } from '../helpers/containers.ts';
import { inTime } from '../helpers/deadline.ts';
import { type Owner, owning } from '../helpers/owner.ts';

const DIRECTORY_LOCKED = 75;
const broker = fileURLToPath(new URL('../../../src/bin/broker.js', import.meta.url));

interface Started {
  readonly child: ChildProcess;
  /** null: it is ready; else how it ended. */
  readonly end: { readonly code: number; readonly log: string } | null;
}

async function startContainer(owner: Owner, name: string, volume: string): Promise<Started> {
  const script = `ip link set lo up && hostname ${name} && exec "$@"`;
  const args = [
    ...['--node-id', 'n1', '--dir', volume, '--cluster-id', 'test', '--group-id', 'broker-a'],
    ...['--members', 'n1=127.0.0.1:7001', '--raft', '127.0.0.1:7001', '--grpc', '127.0.0.1:7000'],
    ...['--http', '127.0.0.1:7002', '--segment-size-bytes', '4194304'],
  ];
  const command = ['sh', '-c', script, 'sh', process.execPath, broker, ...args];
  const child = spawn('unshare', [...CONTAINER, ...command], { stdio: ['ignore', 'pipe', 'pipe'] });
  owner.after(() => killed(child));
  let log = '';
  child.stderr.on('data', (chunk: Buffer) => {
    log += chunk;
  });
  const ready = once(child.stdout, 'data').then(() => null);
  const ended = once(child, 'close').then(([code]) => ({ code, log }));
  return {
    child,
    end: await inTime(`${name} to be ready or to end`, Promise.race([ready, ended])),
  };
}

/** The broker dies with `unshare`, at once and without a word. */
async function killed(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const closed = once(child, 'close');
  child.kill('SIGKILL');
  await closed;
}

suite('two containers on one volume', {
  timeout: 120_000,
  skip: whyNoContainers() ?? false,
}, () => {
  test('the second broker ends and names the first, and starts when the first was killed', async () => {
    await owning(async (owner) => {
      const volume = mkdtempSync(join(tmpdir(), 'mq-raft-volume-'));
      owner.after(async () => rmSync(volume, { recursive: true }));
      const first = await startContainer(owner, 'first', volume);
      equal(first.end, null);
      const second = await startContainer(owner, 'second', volume);
      equal(second.end?.code, DIRECTORY_LOCKED, 'the volume is in use');
      match(
        second.end.log,
        /process 1 \(on host first, in pid namespace .*, since .*\) is using it/,
      );
      equal(first.child.exitCode, null);

      await killed(first.child);
      match(readFileSync(join(volume, 'LOCK'), 'utf8'), /"host":"first"/);
      const third = await startContainer(owner, 'third', volume);
      equal(third.end, null);
      match(readFileSync(join(volume, 'LOCK'), 'utf8'), /"host":"third"/);
    });
  });
});
