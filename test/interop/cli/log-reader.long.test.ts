/** A server whose output nobody reads: `2>&1 | less`, a terminal after Ctrl-S, a log shipper that hangs. */
import { equal, notEqual, ok } from 'node:assert/strict';
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, constants, openSync, readSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { inTime } from '../helpers/deadline.ts';
import { aBasePort, aWorkingDirectory, gone, mqRaft } from '../helpers/dev-process.ts';
import { type Owner, owning } from '../helpers/owner.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const binFolder = fileURLToPath(new URL('../../../src/bin/', import.meta.url));
const FILLER = '.'.repeat(4_096);

/** A pipe of a shell, whose reader is this test. */
class UnreadPipe {
  readonly writer: number;
  readonly #end: number;

  constructor(owner: Owner, path: string) {
    execFileSync('mkfifo', [path]);
    this.#end = openSync(path, constants.O_RDWR | constants.O_NONBLOCK);
    // Another open file, which waits when the pipe is full: as a shell hands it on.
    this.writer = openSync(path, constants.O_WRONLY);
    owner.after(async () => {
      for (const fd of [this.#end, this.writer]) closeSync(fd);
    });
  }

  fill(): void {
    while (untilFull(() => writeSync(this.#end, FILLER)) > 0);
    while (untilFull(() => writeSync(this.#end, '.')) > 0);
  }

  /** What is in it now. */
  read(): string {
    const bytes = Buffer.alloc(FILLER.length);
    let text = '';
    for (;;) {
      const sizeBytes = untilFull(() => readSync(this.#end, bytes));
      if (sizeBytes === 0) return text;
      text += bytes.toString('latin1', 0, sizeBytes);
    }
  }
}

function untilFull(call: () => number): number {
  try {
    return call();
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'EAGAIN') return 0;
    throw error;
  }
}

function start(owner: Owner, pipe: UnreadPipe, script: string, args: readonly string[]) {
  const stdio = ['pipe', pipe.writer, pipe.writer] as const;
  const child = spawn(process.execPath, [join(binFolder, script), ...args, '--supervised'], {
    stdio: [...stdio],
  });
  owner.after(async () => {
    if (child.exitCode !== null || child.signalCode !== null) return;
    child.kill('SIGKILL');
    await once(child, 'exit');
  });
  return child;
}

async function stopped(child: ChildProcess): Promise<number | null> {
  if (child.exitCode !== null) return child.exitCode;
  const exit = once(child, 'exit');
  child.kill('SIGTERM');
  await inTime('the end of a server', exit);
  return child.exitCode;
}

suite('a log that nobody reads', { timeout: 180_000 }, () => {
  test('a broker and a name server start, serve and stop, and the reader finds the log when it is back', async () => {
    await owning(async (owner) => {
      const cluster = await TestCluster.plan({ nodeCount: 1 });
      owner.after(() => cluster.close());
      const folder = aWorkingDirectory(owner);
      const pipe = new UnreadPipe(owner, join(folder, 'pipe'));
      const { nodeId, directory, grpc, raft, http } = cluster.nodes[0]!;
      pipe.fill();

      const names = start(owner, pipe, 'namesrv.js', ['--listen', cluster.nameServer]);
      const broker = start(owner, pipe, 'broker.js', [
        ...['--cluster-id', 'unread', '--group-id', 'broker-a', '--members', `${nodeId}=${raft}`],
        ...[
          '--node-id',
          nodeId,
          '--dir',
          directory,
          '--auto-create-topics',
          '--segment-size-bytes',
          '65536',
        ],
        ...['--grpc', grpc, '--raft', raft, '--http', http, '--namesrv', cluster.nameServer],
      ]);

      const at = ['--namesrv', cluster.nameServer];
      await waitFor('the broker to serve', async () => {
        const { code } = await mqRaft(owner, folder, 'topic', 'create', 'orders', ...at);
        return code === 0 ? true : null;
      });
      const sent = await mqRaft(owner, folder, 'send', 'orders', 'hello', ...at);
      equal(sent.code, 0, sent.stderr);

      // A server may write as soon as the first read makes room, and each of the four streams has its own timer.
      let log = '';
      await waitFor('the lines that waited', async () => {
        log += pipe.read();
        const areReady = log.match(/"event":"ready"/g)?.length === 2;
        return areReady && /"log.opened"/.test(log) && /"namesrv.node_joined"/.test(log)
          ? true
          : null;
      });
      ok(log.startsWith(FILLER));

      pipe.fill();
      equal(await stopped(broker), 0);
      equal(await stopped(names), 0);
    });
  });

  test('a local cluster is looked after, and stops when asked', async () => {
    await owning(async (owner) => {
      const folder = aWorkingDirectory(owner);
      const pipe = new UnreadPipe(owner, join(folder, 'pipe'));
      const basePort = String(await aBasePort());
      const args = ['dev', '--restart-nodes', '--base-port', basePort];
      pipe.fill();
      const dev = spawn(process.execPath, [join(binFolder, 'mq-raft.js'), ...args], {
        cwd: folder,
        stdio: ['ignore', pipe.writer, pipe.writer],
      });
      owner.after(() => stopped(dev).then(() => undefined));
      const processOf = (id: string) =>
        Number(
          execFileSync('pgrep', ['-f', '--', `--dir ${folder}/.mq-raft/${id}`], {
            encoding: 'utf8',
          }),
        );
      const ready = () =>
        waitFor('three nodes that are ready', async () => {
          const { stdout } = await mqRaft(owner, folder, 'status', '-o', 'json');
          return stdout.match(/"state":"ready"/g)?.length === 3 ? true : null;
        });

      await ready();
      const first = processOf('n1');
      process.kill(first, 'SIGKILL');
      await gone([first]);
      await ready();
      notEqual(processOf('n1'), first);
      equal(await stopped(dev), 0);
    });
  });
});
