/** Messages that are delivered at a given time, and their recall. */
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { CorruptionError } from '../../src/base/errors.ts';
import type { PhysicalOffset } from '../../src/base/units.ts';
import type { OutgoingMessage, SendReceipt } from '../../src/broker/common/broker-api.ts';
import { LeadershipLost } from '../../src/broker/common/leadership-lost.ts';
import { HOLDS } from '../../src/broker/common/limits/produce.ts';
import { decodeMessageRecords } from '../../src/protocol/message/message-record.ts';
import { HOLD_KIND } from '../../src/store/state/tables/holds/hold-table.ts';
import { type Fixture, ids, openBroker, outgoing, TOPIC } from './broker-fixture.ts';

const SECOND_MS = 1_000;
const HOUR_MS = 60 * 60 * SECOND_MS;
const DAY_MS = 24 * HOUR_MS;

const after = ({ clock }: Fixture, ms: number) => ({ deliverAtMs: clock.wallMs() + ms });
const recall = ({ serve }: Fixture, handle = '', topic = TOPIC) =>
  serve({ kind: 'recall', topic, handle }, 'recalled');

test('a message is not there before its time, and there at once when it has come', async () => {
  const fixture = await openBroker();
  const { send, receive, clock } = fixture;
  await send({ messageId: 'later', ...after(fixture, 10 * SECOND_MS) }, { messageId: 'now' });
  deepEqual(ids(await receive()), ['now']);
  const polling = receive({ waitMs: 60 * SECOND_MS });
  await clock.advanceSettling(10 * SECOND_MS - 1);
  equal(fixture.broker.pollCount, 1);
  await clock.advanceSettling(1);
  deepEqual(ids(await polling), ['later']);
});

test('a time that is over means at once, and says when it was', async () => {
  const fixture = await openBroker();
  const [receipt] = await fixture.send({ messageId: 'a', ...after(fixture, -5) });
  equal(receipt?.recallHandle, undefined);
  const [message] = await fixture.receive();
  equal(message?.deliverAtMs, fixture.clock.wallMs() - 5);
});

test('each delay level of RocketMQ has its time; one beyond the last means the last', async () => {
  const wantedSeconds = [1, 5, 10, 30, 60, 120, 180, 240, 300, 360, 420, 480, 540, 600];
  for (const [at, seconds] of [...wantedSeconds, 1_200, 1_800, 3_600, 7_200, 7_200].entries()) {
    const { send, receive, clock } = await openBroker();
    await send({ delayLevel: at + 1 });
    await clock.advanceSettling(seconds * SECOND_MS - 1);
    equal((await receive()).length, 0, `level ${at + 1} is not early`);
    await clock.advanceSettling(1);
    equal((await receive()).length, 1, `level ${at + 1} is in time`);
  }
});

test('a time too far ahead is refused, with the limit and the setting', async () => {
  const fixture = await openBroker();
  await fixture.send(after(fixture, 40 * DAY_MS));
  await rejects(fixture.send(after(fixture, 41 * DAY_MS)), {
    code: 'illegalDeliveryTime',
    message: /in 41\.0 days; the limit is 40\.0.*delay-days-max/,
  });
});

test('a message has a time of delivery or a message group, not both', async () => {
  const fixture = await openBroker();
  const message = { messageGroup: 'g', ...after(fixture, SECOND_MS) };
  await rejects(fixture.send(message), { code: 'typeNotAccepted' });
});

test('more messages than may wait are refused, until one was delivered', async () => {
  const delays = { aheadMsMax: DAY_MS, waitingCountMax: 2 };
  const fixture = await openBroker({ delays });
  const { send, clock } = fixture;
  await send(after(fixture, SECOND_MS));
  await send(after(fixture, 5 * SECOND_MS));
  const refused = { code: 'busy', message: /2 delayed messages are waiting.*delayed-messages-max/ };
  await rejects(send(after(fixture, SECOND_MS)), refused);
  await send({});
  await clock.advanceSettling(SECOND_MS);
  await send(after(fixture, SECOND_MS));
});

test('a recalled message never comes, and a repeated recall has the same outcome', async () => {
  const fixture = await openBroker();
  const { send, receive, clock } = fixture;
  const [receipt] = await send({ messageId: 'a', ...after(fixture, SECOND_MS) });
  for (let i = 0; i < 2; i++) {
    equal((await recall(fixture, receipt?.recallHandle)).messageId, 'a');
  }
  await clock.advanceSettling(HOUR_MS);
  deepEqual(await receive(), []);
  const tooLate = { code: 'invalidHandle', message: /Message a is no longer delayed/ };
  await rejects(recall(fixture, receipt?.recallHandle), tooLate);
});

