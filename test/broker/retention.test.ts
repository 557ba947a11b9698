import assert from 'node:assert/strict';
import { test } from 'node:test';
import { advance, LogIndex, PhysicalOffset, QueueOffset } from '../../src/base/units.ts';
import { RETENTION } from '../../src/broker/common/limits/retention.ts';
import { type Broker, createBroker } from '../../src/broker/group/broker.ts';
import type { RetentionBounds } from '../../src/broker/group/messaging/retention/retention.ts';
import {
  decideLogStart,
  type LogExtent,
  type RetentionLimits,
  type SegmentStart,
} from '../../src/broker/group/messaging/retention/retention-decision.ts';
import type { ArchiveReportRequest } from '../../src/protocol/requests/archive.ts';
import { ENTRY_HEADER_SIZE_BYTES } from '../../src/raft/entry.ts';
import { type Command, encodeCommandRecord } from '../../src/store/state/features/commands.ts';
import { ManualClock } from '../memory/manual-clock.ts';
import { firstPlaceOf } from '../store/first-place.ts';
import { GROUP, outgoing, receiveRequest, TOPIC } from './broker-fixture.ts';
import { loneFront } from './lone-front.ts';
import { MemoryReplica } from './memory-replica.ts';
import { ownSettingsOf } from './own-settings.ts';

const HOUR_MS = 60 * 60 * 1_000;
const NEVER: RetentionLimits = { ageMsMax: null, sizeBytesMax: null };

/** Each entry counts as a segment: the decision knows nothing of their size. Its topics let unconsumed messages expire. */
class Stage {
  readonly replica: MemoryReplica;
  readonly clock = new ManualClock();
  readonly broker: Broker;
  readonly segments: SegmentStart[] = [];
  endOffset = PhysicalOffset(0);
  /** What the replica lets go; null: everything. */
  removableBefore: LogIndex | null = null;

  static async open(limits: RetentionLimits): Promise<Stage> {
    const stage = new Stage(await MemoryReplica.open(), limits);
    await stage.replica.raiseLevel();
    return stage;
  }

  private constructor(replica: MemoryReplica, retention: RetentionLimits) {
    this.replica = replica;
    const retentionBounds: RetentionBounds = () => this.extent;
    this.broker = createBroker({
      askFront: loneFront(this.clock).answer,
      replica,
      clock: this.clock,
      storeHost: '10.0.0.9:10911',
      ownSettings: ownSettingsOf({ retention, keepsUnconsumed: false }),
      retentionBounds,
    });
    replica.onApplied(({ index, payloadOffset, payload }) => {
      const physicalOffset = advance(payloadOffset, -ENTRY_HEADER_SIZE_BYTES);
      this.segments.push({ firstIndex: index, physicalOffset });
      this.endOffset = advance(payloadOffset, payload.length);
    });
    replica.lead();
  }

  get extent(): LogExtent {
    const { segments, endOffset } = this;
    const removableBefore = this.removableBefore ?? this.replica.state.appliedIndex;
    return { segments, endOffset, removableBefore };
  }

  async send(count = 1): Promise<void> {
    for (let i = 0; i < count; i++) {
      await this.serve({ kind: 'send', messages: [outgoing()] });
    }
  }

  /** @returns its recall handle */
  async sendLater(messageId: string, delayMs: number): Promise<string> {
    const message = outgoing({ messageId, deliverAtMs: this.clock.wallMs() + delayMs });
    const response = await this.serve({ kind: 'send', messages: [message] });
    assert.ok(response.kind === 'sent');
    return response.receipts[0]?.recallHandle ?? '';
  }

  async recall(handle: string): Promise<void> {
    await this.serve({ kind: 'recall', topic: TOPIC, handle });
  }

  async receive(batchSize: number): Promise<readonly string[]> {
    const request = receiveRequest({ batchSize, waitMs: 0 });
    const response = await this.serve(request);
    assert.ok(response.kind === 'received');
    return response.messages.map(({ handle }) => handle);
  }

  async ack(handles: readonly string[]): Promise<readonly string[]> {
    const response = await this.serve({ kind: 'ack', group: GROUP, topic: TOPIC, handles });
    assert.ok(response.kind === 'acked');
    return response.outcomes;
  }

  report(end: ArchiveReportRequest['end'], knownManifest = '', url = '/a') {
    return this.serve({ kind: 'archiveReport', url, archiver: 'x', end, knownManifest });
  }

