/** Commands as the releases before 0.3.0 wrote them. Every feature level takes them. */
import { QueueOffset } from '../../src/base/units.ts';
import { DEFAULT_MAX_ATTEMPTS } from '../../src/broker/common/limits/metadata.ts';
import { encodeReceiptHandle } from '../../src/broker/common/receipt-handle.ts';
import { type Fixture, GROUP, TOPIC } from './broker-fixture.ts';

type Scene = Pick<Fixture, 'clock' | 'replica'>;

const LANE = { group: GROUP, topic: TOPIC };

/** A consumer group that a client has created. */
export function putOldGroup({ clock, replica }: Scene, group = GROUP): Promise<void> {
  const settings = { maxAttempts: DEFAULT_MAX_ATTEMPTS, fifo: false, atMs: clock.wallMs() };
  return replica.commit({ kind: 'groupPut', group, ...settings });
}

/** Delivers the first messages of queue 0 to a new consumer group. */
export async function deliverOld(scene: Scene, count: number, invisibleMs = 60_000) {
  const { clock, replica } = scene;
  await putOldGroup(scene);
  const deliveries = Array.from({ length: count }, (_, at) => {
    return { queueId: 0, queueOffset: QueueOffset(at), attempt: 1, deliveryId: `1.${at + 1}` };
  });
  const queue = { queueId: 0, nextOffset: QueueOffset(count), passedCount: 0, waiting: [] };
  await replica.commit({
    kind: 'deliver',
    ...LANE,
    clientId: 'c1',
    attemptId: '',
    relay: '',
    autoRenew: false,
    atMs: clock.wallMs(),
    invisibleUntilMs: clock.wallMs() + invisibleMs,
    queues: [{ ...queue, deliveries }],
  });
  return deliveries.map((delivery) => ({
    handle: encodeReceiptHandle({ ...LANE, ...delivery }),
    acknowledge: () => replica.commit({ kind: 'acknowledge', ...LANE, deliveries: [delivery] }),
  }));
}

/** A member of a new consumer group has pulled queue 0, and saved this offset. */
export async function pullOld(scene: Scene, offset: number): Promise<void> {
  await putOldGroup(scene);
  await scene.replica.commit(
    { kind: 'pullSwitch', ...LANE, queueIds: [0], isPulled: true, atMs: scene.clock.wallMs() },
    { kind: 'offsetSave', ...LANE, queueId: 0, queueOffset: QueueOffset(offset) },
  );
}
