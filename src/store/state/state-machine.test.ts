import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { extent } from '../../../test/extent.ts';
import { MemoryKvStore } from '../../../test/memory/memory-kv-store.ts';
import { recordBytes, TestLog, type TestMessage } from '../../../test/store/command-log.ts';
import { HeldKvStore } from '../../../test/store/held-kv-store.ts';
import { Model } from '../../../test/store/model.ts';
import { orderKeyAt, waitingIn } from '../../../test/store/model-topic.ts';
import { observedOf, observedOfModel, type Vocabulary } from '../../../test/store/observed.ts';
import { bytesOf, dumpOf, liveDumpOf, sourceOf } from '../../../test/store/rows.ts';
import { advance, LogIndex, PhysicalOffset, QueueOffset } from '../../base/units.ts';
import { ENTRY_HEADER_SIZE_BYTES } from '../../raft/entry.ts';
import type { DerivedState } from './derived-state.ts';
import type { Command } from './features/commands.ts';
import { WITHOUT_ORDER } from './features/consumers/commands.ts';
import type { KvStore } from './kv/kv-store.ts';
import { openDerivedState } from './open-derived-state.ts';
import { installSnapshot } from './snapshot/install-snapshot.ts';
import type { AdminCommand, AdminOperation } from './tables/admin/formats.ts';

const WORDS: Vocabulary = {
  topics: ['orders', 'zahlung-ü'],
  groups: ['g1', 'gruppe-ü'],
  ids: [
    'id0',
    'id1',
    'идент',
    `long-${'x'.repeat(300)}`,
    ...Array.from({ length: 60 }, (_, i) => `m${i}`),
  ],
  keys: ['k0', 'ключ', 'id1', 'y'.repeat(400)],
};
const QUEUE_COUNT_MAX = 3;
const WINDOW = { countMin: 5, countMax: 70, ageMsMax: 50 };

/** Small numbers; what they mean depends on the state in which they are used. */
const aChoice = fc.record({
  kind: fc.constantFrom(
    ...(['topicPut', 'topicPut', 'topicDelete', 'groupPut', 'offsetSave'] as const),
    ...([
      'advanceLogStart',
      'advanceLogStart',
      'topicRetentionPut',
      'quotaPut',
      'topicPurge',
      'topicPurge',
      'topicMaxRetentionPut',
      'topicTypesPut',
      'orderBegin',
      'priorityBegin',
      ...(['pullSwitch', 'queueLock', 'queueReset', 'popModePut'] as const),
      ...(['liteBegin', 'liteSubscribe', 'liteSubscribe', 'liteMove', 'liteForget'] as const),
    ] as const),
    ...([
      'groupPolicyPut',
      'groupDelete',
      'redeliver',
      'redeliver',
      'redeliver',
      'deadLetterCopied',
    ] as const),
    ...(['checkpoint', 'checkpointClaim'] as const),
    ...(['userPut', 'userSecretPut', 'userDelete'] as const),
    ...(['accessRulePut', 'accessRulePut', 'accessRuleTake'] as const),
    ...(['message', 'message', 'message', 'message', 'messages', 'messages'] as const),
    ...(['deliver', 'deliver', 'deliver', 'deliver', 'deliver', 'deliver'] as const),
    ...(['acknowledge', 'acknowledge', 'changeInvisible', 'changeInvisible', 'admin'] as const),
    ...([
      'hold',
      'hold',
      'hold',
      'holdMove',
      'holdMove',
      'holdPostpone',
      'holdPark',
      'holdEnd',
    ] as const),
  ),
  topic: fc.constantFrom(...WORDS.topics),
  group: fc.constantFrom(...WORDS.groups),
  queueId: fc.nat(QUEUE_COUNT_MAX - 1),
  pick: fc.nat(7),
  other: fc.nat(7),
  wrong: fc.nat(7),
});
type Choice = typeof aChoice extends fc.Arbitrary<infer T> ? T : never;

