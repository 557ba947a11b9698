/** One unmodified official producer in a worker thread; see equal-ids.long.test.ts. */
import { parentPort, workerData } from 'node:worker_threads';
import { closeClients, startProducer } from './official-client.ts';
import { owning } from './owner.ts';

export interface ProducerThreadPlan {
  readonly endpoints: string;
  readonly topic: string;
  readonly bodies: readonly string[];
  /** What the clock says when the client is made. */
  readonly createdAtMs: number | null;
}

/** First `ready`, then, after a word from the test, the ids that the client gave. */
export type ProducerThreadNews = 'ready' | readonly string[];

const { endpoints, topic, bodies, createdAtMs } = workerData as ProducerThreadPlan;
const tell = (news: ProducerThreadNews) => parentPort!.postMessage(news);

await owning(async (owner) => {
  const { now } = Date;
  if (createdAtMs !== null) Date.now = () => createdAtMs;
  const starting = startProducer(owner, endpoints, topic);
  Date.now = now;
  const producer = await starting;
  const go = new Promise((resolve) => parentPort!.once('message', resolve));
  tell('ready');
  await go;
  const ids: string[] = [];
  for (const body of bodies) {
    const { messageId } = await producer.send({ topic, tag: 'equal', body: Buffer.from(body) });
    ids.push(messageId);
  }
  await closeClients(owner);
  tell(ids);
});
parentPort!.close();