  async propose(command: Command): Promise<void> {
    const records = encodeCommandRecord(command);
    const outcome = await this.replica.propose({ records, messageRecordAt: [] });
    assert.equal(outcome.kind, 'applied');
  }

  /** Moves the clock by the age, then to the next check. */
  async pass(ageMs: number): Promise<void> {
    this.clock.advance(ageMs);
    await this.clock.advanceSettling(RETENTION.checkPeriodMs);
  }

  decide(limits: Partial<RetentionLimits>, extent: Partial<LogExtent> = {}) {
    return decideLogStart({
      state: this.replica.state,
      extent: { ...this.extent, ...extent },
      limits: { ...NEVER, ...limits },
      nowMs: this.clock.wallMs(),
      unpulledOffsets: () => [],
      step: async () => {},
      findRemainder: async () => null,
    });
  }

  oldestHeldOffset(): number {
    const { state } = this.replica;
    const queueCount = state.topic(TOPIC)?.queueCount ?? 0;
    const offsets = Array.from({ length: queueCount }, (_, queueId) => {
      const { consumerOffset } = state.progress(GROUP, TOPIC, queueId);
      return state.queueUnit(TOPIC, queueId, consumerOffset)?.physicalOffset ?? Infinity;
    });
    return Math.min(...offsets);
  }

  get queuedCount(): number {
    const { state } = this.replica;
    const queueCount = state.topic(TOPIC)?.queueCount ?? 0;
    return Array.from({ length: queueCount }, (_, queueId) => {
      const { min, next } = state.queueRange(TOPIC, queueId);
      return next - min;
    }).reduce((sum, count) => sum + count, 0);
  }

  serve(request: Parameters<Broker['serve']>[0]) {
    const signal = new AbortController().signal;
    return this.broker.serve(request, { remainingMs: 60_000, signal, isRetry: false });
  }
}

test('messages go when they are older than the limit, and are counted', async () => {
  const stage = await Stage.open({ ageMsMax: HOUR_MS, sizeBytesMax: null });
  await stage.send(5);
  const handles = await stage.receive(2);
  assert.equal(handles.length, 2);
  stage.clock.advance(HOUR_MS / 2);
  await stage.send(3);
  await stage.pass(0);
  assert.equal(stage.queuedCount, 8, 'nothing is old');
  await stage.pass(HOUR_MS / 2);
  assert.equal(stage.queuedCount, 4, 'the old ones but the one before the first young one');
  assert.deepEqual(stage.broker.counters.expired, 4);
  assert.deepEqual(stage.broker.counters.expiredInFlight, 2);
  assert.deepEqual(await stage.ack(handles), ['ok', 'ok'], 'whoever held them learns nothing new');
  assert.equal((await stage.receive(32)).length, 4, 'a group goes on with what is there');
  stage.broker.close();
});

test('nothing goes as long as the replica needs it, or when nothing is said about limits', async () => {
  const stage = await Stage.open(NEVER);
  await stage.send(5);
  stage.clock.advance(1_000 * HOUR_MS);
  assert.equal(await stage.decide({}), null);
  assert.equal(await stage.decide({ ageMsMax: HOUR_MS }, { removableBefore: LogIndex(0) }), null);
  const fourth = stage.segments[3]!;
  const limited = await stage.decide({ ageMsMax: HOUR_MS }, { removableBefore: fourth.firstIndex });
  assert.deepEqual(limited, { start: fourth, reason: 'age', owing: [] });
  assert.equal(await stage.decide({ ageMsMax: HOUR_MS }, { segments: [] }), null);
  stage.broker.close();
});

test('a log without a message does not grow old', async () => {
  const stage = await Stage.open(NEVER);
  for (let i = 0; i < 3; i++) {
    await stage.propose({ kind: 'groupPut', group: 'g', maxAttempts: i, fifo: false, atMs: 1 });
  }
  stage.clock.advance(1_000 * HOUR_MS);
  assert.equal(await stage.decide({ ageMsMax: HOUR_MS }), null);
  stage.broker.close();
});

