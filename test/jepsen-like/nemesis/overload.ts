/** Producers of both protocols offer a multiple of what the group stores. They have a thread and a topic of their own. */
import { once } from 'node:events';
import { parentPort, Worker, workerData } from 'node:worker_threads';
import { SECOND_MS } from '../../../src/base/durations.ts';
import { Flood, type FloodPlan, PROTOCOLS } from '../../flood/flood.ts';
import type { FaultContext } from './fault.ts';

/** No checker follows its messages, but they count for the digests of the logs. */
export const FLOOD_TOPIC = 'flood';
export const COLLAPSED = 'COLLAPSED';
const SHAPE = { topic: FLOOD_TOPIC, bodySizeBytes: 16, batchCount: 16, producerCount: 8 };
const OPEN_PER_PRODUCER = 16;
const PER_SECOND_MIN = 50;
const PEAK_MS = 2_000;
/** A collapse leaves nearly nothing. The bound is far below the peak, because other work shares the machine. */
const GOODPUT_SHARE_MIN = 0.25;

interface Order {
  readonly addresses: Readonly<Record<FloodPlan['protocol'], readonly string[]>>;
  readonly multiple: number;
  readonly lastsMs: number;
}

export async function overload({ cluster, step }: FaultContext<'overload'>): Promise<string> {
  const places = cluster.nodes.map(({ nodeId }) => cluster.network.forClients(nodeId));
  const addresses = {
    grpc: places.map(({ grpc }) => grpc),
    classic: places.map(({ remoting }) => remoting),
  };
  const order: Order = { addresses, multiple: step.multiple, lastsMs: step.lastsMs };
  const [note] = await once(
    new Worker(new URL(import.meta.url), { workerData: { flood: order } }),
    'message',
  );
  return String(note);
}

async function flood({ addresses, lastsMs, multiple }: Order): Promise<string> {
  const floods = PROTOCOLS.map(
    (protocol) => new Flood({ ...SHAPE, protocol, addresses: addresses[protocol] }),
  );
  const each = floods.map(async (own) => {
    // The first round creates the topic.
    await own.hold(OPEN_PER_PRODUCER, PEAK_MS);
    const peak = ((await own.hold(OPEN_PER_PRODUCER, PEAK_MS)).stored * SECOND_MS) / PEAK_MS;
    let rate = multiple * Math.max(peak, PER_SECOND_MIN);
    // Cold brokers get several times faster, so the rate follows what they store.
    for (let ms = 0; ms < lastsMs / 2; ms += SECOND_MS) {
      const tally = await own.offer(rate, SECOND_MS);
      rate = Math.max(rate, multiple * tally.stored);
    }
    const { refused, stored } = await own.offer(rate, lastsMs / 2);
    own.close();
    return { peak, refused, goodput: (stored * SECOND_MS) / (lastsMs / 2) };
  });
  const results = await Promise.all(each);
  const sumOf = (name: keyof (typeof results)[number]) =>
    Math.round(results.reduce((sum, result) => sum + result[name], 0));
  const note = `the second half stored ${sumOf('goodput')} sends a second of a peak of ${sumOf('peak')}, and refused ${sumOf('refused')}`;
  return sumOf('goodput') <= GOODPUT_SHARE_MIN * sumOf('peak') ? `${COLLAPSED}: ${note}` : note;
}

// Only `overload` above starts a thread with such data.
const ordered: Order | undefined = workerData?.flood;
if (ordered !== undefined) parentPort?.postMessage(await flood(ordered));
