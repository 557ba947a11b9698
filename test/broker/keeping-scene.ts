/** A broker whose log has a segment for each entry, with a disk that can be filled. */
import type { TestContext } from 'node:test';
import { advance, PhysicalOffset } from '../../src/base/units.ts';
import type {
  ReceiveRequest,
  RoomLevel,
  TopicChangeRequest,
} from '../../src/broker/common/broker-api.ts';
import { RETENTION } from '../../src/broker/common/limits/retention.ts';
import type { SegmentStart } from '../../src/broker/group/messaging/retention/retention-decision.ts';
import { ENTRY_HEADER_SIZE_BYTES } from '../../src/raft/entry.ts';
import { GROUP, openBroker, TOPIC } from './broker-fixture.ts';

export const HOUR_MS = 3_600_000;
export const AGE_MS = 72 * HOUR_MS;

export async function openScene(t: TestContext, options: Parameters<typeof openBroker>[0] = {}) {
  const segments: SegmentStart[] = [];
  const disk: { level: RoomLevel } = { level: 'ok' };
  let endOffset = PhysicalOffset(0);
  const fixture = await openBroker({
    retention: { ageMsMax: AGE_MS, sizeBytesMax: null },
    retentionBounds: () => ({ segments, endOffset, removableBefore: state.appliedIndex }),
    diskRoom: () => ({ ...disk, totalBytes: 1000, freeBytes: 40, reserveBytes: 50 }),
    ...options,
  });
  t.after(() => fixture.broker.close());
  const { clock, replica, serve } = fixture;
  const state: typeof replica.state = replica.state;
  replica.onApplied(({ index, payloadOffset, payload }) => {
    const physicalOffset = advance(payloadOffset, -ENTRY_HEADER_SIZE_BYTES);
    segments.push({ firstIndex: index, physicalOffset });
    endOffset = advance(payloadOffset, payload.length);
  });
  return {
    ...fixture,
    disk,
    set: async (settings: Partial<TopicChangeRequest>) => {
      const change = { topic: TOPIC, mayCreate: true, messageTypes: [], ...settings };
      return (await serve({ kind: 'topicChange', ...change }, 'topicChanged')).topic;
    },
    sendEach: async (...messageIds: readonly string[]) => {
      for (const messageId of messageIds) await fixture.send({ messageId });
    },
    /** These are too large to be carried forward, so they hold the log. */
    sendLarge: async (...messageIds: readonly string[]) => {
      for (const messageId of messageIds)
        await fixture.send({ messageId, body: new Uint8Array(64 * 1_024) });
    },
    /** @returns the ids in the order of delivery */
    consumeAll: async (request: Partial<ReceiveRequest> = {}) => {
      const { group = GROUP, topic = TOPIC } = request;
      const consumed: string[] = [];
      for (let got = await fixture.receive(request); got.length > 0;) {
        consumed.push(...got.map(({ messageId }) => messageId));
        const handles = got.map(({ handle }) => handle);
        await serve({ kind: 'ack', group, topic, handles }, 'acked');
        got = await fixture.receive(request);
      }
      return consumed;
    },
    /** Makes a dead letter of the next message. */
    bury: async () => {
      const [{ handle, messageId } = { handle: '', messageId: '' }] = await fixture.receive({
        batchSize: 1,
      });
      const request = { group: GROUP, topic: TOPIC, handle, messageId };
      await serve({ kind: 'deadLetter', ...request }, 'deadLettered');
    },
    subscribeLite: (...liteTopics: readonly string[]) => {
      const names = { topic: TOPIC, group: GROUP, clientId: 'c1', liteTopics };
      return serve({ kind: 'liteSync', ...names, action: 'add', from: null }, 'liteSynced');
    },
    reset: (kind: 'earliest' | 'latest', group = GROUP) => {
      const request = { group, topic: TOPIC, queueId: null, to: { kind }, dryRun: false };
      return serve({ kind: 'resetOffset', ...request }, 'offsetReset');
    },
    /** Moves the clock, then lets retention look twice. */
    pass: async (ms: number) => {
      clock.advance(ms);
      await clock.advanceSettling(2 * RETENTION.checkPeriodMs);
    },
    keptCount: (topic = TOPIC) => {
      const { min, next } = state.queueRange(topic, 0);
      return next - min;
    },
  };
}