test('by size nothing goes that an export to RocketMQ has yet to copy', async () => {
  const stage = await Stage.open(NEVER);
  await stage.send(8);
  const oldest = stage.oldestHeldOffset();
  await stage.ack(await stage.receive(32));
  const { state } = stage.replica;
  const startAfter = async (next: number, isEnd = false) => {
    const rows = Array.from({ length: state.topic(TOPIC)?.queueCount ?? 0 }, (_, queueId) => {
      return { topicNumber: state.topicNumber(TOPIC), queueId, group: '', next, note: '' };
    });
    const command = { kind: 'exportAdvance', run: 1, exportId: 'e', rows, isEnd, atMs: 1 } as const;
    await stage.replica.propose({ records: encodeCommandRecord(command), messageRecordAt: [] });
    return (await stage.decide({ sizeBytesMax: 1 }))?.start.physicalOffset ?? 0;
  };
  assert.ok((await startAfter(0)) <= oldest);
  assert.equal(await startAfter(8), stage.segments.at(-1)?.physicalOffset);
  assert.equal(await startAfter(0, true), stage.segments.at(-1)?.physicalOffset);
  stage.broker.close();
});

test('by size only what every group has consumed goes, and at least the limit stays', async () => {
  const stage = await Stage.open(NEVER);
  await stage.send(10);
  const sizeBytesMax = stage.endOffset - stage.segments.at(-3)!.physicalOffset;
  const unread = (await stage.decide({ sizeBytesMax }))?.start.physicalOffset ?? 0;
  assert.ok(unread <= stage.oldestHeldOffset(), 'no group has begun');
  const held = await stage.receive(4);
  const rest = await stage.receive(32);
  assert.equal(held.length + rest.length, 10);
  await stage.ack(rest);
  const { consumerOffset } = stage.replica.state.progress(GROUP, TOPIC, 0);
  assert.ok(
    consumerOffset < stage.replica.state.queueRange(TOPIC, 0).next,
    'one of queue 0 is held',
  );
  const oldestHeld = stage.segments.findIndex(
    ({ physicalOffset }) => physicalOffset > stage.oldestHeldOffset(),
  );
  assert.deepEqual((await stage.decide({ sizeBytesMax }))?.start, stage.segments[oldestHeld - 1]);
  await stage.ack(held);
  const size = stage.endOffset - stage.segments.at(-2)!.physicalOffset;
  assert.deepEqual((await stage.decide({ sizeBytesMax: size }))?.start, stage.segments.at(-2));
  assert.equal(await stage.decide({ sizeBytesMax: stage.endOffset }), null, 'it is not that large');
  stage.broker.close();
});

test('by size no original goes whose replay is on its way into the log', async () => {
  const stage = await Stage.open({ ageMsMax: null, sizeBytesMax: 1 });
  const { replica } = stage;
  await stage.send();
  const [handle = ''] = await stage.receive(1);
  await stage.serve({ kind: 'deadLetter', group: GROUP, topic: TOPIC, handle, messageId: '' });
  replica.commitMode = 'held';
  const order = { group: GROUP, offsets: [QueueOffset(0)], runId: 'r', copyTo: null };
  const replay = stage.serve({ kind: 'deadLetterReplay', ...order, isRepeated: false });
  await stage.pass(0);
  replica.commitMode = 'auto';
  replica.commitOpen();
  assert.deepEqual(await replay, { kind: 'deadLettersReplayed', outcomes: ['replayed'] });
  await stage.pass(0);
  const again = await stage.receive(1);
  assert.deepEqual(await stage.ack(again), ['ok']);
  await stage.pass(0);
  assert.equal(stage.queuedCount, 0);
  stage.broker.close();
});

test('by age unconsumed messages go as well, where an operator has said so', async () => {
  const stage = await Stage.open(NEVER);
  await stage.send(4);
  await stage.receive(2);
  stage.clock.advance(2 * HOUR_MS);
  const decision = await stage.decide({ ageMsMax: HOUR_MS, sizeBytesMax: 1 });
  assert.equal(decision?.reason, 'age');
  assert.deepEqual(decision?.start, stage.segments.at(-1));
  stage.broker.close();
});

test('the minimum of one topic keeps the log for it', async () => {
  const stage = await Stage.open(NEVER);
  await stage.send(4);
  await stage.propose({ kind: 'topicRetentionPut', topic: TOPIC, minRetentionMs: 5 * HOUR_MS });
  assert.equal(stage.replica.state.topic(TOPIC)?.minRetentionMs, 5 * HOUR_MS);
  stage.clock.advance(2 * HOUR_MS);
  await stage.send(1);
  const early = await stage.decide({ ageMsMax: HOUR_MS });
  const firstMessage = stage.replica.state.queueUnit(TOPIC, 0, QueueOffset(0))!.physicalOffset;
  assert.ok((early?.start.physicalOffset ?? 0) < firstMessage, 'all its messages stay');
  stage.clock.advance(4 * HOUR_MS);
  const late = await stage.decide({ ageMsMax: HOUR_MS });
  assert.deepEqual(
    late?.start,
    stage.segments.at(-1),
    'all but the message that is four hours old',
  );
  stage.broker.close();
});

