/** Drives java/Load.java: one official client that stays warm between measurements. */
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import type { Credentials } from '../../src/protocol/security/signature.ts';
import { javaLibraries } from '../../test/interop/helpers/foreign-programs.ts';
import { JavaProcess } from '../../test/interop/helpers/java-process.ts';
import type { Owner } from '../../test/interop/helpers/owner.ts';
import type { ConsumingWay, Sender, SendResult } from './peer.ts';

export const ROCKETMQ_VERSION = '5.5.0';
export const KAFKA_VERSION = '4.4.0';

const CLIENTS = {
  KafkaClient: `org.apache.kafka:kafka-clients:${KAFKA_VERSION}`,
  RemotingClient: `org.apache.rocketmq:rocketmq-client:${ROCKETMQ_VERSION}`,
  GrpcClient: 'org.apache.rocketmq:rocketmq-client-java:5.2.2',
} as const;

export interface JavaLoad extends Sender {
  /** @returns messages per second */
  consume(way: ConsumingWay, count: number): Promise<number>;
}

interface JavaTarget {
  readonly address: string;
  readonly bodySizeBytes: number;
  /** With them, the producer signs its sends and uses TLS. */
  readonly credentials?: Credentials;
}

/** Resolves when the client has sent its first message. */
export async function startJavaLoad(
  owner: Owner,
  client: keyof typeof CLIENTS,
  { address, bodySizeBytes, credentials }: JavaTarget,
): Promise<JavaLoad> {
  const sources = ['Load', 'Pollers', client].map((name) =>
    fileURLToPath(new URL(`../../../bench/peers/java/${name}.java`, import.meta.url)),
  );
  const libraries = await javaLibraries([CLIENTS[client]], sources);
  const load = new JavaProcess(owner, libraries, {
    main: 'Load',
    args: [
      client,
      address,
      `${bodySizeBytes}`,
      ...(credentials ? [credentials.user, credentials.secret] : []),
    ],
  });
  const lines = createInterface({ input: load.child.stdout })[Symbol.asyncIterator]();
  const answer = async <Result>(): Promise<Result> => {
    for (;;) {
      const line = await lines.next();
      if (line.done === true) throw load.failure();
      // Logging libraries write here too.
      if (line.value.startsWith('{')) return JSON.parse(line.value);
    }
  };
  const ask = <Result>(...words: readonly (string | number)[]): Promise<Result> => {
    load.child.stdin.write(`${words.join(' ')}\n`);
    return answer();
  };
  await answer();
  return {
    send: (inFlight, seconds) => ask('send', inFlight, seconds),
    consume: async (way, count) => (await ask<SendResult>('consume', way, count)).messagesPerSecond,
  };
}