test('it is too late to recall what was delivered; a strange handle is called one', async () => {
  const fixture = await openBroker();
  const [receipt] = await fixture.send(after(fixture, SECOND_MS));
  const handle = receipt?.recallHandle ?? '';
  match(handle, /^[\w-]+$/);
  await fixture.clock.advanceSettling(SECOND_MS);
  await rejects(recall(fixture, handle), { code: 'invalidHandle', message: /delivered/ });
  await fixture.serve({ kind: 'topicPut', topic: 'other', queueCount: 1 }, 'topicPut');
  const strange = { code: 'invalidHandle', message: /does not belong to a message of topic/ };
  await rejects(recall(fixture, handle, 'other'), strange);
  for (const text of ['', 'x', handle.slice(1), `${handle}AAAA`, 'é'.repeat(2_000)]) {
    await rejects(recall(fixture, text), strange);
  }
});

test('what is sent again while it waits, or after, is one message with one handle', async () => {
  const fixture = await openBroker();
  const { send, receive, clock, replica } = fixture;
  const message = outgoing({ messageId: 'a', ...after(fixture, SECOND_MS) });
  const [first] = await send(message);
  const expected = { ...first, duplicate: true };
  deepEqual(await send(message), [expected]);
  replica.loseLeadership(null);
  replica.lead();
  deepEqual(await send(message), [expected], 'the next leader knows it too');
  await clock.advanceSettling(SECOND_MS);
  deepEqual(await send(message), [expected]);
  deepEqual(ids(await receive()), ['a']);
});

test('what waits goes with its topic, and does not come into a new one of the name', async () => {
  const fixture = await openBroker();
  const { send, receive, serve, clock } = fixture;
  const message = outgoing(after(fixture, SECOND_MS));
  const [old] = await send(message);
  await serve({ kind: 'topicDelete', topic: TOPIC }, 'topicDeleted');
  const [fresh] = await send(message);
  equal(fresh?.duplicate, false);
  await rejects(recall(fixture, old?.recallHandle), { code: 'invalidHandle' });
  await clock.advanceSettling(SECOND_MS);
  equal((await receive()).length, 1);
});

test('many that are due at once come once each, and one that cannot be read holds up no other', async () => {
  const fixture = await openBroker();
  const { broker, clock, replica, send } = fixture;
  const at = after(fixture, SECOND_MS);
  const count = HOLDS.batchCountMax + 100;
  const messages = Array.from({ length: count }, (_, i) => ({ messageId: `m${i}`, ...at }));
  await send(...messages.slice(0, HOLDS.batchCountMax));
  await send(...messages.slice(HOLDS.batchCountMax));
  const [first] = replica.state.holds.due(TOPIC, HOLD_KIND.delivery, at.deliverAtMs, 1);
  const damagedAt = first?.physicalOffset ?? 0;
  const readRecord = replica.log.readRecord.bind(replica.log);
  let isDamaged = true;
  Object.assign(replica.log, {
    readRecord: async (from: PhysicalOffset, sizeBytes: number) => {
      const isHit = from <= damagedAt && damagedAt < from + sizeBytes;
      if (isDamaged && isHit) throw new CorruptionError('a bad sector');
      return readRecord(from, sizeBytes);
    },
  });
  await clock.advanceSettling(2 * SECOND_MS);
  equal(broker.counters.deliveredLater, count - 1);
  isDamaged = false;
  await clock.advanceSettling(SECOND_MS);
  equal(broker.counters.deliveredLater, count);
  equal(replica.state.holds.total(HOLD_KIND.delivery), 0);
});

test('while messages wait nothing is written, and there is no timer for each of them', async () => {
  const fixture = await openBroker();
  const { send, clock, watcher } = fixture;
  const timers = clock.timerCount;
  for (let i = 0; i < 50; i++) await send(after(fixture, HOUR_MS + i));
  ok(clock.timerCount <= timers + 1);
  const count = watcher.dataCount;
  await clock.advanceSettling(HOUR_MS - SECOND_MS);
  equal(watcher.dataCount, count);
  deepEqual(await watcher.idleEntries(), []);
});

type Step =
  | { readonly kind: 'send'; readonly delayMs: number }
  | { readonly kind: 'recall'; readonly pick: number }
  | { readonly kind: 'wait'; readonly ms: number };

const aStep: fc.Arbitrary<Step> = fc.oneof(
  fc.record({ kind: fc.constant('send' as const), delayMs: fc.integer({ min: -5, max: 3_000 }) }),
  fc.record({ kind: fc.constant('recall' as const), pick: fc.nat(20) }),
  fc.record({ kind: fc.constant('wait' as const), ms: fc.nat(1_500) }),
);
const aScene = fc.array(
  fc.record({
    step: aStep,
    /** The leadership ends in the middle; what was proposed survives or not. */
    fall: fc.constantFrom(null, null, null, null, 'survive' as const, 'vanish' as const),
    turns: fc.nat(3),
  }),
  { minLength: 3, maxLength: 25 },
);