test('a wall clock that is set ahead deletes nothing', async () => {
  const stage = await Stage.open({ ageMsMax: HOUR_MS, sizeBytesMax: null });
  await stage.send(3);
  const { wallMs } = stage.clock;
  stage.clock.wallMs = () => wallMs.call(stage.clock) + 100 * HOUR_MS;
  await stage.pass(0);
  assert.equal(stage.queuedCount, 3);
  stage.broker.close();
});

test('only a leader decides', async () => {
  const stage = await Stage.open({ ageMsMax: HOUR_MS, sizeBytesMax: null });
  await stage.send(3);
  stage.replica.loseLeadership(null);
  await stage.pass(2 * HOUR_MS);
  assert.equal(stage.queuedCount, 3);
  stage.replica.lead();
  await stage.pass(0);
  assert.ok(stage.queuedCount < 3);
  stage.broker.close();
});

test('a message that waits longer than messages are kept is carried forward, and its handle holds', async () => {
  const stage = await Stage.open({ ageMsMax: HOUR_MS, sizeBytesMax: null });
  await stage.sendLater('kept', 10 * HOUR_MS);
  const handle = await stage.sendLater('recalled', 10 * HOUR_MS);
  const placed = stage.endOffset;
  for (let i = 0; i < 4; i++) {
    await stage.send();
    await stage.pass(HOUR_MS);
    await stage.pass(0);
  }
  const { state } = stage.replica;
  assert.ok(state.logStart.offset > placed, 'the log begins behind their first place');
  assert.ok((state.holds.firstOffset() ?? 0) >= state.logStart.offset, 'and not behind them');
  await stage.recall(handle);
  const count = stage.segments.length;
  for (let i = 0; i < 20; i++) await stage.pass(0);
  assert.equal(stage.segments.length, count, 'nothing is carried before it is old again');
  await stage.clock.advanceSettling(6 * HOUR_MS);
  assert.equal(stage.queuedCount, 1);
  assert.equal(firstPlaceOf(state, TOPIC, 'kept')?.queueOffset, 0);
  stage.broker.close();
});

for (const [reason, limits] of [
  ['age', { ...NEVER, ageMsMax: HOUR_MS }],
  ['size', { ...NEVER, sizeBytesMax: 1 }],
] as const) {
  test(`a paused group deletes nothing by ${reason}, also under the next leader, until it is resumed`, async () => {
    const stage = await Stage.open(limits);
    await stage.replica.setPaused('deletion', true);
    await stage.send(5);
    await stage.ack(await stage.receive(32));
    await stage.pass(2 * HOUR_MS);
    stage.replica.loseLeadership(null);
    stage.replica.lead();
    await stage.pass(2 * HOUR_MS);
    assert.equal(stage.queuedCount, 5);
    await stage.replica.setPaused('deletion', false);
    await stage.pass(0);
    assert.ok(stage.queuedCount < 5);
  });
}

test('retention never passes what the archive of the cluster lacks', async () => {
  const stage = await Stage.open({ ...NEVER, ageMsMax: HOUR_MS });
  const { replica } = stage;
  const setArchive = (value: string) =>
    stage.propose({ kind: 'settingPut', key: 'archive', value, topic: '' });
  await setArchive('/a');
  await stage.send(3);
  const index = replica.state.appliedIndex;
  const headerCrc = (await replica.log.readHeaderCrc(index)) ?? 0;
  const end = {
    index,
    headerCrc,
    endOffset: stage.endOffset,
    manifest: 'm',
    clusterId: replica.clusterId,
  };
  await stage.send(3);
  // Another archive, another history, a restored group, and an archive that lacks what was recorded.
  await stage.report(end, '', '/b');
  await stage.report({ ...end, headerCrc: headerCrc ^ 1 });
  await stage.report({ ...end, clusterId: 'other' });
  await stage.report(end, 'other');
  await stage.pass(2 * HOUR_MS);
  assert.equal(stage.queuedCount, 6);
  assert.ok((stage.broker.archive.lag()?.lagMs ?? 0) > 2 * HOUR_MS);
  await stage.report(end);
  await stage.pass(0);
  assert.equal(stage.queuedCount, 3);
  await setArchive('off');
  await stage.pass(0);
  assert.ok(stage.queuedCount < 3 && stage.broker.archive.lag() === null);
});
