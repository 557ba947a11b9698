/** One Java process for each protocol. Each is replaced now and then: alternately closed, and killed. */
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { APP } from '../interop/helpers/access-scene.ts';
import { inTime } from '../interop/helpers/deadline.ts';
import { javaLibraries } from '../interop/helpers/foreign-programs.ts';
import { JavaProcess } from '../interop/helpers/java-process.ts';

const PROGRAMS = {
  grpc: { main: 'GrpcTraffic', artifact: 'org.apache.rocketmq:rocketmq-client-java:5.2.2' },
  classic: { main: 'ClassicTraffic', artifact: 'org.apache.rocketmq:rocketmq-client:5.5.0' },
} as const;
export type Protocol = keyof typeof PROGRAMS;

const SMALL_VM = ['-Xmx512m', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC'];
/** With no more threads than brokers, transaction checks can deadlock the gRPC producer (docs/messages.md). */
const CORES = '-XX:ActiveProcessorCount=8';
const STEP_TIMEOUT_MS = 120_000;

export interface ClientOptions {
  readonly protocol: Protocol;
  readonly address: string;
  /** No other life of any piece has it. */
  readonly name: string;
  readonly sendsPerSecond: number;
  readonly onLine: (line: string) => void;
}

export interface Client {
  /** Resolves when its last send has an outcome. It goes on consuming. */
  stopSending(): Promise<void>;
  close(): Promise<void>;
  kill(): Promise<void>;
}

/** Resolves when it sends and consumes. */
export async function startClient(options: ClientOptions): Promise<Client> {
  const { main, artifact } = PROGRAMS[options.protocol];
  const sources = ['Traffic', main].map((name) =>
    fileURLToPath(new URL(`../../../test/endurance/java/${name}.java`, import.meta.url)),
  );
  const releases: (() => Promise<void>)[] = [];
  const args = [main, options.address, APP.user, APP.secret, options.name];
  const java = new JavaProcess(
    { after: (release) => void releases.unshift(release) },
    await javaLibraries([artifact], sources),
    { main: 'Traffic', args: [...args, `${options.sendsPerSecond}`], vm: [...SMALL_VM, CORES] },
  );
  const lines = createInterface({ input: java.child.stdout }).on('line', options.onLine);
  const said = (word: string) =>
    new Promise<void>((resolve, reject) => {
      lines.on('line', (line) => line.endsWith(`\t${word}`) && resolve());
      java.exited.then(() => reject(java.failure()), reject);
    });
  const kill = async () => {
    for (const release of releases.splice(0)) await release();
  };
  const step = (what: string, work: Promise<unknown>) =>
    inTime(`${options.name} to ${what}`, work, STEP_TIMEOUT_MS).then(
      () => {},
      async (error: unknown) => {
        await kill();
        throw error;
      },
    );
  await step('start', said('started'));
  return {
    kill,
    stopSending: () => {
      java.child.stdin.write('\n');
      return step('stop sending', said('silent'));
    },
    close: async () => {
      java.child.stdin.end();
      await step('close', java.exited);
      await kill();
    },
  };
}