/** A client that repeats what got no answer, until it has one. */
class Sender {
  readonly sent: { message: OutgoingMessage; receipt: SendReceipt; isRecalled: boolean }[] = [];
  readonly #fixture: Fixture;

  constructor(fixture: Fixture) {
    this.#fixture = fixture;
  }

  act(step: Step): () => Promise<void> {
    const { clock, send } = this.#fixture;
    if (step.kind === 'wait') return () => clock.advanceSettling(step.ms);
    if (step.kind === 'recall') return () => this.#recall(step.pick);
    const message = outgoing(after(this.#fixture, step.delayMs));
    return async () => {
      const [receipt] = await send(message);
      if (receipt !== undefined) this.sent.push({ message, receipt, isRecalled: false });
    };
  }

  async #recall(pick: number): Promise<void> {
    const each = this.sent[pick % Math.max(1, this.sent.length)];
    if (each?.receipt.recallHandle === undefined) return;
    try {
      await recall(this.#fixture, each.receipt.recallHandle);
      each.isRecalled = true;
    } catch (error) {
      if ((error as { code?: string }).code !== 'invalidHandle') throw error;
      ok(!each.isRecalled, 'a recall that had success stays one');
    }
  }
}

test('nothing comes early, twice or not at all, whoever leads; recalled messages never', async () => {
  await fc.assert(
    fc.asyncProperty(aScene, async (scene) => {
      const fixture = await openBroker();
      const { clock, replica, receive } = fixture;
      await fixture.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 2 }, 'topicPut');
      const sender = new Sender(fixture);
      for (const { step, fall, turns } of scene) {
        const act = sender.act(step);
        if (fall === null) {
          await act();
          continue;
        }
        replica.commitMode = 'held';
        const acting = act().catch((error) => error);
        for (let i = 0; i < turns; i++) await clock.advanceSettling(0);
        replica.loseLeadership(null, fall);
        replica.commitMode = 'auto';
        const failure = await acting;
        replica.lead();
        if (failure instanceof LeadershipLost) await act();
        else if (failure !== undefined) throw failure;
      }
      await clock.advanceSettling(5_000);
      const got = [];
      for (let batch = await receive({ batchSize: 32 }); batch.length > 0;) {
        got.push(...batch);
        batch = await receive({ batchSize: 32 });
      }
      for (const { messageId, storeTimestampMs, deliverAtMs = 0 } of got) {
        ok(storeTimestampMs >= deliverAtMs, `${messageId} is not early`);
      }
      const wanted = sender.sent.filter(({ isRecalled }) => !isRecalled);
      deepEqual(ids(got), ids(wanted.map(({ message }) => message)));
    }),
    { numRuns: 300 },
  );
});

test('the retry of a message that came after its delivery time gets the first receipt', async () => {
  const { clock, receive, serve } = await openBroker();
  const deliverAtMs = clock.wallMs() - 1_000;
  const send = async (bornTimestampMs: number) => {
    const messages = [outgoing({ messageId: 'late', deliverAtMs, bornTimestampMs })];
    return (await serve({ kind: 'send', clientId: 'c', messages }, 'sent')).receipts[0];
  };
  const first = await send(deliverAtMs - 1_000);
  const retry = await send(clock.wallMs());
  deepEqual([retry?.duplicate, retry?.physicalOffset], [true, first?.physicalOffset]);
  equal((await receive()).length, 1);
});

const QUERY = { topic: TOPIC, countMax: 8, fromMs: 0, toMs: Number.MAX_SAFE_INTEGER };
const LOOK_UPS = {
  messageFind: async ({ serve }: Fixture) =>
    (await serve({ kind: 'messageFind', ...QUERY, id: 'm' }, 'messagesFound')).messages,
  findByKey: async ({ serve }: Fixture) => {
    const request = { kind: 'findByKey', ...QUERY, key: 'm', withWaiting: true } as const;
    return decodeMessageRecords((await serve(request, 'found')).records);
  },
};

for (const [kind, lookUp] of Object.entries(LOOK_UPS)) {
  test(`${kind} finds a message that is released while it is read`, async (t) => {
    const fixture = await openBroker();
    await fixture.send({ messageId: 'm', delayMs: SECOND_MS });
    const { clock, replica } = fixture;
    const read = replica.log.readRecord.bind(replica.log);
    t.mock.method(replica.log, 'readRecord').mock.mockImplementationOnce(async (...args) => {
      await clock.advanceSettling(SECOND_MS);
      return read(...args);
    });
    equal((await lookUp(fixture)).length, 1);
  });
}
