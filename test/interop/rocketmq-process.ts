/** A real RocketMQ for tests: name server and one broker as processes on loopback. */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { aBasePort, aWorkingDirectory } from './dev-process.ts';
import type { JavaLibraries } from './foreign-programs.ts';
import type { Owner } from './owner.ts';
import { waitFor } from './test-cluster.ts';

const START_TIMEOUT_MS = 60_000;
/** Ends the program when its own input ends: when this test process has died, however it did. */
const SUPERVISED = '"$0" "$@" & read line; kill -9 $!; wait';

/** @returns the address of its name server */
export async function startRocketMq(owner: Owner, server: JavaLibraries): Promise<string> {
  const home = aWorkingDirectory(owner);
  const port = await aBasePort();
  // A broker has a second port two below its first, and one for its replicas behind it.
  const brokerPort = port + 3;
  const nameServer = `127.0.0.1:${port}`;
  mkdirSync(join(home, 'conf'));
  for (const each of ['namesrv', 'broker']) {
    writeFileSync(join(home, `conf/logback_${each}.xml`), '<configuration></configuration>');
  }
  const start = async (name: string, main: string, at: number, conf: object): Promise<void> => {
    const path = join(home, `${name}.conf`);
    const lines = Object.entries({ listenPort: at, bindAddress: '127.0.0.1', ...conf });
    writeFileSync(path, lines.map((pair) => `${pair.join('=')}\n`).join(''));
    const heap = ['-Xms256m', '-Xmx512m', '-XX:TieredStopAtLevel=1', `-Duser.home=${home}`];
    const child = spawn(
      'sh',
      ['-c', SUPERVISED, 'java', ...heap, '-cp', server.classPath, main, '-c', path],
      {
        cwd: home,
        env: { PATH: process.env['PATH'], LD_PRELOAD: server.preload, ROCKETMQ_HOME: home },
        stdio: 'pipe',
      },
    );
    owner.after(() => ended(child));
    let said = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding('utf8').on('data', (text: string) => {
        said = `${said}${text}`.slice(-2_000);
      });
    }
    const isUp = async (): Promise<true | null> => {
      if (said.includes('Exception')) throw new Error(`RocketMQ's ${name} wrote: ${said}`);
      return (await isOpen(at)) ? true : null;
    };
    await waitFor(`RocketMQ's ${name}`, isUp, START_TIMEOUT_MS);
  };
  await start('namesrv', 'org.apache.rocketmq.namesrv.NamesrvStartup', port, {});
  await start('broker', 'org.apache.rocketmq.broker.BrokerStartup', brokerPort, {
    ...{ brokerClusterName: 'old', brokerName: 'old-a', brokerIP1: '127.0.0.1' },
    ...{ namesrvAddr: nameServer, storePathRootDir: join(home, 'store') },
    mappedFileSizeCommitLog: 64 * 1024 * 1024,
  });
  return nameServer;
}

export function isOpen(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1', () => {
      socket.destroy();
      resolve(true);
    });
    socket.once('error', () => resolve(false));
  });
}

async function ended(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const gone = new Promise((resolve) => child.once('exit', resolve));
  child.stdin?.end();
  await gone;
}
