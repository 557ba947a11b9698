/**
 * Replays a topic for cold-replay.ts, on a thread of its own so that it does not delay the sender's measurements. Like the
 * Java client it has one pull of 32 messages open for each queue. Answers each plan with the bytes that it has read.
 */
import { execFileSync } from 'node:child_process';
import { readlinkSync } from 'node:fs';
import { basename } from 'node:path';
import { parentPort } from 'node:worker_threads';
import { REQUEST_CODE, RESPONSE_CODE } from '../src/protocol/remoting/codes.ts';
import { PULL_FLAG } from '../src/protocol/remoting/requests.ts';
import { ClassicClient, numberIn } from '../test/broker/classic-client.ts';

export interface ReplayPlan {
  /** By broker id. */
  readonly addresses: readonly string[];
  readonly topic: string;
  readonly seconds: number;
  /** The only core that this thread may use; null: any. */
  readonly core: number | null;
}

/** Those of classic-sender.ts. */
const QUEUE_IDS = [0, 1, 2, 3];
const PULL = { consumerGroup: 'replay', maxMsgNums: 32, sysFlag: PULL_FLAG.subscription };

// A rejection ends the benchmark.
parentPort?.on('message', async (plan: ReplayPlan) => parentPort?.postMessage(await replay(plan)));

async function replay({ addresses, topic, seconds, core }: ReplayPlan): Promise<number> {
  const threadId = basename(readlinkSync('/proc/thread-self'));
  if (core !== null) execFileSync('taskset', ['-pc', `${core}`, threadId]);
  const clients = await Promise.all(
    addresses.map((address) => ClassicClient.connect(Number(address.split(':')[1]))),
  );
  const endMs = performance.now() + seconds * 1_000;
  let sizeBytes = 0;
  const replayQueue = async (queueId: number): Promise<void> => {
    for (let [queueOffset, brokerId] = [0, 0]; performance.now() < endMs; ) {
      const fields = { ...PULL, subscription: '*', topic, queueId, queueOffset };
      const answer = await clients[brokerId]!.ask(REQUEST_CODE.pullMessage, fields);
      if (answer.code !== RESPONSE_CODE.success)
        throw new Error(`A pull got code ${answer.code}; if the backlog is used up, raise --mib`);
      sizeBytes += answer.body.length;
      queueOffset = numberIn(answer, 'nextBeginOffset');
      brokerId = numberIn(answer, 'suggestWhichBrokerId');
    }
  };
  await Promise.all(QUEUE_IDS.map(replayQueue));
  for (const client of clients) client.close();
  return sizeBytes;
}