const aStep = fc.oneof(
  {
    weight: 10,
    arbitrary: fc.array(aChoice, { minLength: 1, maxLength: 3 }),
  },
  {
    weight: 4,
    arbitrary: fc.constantFrom(
      ...(['flush', 'finishCommit', 'crash', 'restart', 'snapshot', 'install'] as const),
    ),
  },
);

function liteNameOf(number: number): string {
  return `lite-${number % 3}`;
}

class Run {
  readonly #log = new TestLog();
  readonly #model = new Model(WINDOW);
  #rows = new MemoryKvStore();
  #store = new HeldKvStore(this.#rows);
  #timeMs = 1_000;
  #deliveryCount = 0;
  #hasPurged = false;
  #state: DerivedState | null = null;

  get #derived(): DerivedState {
    assert(this.#state !== null);
    return this.#state;
  }

  /** Also after a crash: whatever the old state had not committed is replayed. */
  async open(): Promise<void> {
    this.#store = new HeldKvStore(this.#rows);
    this.#state = await openOn(this.#store, this.#log.lastIndex);
    for (const entry of this.#log.entries.slice(this.#state.appliedIndex)) this.#state.apply(entry);
  }

  /** Something to work with from the start. */
  createTopics(): void {
    for (const topic of WORDS.topics) {
      const config = { topic, queueCount: 2, permission: 6, messageTypes: [1], atMs: 1 };
      const command: Command = { kind: 'topicPut', ...config };
      this.#model.command(command, { index: 1, offset: 0, end: 0 });
      this.#derived.apply(this.#log.append(command));
    }
  }

  async step(step: typeof aStep extends fc.Arbitrary<infer T> ? T : never): Promise<void> {
    if (step === 'flush') this.#derived.flush();
    else if (step === 'finishCommit') await this.#finishOneCommit();
    else if (step === 'crash') await this.open();
    else if (step === 'restart') {
      await this.commitAll();
      await this.open();
    } else if (step === 'snapshot') await this.#snapshot();
    else if (step === 'install') {
      // From here on a replica that never saw the first entries is compared with the model.
      const chunks = await this.#snapshot();
      this.#rows = new MemoryKvStore();
      const from = this.#derived.logStart.index;
      const kept = this.#log.entries.map((entry) => (entry.index < from ? undefined : entry));
      await installSnapshot(this.#rows, sourceOf(chunks, kept));
      await this.open();
    } else this.#entry(step);
  }

  /** The bytes that every replica has at this index. */
  async #snapshot(): Promise<readonly Uint8Array[]> {
    const index = this.#derived.appliedIndex;
    const taking = this.#derived.takeSnapshot();
    while (this.#derived.unflushedEntries > 0) await this.#finishOneCommit();
    const snapshot = await taking;
    assert.equal(snapshot.appliedIndex, index);
    assert.equal(snapshot.digest, this.#derived.digest());
    const chunks = await bytesOf(snapshot);
    const other = await replayed(this.#log);
    assert.deepEqual(await bytesOf(await other.state.takeSnapshot()), chunks);
    await other.state.close();
    assert.deepEqual(liveDumpOf(this.#rows), liveDumpOf(other.rows));
    return chunks;
  }

  async commitAll(): Promise<void> {
    while (this.#derived.unflushedEntries > 0) {
      this.#derived.flush();
      await this.#finishOneCommit();
    }
  }

  check(): void {
    assert.deepEqual(observedOf(this.#derived, WORDS), observedOfModel(this.#model, WORDS));
  }

  /** The same rows, byte for byte, as when the log is replayed from its start in one go. */
  async checkRebuild(): Promise<void> {
    await this.commitAll();
    const early = await replayed(this.#log);
    await early.state.close();
    assert.deepEqual(liveDumpOf(this.#rows), liveDumpOf(early.rows));
    assert.equal(this.#derived.digest(), early.state.digest());
    // Chunks of purged messages stay until the log loses those messages.
    if (this.#hasPurged) return;
    // Until what is dead is gone.
    for (let i = 0; i < 60; i++) {
      this.#derived.apply(this.#log.appendPayload('noop', new Uint8Array(0)));
    }
    await this.commitAll();
    const late = await replayed(this.#log);
    await late.state.close();
    assert.deepEqual(dumpOf(this.#rows), dumpOf(late.rows));
    const withoutTrim = dumpOf(late.rows).filter((row) => !row.startsWith('Y'));
    assert.deepEqual(liveDumpOf(late.rows), withoutTrim, 'all that is left is alive');
    assert.equal(this.#derived.digest(), late.state.digest());
  }

  async #finishOneCommit(): Promise<void> {
    if (!(await this.#store.finishCommit())) return;
    // The state learns of it in a microtask of its own.
    await new Promise((resolve) => setImmediate(resolve));
  }

  #entry(choices: readonly Choice[]): void {
    const records: (Command | TestMessage)[] = [];
    const wanted: unknown[] = [];
    let placedAt = this.#log.nextPayloadOffset;
    for (const record of choices.flatMap((choice) => this.#recordsOf(choice))) {
      // Messages are validated by the leader against what is before them, in the same entry too.
      const result = this.#modelResult(record, placedAt);
      if (result === null) continue;
      records.push(record);
      wanted.push(result);
      placedAt = advance(placedAt, recordBytes(record).length);
    }
    assert.deepEqual(this.#derived.apply(this.#log.append(...records)), wanted);
  }

  #modelResult(record: Command | TestMessage, placedAt: number): unknown {
    if ('kind' in record) {
      const index = advance(this.#log.lastIndex, 1);
      const end = placedAt + recordBytes(record).length;
      if (record.kind === 'hold' && !this.#model.topics.has(record.topic)) return null;
      return this.#model.command(record, { index, offset: placedAt, end });
    }
    const topic = this.#model.topics.get(record.topic);
    if (topic === undefined || record.queueId >= topic.queueCount) return null;
    if (record.isHeld === true) {
      this.#model.store(record, placedAt);
      const { topic: name, messageId, storeTimestampMs } = record;
      const place = { topic: name, messageId, physicalOffset: placedAt };
      return { kind: 'messageHeld', ...place, storeTimestampMs };
    }
    if (record.queueOffset !== topic.queue(record.queueId).length) return null;
    this.#model.store(record, placedAt);
    const { topic: name, queueId, queueOffset, storeTimestampMs } = record;
    const place = { topic: name, queueId, queueOffset, physicalOffset: placedAt };
    return {
      kind: 'messageStored',
      ...place,
      storeTimestampMs,
      sizeBytes: recordBytes(record).length,
    };
  }

  #recordsOf(choice: Choice): readonly (Command | TestMessage)[] {
    const { kind, topic, group, queueId, pick, other, wrong } = choice;
    if (kind === 'message') return this.#messages(choice, 1);
    // Enough to fill a chunk and to push others out of the window.
    if (kind === 'messages') return this.#messages(choice, 40);
    const atMs = this.#timeMs++;
    if (kind === 'topicPut') {
      const queueCount = 1 + (pick % QUEUE_COUNT_MAX);
      return [{ kind, topic, queueCount, permission: other, messageTypes: [1, pick], atMs }];
    }
    if (kind === 'topicDelete' || kind === 'orderBegin') return [{ kind, topic }];
    if (kind === 'priorityBegin') return [{ kind, topic, priority: 1 + (pick % 2) }];
    if (kind === 'pullSwitch') {
      return [{ kind, group, topic, queueIds: [queueId], isPulled: pick < 3, atMs }];
    }
    if (kind === 'userPut') {
      return [{ kind, user: group, isSuper: pick > 5, isEnabled: other > 2, atMs }];
    }
    if (kind === 'userSecretPut') return [{ kind, user: group, sealedSecret: `s${pick}` }];
    if (kind === 'userDelete') return [{ kind, user: group }];
    if (kind === 'accessRulePut' || kind === 'accessRuleTake') {
      const rule = { user: group, resource: 1 + (pick % 2), pattern: topic, actions: 1 + other };
      if (kind === 'accessRulePut') {
        return [{ kind, ...rule, isDenied: pick > 5, sources: other > 5 ? '10.0.0.0/8' : '' }];
      }
      return [{ kind, ...rule, pattern: pick > 6 ? '' : topic }];
    }
    if (kind === 'popModePut') return [{ kind, group, topic, isPop: pick < 4, atMs }];
    if (kind === 'queueReset') {
      const queues = [{ queueId, queueOffset: QueueOffset(pick % 2) }];
      return [{ kind, group, topic, queues, isDone: other > 3 }];
    }
    if (kind === 'queueLock') {
      const clientId = `c${other % 2}`;
      const untilMs = pick === 0 ? 0 : atMs + 3 * pick;
      return [{ kind, group, topic, queueIds: [queueId], clientId, atMs, untilMs }];
    }
    if (kind === 'liteBegin') return [{ kind, topic, liteTopic: liteNameOf(pick) }];
    if (kind === 'liteSubscribe') {
      const [added, removed] = [pick, other].map((number) => {
        return number > 5 ? [] : [{ liteTopic: liteNameOf(number) }];
      });
      const client = { topic, group, clientId: `c${pick % 2}`, isGone: wrong === 1 };
      const isExclusive = wrong > 4;
      return [{ kind, ...client, added: added!, removed: removed!, isExclusive }];
    }
    if (kind === 'liteMove') {
      const queueOffset = QueueOffset(pick * other);
      return [{ kind, topic, group, liteTopic: liteNameOf(pick), queueOffset }];
    }
    if (kind === 'liteForget') {
      return [
        { kind, topic, liteTopics: [pick, other].map((n) => ({ liteTopic: liteNameOf(n) })) },
      ];
    }
    if (kind === 'groupPut') return [{ kind, group, maxAttempts: pick, fifo: other > 3, atMs }];
    if (kind === 'offsetSave') {
      return [{ kind, group, topic, queueId, queueOffset: QueueOffset(pick * other) }];
    }
    if (kind === 'checkpoint') return [{ kind, atMs: this.#timeMs }];
    if (kind === 'checkpointClaim') {
      const index = LogIndex(Math.max(1, this.#log.lastIndex - 3 * pick));
      const digests = { stateDigest: 'ab'.repeat(8), rangeDigest: 'cd'.repeat(32) };
      return [{ kind, index, headerCrc: pick, firstIndex: LogIndex(1), ...digests }];
    }
    if (kind === 'groupDelete') return [{ kind, group, withOffsets: pick % 3 > 0 }];
    if (kind === 'groupPolicyPut') {
      const delays = { firstDelayMs: 100 * (pick % 3), lastDelayMs: 500 };
      const options = other % 2 === 1 && { delaysMs: [500, 200] };
      return [{ kind, group, ...delays, ...options, deadLetterTopic: other > 3 ? topic : '' }];
    }
    if (kind === 'redeliver' || kind === 'deadLetterCopied') return [this.#replay(choice, kind)];
    if (kind === 'topicTypesPut') {
      return [{ kind, topic, messageTypes: [other, pick, other].slice(pick % 4) }];
    }
    if (kind === 'topicRetentionPut') return [{ kind, topic, minRetentionMs: 1_000 * pick }];
    if (kind === 'topicMaxRetentionPut') return [{ kind, topic, maxRetentionMs: pick }];
    if (kind === 'quotaPut') {
      return [{ kind, scope: 'topic', name: topic, measure: 'send-bytes', limit: pick % 3 }];
    }
    if (kind === 'topicPurge') {
      const beforeOffset = PhysicalOffset(Math.floor((this.#log.nextPayloadOffset * pick) / 6));
      this.#hasPurged = true;
      const queues = other % 2 === 0 ? {} : { fromQueueId: pick % 2, toQueueId: 1 + (pick % 3) };
      return [{ kind, topic, beforeOffset, ...queues }];
    }
    if (kind === 'advanceLogStart') return [this.#logStartCommand(choice)];
    if (kind === 'admin') return [adminCommand(pick, other)];
    if (kind === 'deliver' || kind === 'acknowledge' || kind === 'changeInvisible') {
      return [this.#deliveryCommand(choice, kind)];
    }
    return this.#holdRecords(choice);
  }

  /** Most of these records name an existing hold. */
  #holdRecords({ kind, topic, pick, other, wrong }: Choice): readonly (Command | TestMessage)[] {
    const messageId = WORDS.ids[(pick + 7 * other) % WORDS.ids.length] ?? '';
    const storeTimestampMs = this.#timeMs++;
    const place = { topic, queueId: 0, queueOffset: 0 };
    const message: TestMessage = { ...place, messageId, storeTimestampMs, isHeld: true };
    const dueMs = 100 * pick + other;
    if (kind === 'hold') {
      const { length: sizeBytes } = recordBytes(message);
      return [{ kind, topic, holdKind: 1 + (wrong % 2), dueMs, sizeBytes }, message];
    }
    const holds = this.#model.topics.get(topic)?.holds.holds ?? [];
    const holdId = holds[other % holds.length]?.holdId ?? PhysicalOffset(pick);
    if (kind === 'holdMove') return [{ kind, topic, holdId }, message];
    if (kind === 'holdPostpone') return [{ kind, topic, holdId, dueMs }];
    if (kind === 'holdPark') return [{ kind, topic, holdId, atMs: dueMs }];
    const ended = wrong === 1 ? [{ holdId }, { holdId }] : [{ holdId }];
    const outcome = pick > 3 ? 'delivered' : 'recalled';
    return [{ kind: 'holdEnd', topic, holds: ended, outcome, knownUntilMs: wrong < 4 ? 0 : dueMs }];
  }

  #messages({ topic, queueId, pick, other }: Choice, count: number): readonly TestMessage[] {
    const known = this.#model.topics.get(topic);
    const from = known?.queue(queueId).length ?? 0;
    const liteOrderKey = known?.lite.orderKeys.get(liteNameOf(other));
    return Array.from({ length: count }, (_, i) => {
      this.#timeMs += other === 7 && i === 0 ? 30 : (pick % 3) - 1; // now and then time goes back
      return {
        topic,
        queueId,
        queueOffset: from + i,
        messageId: WORDS.ids[(pick + 7 * other + i) % WORDS.ids.length] ?? '',
        storeTimestampMs: this.#timeMs,
        ...(other < 5 ? { tag: `tag-ü${other}` } : {}),
        ...(pick > 3 && i % 3 < 2 ? { messageGroup: `group-${(pick + i) % 3}` } : {}),
        ...(pick < 3 && i % 3 < 2 && liteOrderKey !== undefined ? { liteOrderKey } : {}),
        ...(pick < 6 ? { keys: `${WORDS.keys[pick % 4]} ${WORDS.keys[other % 4]}` } : {}),
      };
    });
  }

  /** Somewhere in the log, more often than not forward; also behind its end. */
  #logStartCommand({ pick, other, wrong }: Choice): Command {
    const { entries } = this.#log;
    const share = (8 * pick + other) / 64;
    const first = entries[Math.floor(share * entries.length)];
    const beyond = { index: this.#log.lastIndex + 2, payloadOffset: this.#log.nextPayloadOffset };
    const { index, payloadOffset } = wrong === 1 || first === undefined ? beyond : first;
    return {
      kind: 'advanceLogStart',
      physicalOffset: PhysicalOffset(payloadOffset - ENTRY_HEADER_SIZE_BYTES),
      firstIndex: LogIndex(index),
      reason: 'age',
      storeTimestampMs: 0,
      atMs: this.#timeMs,
    };
  }

  #replay(
    { group, topic, queueId, pick, other, wrong }: Choice,
    kind: 'redeliver' | 'deadLetterCopied',
  ): Command {
    const letter = {
      deadLetterTopic: WORDS.topics[other % WORDS.topics.length] ?? '',
      letterQueueId: 0,
      letterOffset: QueueOffset(pick),
      atMs: this.#timeMs,
      runId: `run-${other}`,
    };
    if (kind === 'deadLetterCopied') return { kind, ...letter };
    const queue = this.#model.topics.get(topic);
    const at = Math.floor(
      (pick / 8) * (queue?.progress.get(`${group}/${queueId}`)?.nextOffset ?? 0),
    );
    const placedAt = queue?.queue(queueId)[at]?.physicalOffset ?? 0;
    const place = { queueId, queueOffset: QueueOffset(at) };
    const physicalOffset = PhysicalOffset(placedAt + (wrong === 1 ? 1 : 0));
    const attempts = other > 3 ? pick : 0;
    return { kind, ...letter, group, topic, ...place, physicalOffset, attempts };
  }

  #deliveryCommand(choice: Choice, kind: 'deliver' | 'acknowledge' | 'changeInvisible'): Command {
    const { group, topic, queueId, pick, other, wrong } = choice;
    const queue = this.#model.topics.get(topic)?.progress.get(`${group}/${queueId}`);
    const delivery = queue?.inFlight[pick % queue.inFlight.length];
    const queueOffset = QueueOffset(wrong === 1 ? pick : (delivery?.queueOffset ?? other));
    const deliveryId = wrong === 2 ? 'other' : (delivery?.deliveryId ?? 'none');
    const invisibleUntilMs = this.#timeMs + 100 * pick;
    if (kind === 'acknowledge') {
      const handle = { queueId, queueOffset, deliveryId };
      return { kind, group, topic, deliveries: other === 0 ? [handle, handle] : [handle] };
    }
    if (kind === 'changeInvisible') {
      const newDeliveryId = other < 4 ? null : `changed-${this.#deliveryCount++}`;
      const names = { group, topic, queueId, queueOffset, deliveryId };
      return { kind, ...names, invisibleUntilMs, newDeliveryId, isSuspended: wrong > 4 };
    }
    const nextOffset = queue?.nextOffset ?? 0;
    const fresh = [nextOffset, nextOffset + 1 + (other % 3)];
    const deliveries = fresh.map((offset) => ({
      queueOffset: QueueOffset(offset),
      attempt: 1,
      deliveryId: `d${this.#deliveryCount++}`,
    }));
    const nextAttempt = (delivery?.attempt ?? 0) + (delivery?.isSuspended === true ? 0 : 1);
    const attempt = wrong === 3 ? pick : nextAttempt;
    const again = { queueOffset, attempt, deliveryId: `d${this.#deliveryCount++}` };
    if (wrong > 5) return this.#orderedDelivery(choice, invisibleUntilMs);
    const first = {
      queueId,
      nextOffset: QueueOffset(nextOffset + other),
      deliveries,
      ...WITHOUT_ORDER,
    };
    const second = {
      queueId: pick % QUEUE_COUNT_MAX,
      nextOffset: QueueOffset(0),
      ...WITHOUT_ORDER,
    };
    return {
      kind,
      group,
      topic,
      clientId: `client-${pick}`,
      autoRenew: other > 3,
      attemptId: `attempt-${other}`,
      relay: other > 5 ? `boot-${other}` : '',
      atMs: this.#timeMs++,
      invisibleUntilMs,
      queues:
        wrong > 3
          ? [first]
          : [
              { ...first, deliveries: [...deliveries, again] },
              { ...second, deliveries: [again] },
            ],
    };
  }

  /** Passes some messages of one message group, which wait from then on, or gives the first that waits. */
  #orderedDelivery(
    { group, topic, queueId, pick, other }: Choice,
    invisibleUntilMs: number,
  ): Command {
    const known = this.#model.topics.get(topic);
    const progress = known?.progress.get(`${group}/${queueId}`);
    const min = known === undefined ? 0 : this.#model.minOf(known, queueId);
    const from = Math.max(min, progress?.nextOffset ?? 0);
    const end = Math.min(known?.queue(queueId).length ?? 0, from + 5 * pick);
    const head = progress?.waiting[other % progress.waiting.length];
    const orderKey = head?.orderKey ?? (known === undefined ? 0 : orderKeyAt(known, queueId, from));
    const given = head?.firstOffset;
    const firstOffset = given === undefined ? from : given + 1;
    const waiting =
      known === undefined || orderKey === 0
        ? []
        : waitingIn(known, queueId, { orderKey, firstOffset }, min, end);
    const nothing = orderKey === 0 ? [] : [{ orderKey, firstOffset, messageCount: 0 }];
    const wanted = waiting.length > 0 ? waiting : nothing;
    const deliveryId = `d${this.#deliveryCount++}`;
    const passedCount = end - from + (other === 7 ? 1 : 0);
    return {
      kind: 'deliver',
      group,
      topic,
      clientId: 'in order',
      autoRenew: true,
      attemptId: '',
      atMs: this.#timeMs++,
      invisibleUntilMs,
      relay: '',
      queues: [
        {
          queueId,
          nextOffset: QueueOffset(end),
          passedCount,
          deliveries:
            given === undefined
              ? []
              : [{ queueOffset: QueueOffset(given), attempt: 1, deliveryId }],
          waiting: wanted.map((each) => ({ ...each, firstOffset: QueueOffset(each.firstOffset) })),
        },
      ],
    };
  }
}

function openOn(kv: KvStore, durableIndexMax: LogIndex): Promise<DerivedState> {
  const onEvent = (event: object) => assert.fail(JSON.stringify(event));
  return openDerivedState({ kv, onEvent, durableIndexMax, windowBounds: WINDOW });
}

async function replayed(log: TestLog): Promise<{ rows: MemoryKvStore; state: DerivedState }> {
  const rows = new MemoryKvStore();
  const state = await openOn(rows, log.lastIndex);
  for (const entry of log.entries) state.apply(entry);
  return { rows, state };
}

test('what can be observed equals the plain model after every entry, commit, crash, restart and install', async () => {
  await fc.assert(
    fc.asyncProperty(
      fc.array(aStep, { minLength: 5, maxLength: 60, size: 'max' }),
      async (steps) => {
        const run = new Run();
        await run.open();
        run.createTopics();
        for (const step of steps) {
          await run.step(step);
          run.check();
        }
        await run.checkRebuild();
        run.check();
      },
    ),
    { numRuns: extent(40, 120), includeErrorInReport: true },
  );
});

function adminCommand(pick: number, other: number): AdminCommand {
  const operationId = `op${other % 2}`;
  const lock: AdminOperation =
    pick % 2 === 0
      ? { kind: 'takeLock', operationId, steal: pick === 6 }
      : { kind: 'releaseLock', operationId };
  // From this level on, messages go into the hash index.
  const deed: AdminOperation = other % 3 === 0 ? { kind: 'setFeatureLevel', level: 2 } : lock;
  const line = { atMs: pick, actor: 'who', action: 'what', phase: 'begun', planHash: '' };
  return { kind: 'admin', line: { ...line, configIndex: LogIndex(0), details: '' }, deed };
}
