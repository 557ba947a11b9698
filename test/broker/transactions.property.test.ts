/** Transactions against a model: what was decided first is what consumers see, whatever happens around it. */
import { equal, notEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { BrokerError, type Decision } from '../../src/broker/common/broker-api.ts';
import { LeadershipLost } from '../../src/broker/common/leadership-lost.ts';
import { type Fixture, openBroker, TOPIC } from './broker-fixture.ts';

const OUTCOME_KNOWN_MS = 10 * 60_000;
const WAIT_MS_MAX = OUTCOME_KNOWN_MS + 60_000;
const CHECKS_MAX = 15;

type Calm =
  | { readonly kind: 'begin' | 'repeat'; readonly pick: number }
  | { readonly kind: 'decide'; readonly pick: number; readonly decision: Decision }
  | { readonly kind: 'wait'; readonly ms: number };
type Step =
  Calm | { readonly kind: 'fall'; readonly fate: 'survive' | 'vanish'; readonly during: Calm };

const pick = fc.nat(7);
const decision = fc.constantFrom('commit' as const, 'rollback' as const);
const calm: fc.Arbitrary<Calm> = fc.oneof(
  fc.record({ kind: fc.constantFrom('begin' as const, 'repeat' as const), pick }),
  fc.record({ kind: fc.constant('decide' as const), pick, decision }),
  fc.record({ kind: fc.constant('wait' as const), ms: fc.nat(60_000) }),
  fc.record({ kind: fc.constant('wait' as const), ms: fc.nat(WAIT_MS_MAX) }),
);
const fate = fc.constantFrom('survive' as const, 'vanish' as const);
const fall = fc.record({ kind: fc.constant('fall' as const), fate, during: calm });
const step: fc.Arbitrary<Step> = fc.oneof(
  { arbitrary: calm, weight: 4 },
  { arbitrary: fall, weight: 1 },
);

interface Transaction {
  readonly messageId: string;
  readonly transactionId: string;
  /** null: nobody has decided, or the answers were lost. */
  decision: Decision | null;
  /** Decisions whose answers were lost. */
  readonly maybe: Set<Decision>;
  checkCount: number;
  firstEndAtMs?: number;
}

class Producers {
  readonly transactions: Transaction[] = [];
  readonly #fixture: Fixture;
  #nextId = 0;

  constructor(fixture: Fixture) {
    this.#fixture = fixture;
    fixture.sessions.producers.add({
      producersOf: (topic) => ({ topic, isProven: true }),
      check: ({ transactionId }) => {
        const found = this.transactions.find((each) => each.transactionId === transactionId);
        // Its send had no answer: nobody here knows of it.
        if (found === undefined) return true;
        equal(found.decision, null, `${found.messageId} is checked after its decision`);
        found.checkCount++;
        // The falls of a leader take no check back.
        ok(found.checkCount <= CHECKS_MAX, `${found.messageId} is checked for ever`);
        return true;
      },
    });
  }

  async run(each: Step): Promise<void> {
    const { replica, clock } = this.#fixture;
    if (each.kind !== 'fall') return this.#act(each);
    replica.commitMode = 'held';
    const acting = this.#act(each.during);
    await clock.advanceSettling(0);
    replica.loseLeadership(null, each.fate);
    replica.commitMode = 'auto';
    await acting;
    replica.lead();
  }

  async #act(each: Calm): Promise<void> {
    if (each.kind === 'wait') return this.#fixture.clock.advanceSettling(each.ms);
    if (each.kind === 'begin') return this.#begin(`m${this.#nextId++}`);
    const transaction = this.transactions[each.pick % Math.max(1, this.transactions.length)];
    if (transaction === undefined) return;
    if ('decision' in each) await this.decide(transaction, each.decision);
    else await this.#begin(transaction.messageId);
  }

  async #begin(messageId: string): Promise<void> {
    const message = { messageId, isTransactional: true, bornTimestampMs: 1 };
    const receipts = await whileLeading(this.#fixture.send(message));
    const transactionId = receipts?.[0]?.recallHandle;
    if (transactionId === undefined) return;
    const known = this.transactions.findLast((each) => each.messageId === messageId);
    if (transactionId === known?.transactionId) {
      notEqual(known.decision, 'rollback', 'the receipt of a message that was rolled back');
      return;
    }
    const nowMs = this.#fixture.clock.wallMs();
    // Once its outcome is forgotten, the first one is in doubt.
    if (known !== undefined && nowMs - (known.firstEndAtMs ?? nowMs) < OUTCOME_KNOWN_MS) {
      const isRolledBack =
        known.decision === null ? known.maybe.has('rollback') : known.decision === 'rollback';
      ok(isRolledBack, `${messageId} is stored again, and the first one stands`);
      known.decision = 'rollback';
    }
    const state = { decision: null, maybe: new Set<Decision>(), checkCount: 0 };
    this.transactions.push({ messageId, transactionId, ...state });
  }

  async decide(transaction: Transaction, wanted: Decision): Promise<void> {
    const { transactionId, maybe } = transaction;
    const request = { kind: 'transactionEnd', topic: TOPIC, transactionId } as const;
    let found: Decision | null = wanted;
    transaction.firstEndAtMs ??= this.#fixture.clock.wallMs();
    try {
      await this.#fixture.serve({ ...request, decision: wanted }, 'transactionEnded');
    } catch (error) {
      if (error instanceof LeadershipLost) {
        maybe.add(wanted);
        return;
      }
      ok(error instanceof BrokerError && error.code === 'invalidTransaction', String(error));
      found = /was committed/.test(error.message)
        ? 'commit'
        : /was rolled back/.test(error.message)
          ? 'rollback'
          : null;
      ok(transaction.decision !== null || maybe.size > 0, `an open transaction: ${error.message}`);
      if (found !== null) ok(found === transaction.decision || maybe.has(found), error.message);
    }
    // Forgotten by now: what was known of it stays so.
    if (found === null) return;
    equal(transaction.decision ?? found, found, 'the first decision stands');
    transaction.decision = found;
  }
}

async function whileLeading<T>(act: Promise<T>): Promise<T | null> {
  try {
    return await act;
  } catch (error) {
    if (!(error instanceof LeadershipLost)) throw error;
    return null;
  }
}

/** Each message as often as it is in a queue. */
async function visible(fixture: Fixture): Promise<readonly string[]> {
  const found: string[] = [];
  for (;;) {
    const messages = await fixture.receive({ batchSize: 32, invisibleMs: 12 * 60 * 60 * 1_000 });
    if (messages.length === 0) return found.sort();
    found.push(...messages.map(({ messageId }) => messageId));
  }
}

test('a committed message is seen once, any other never', async () => {
  await fc.assert(
    fc.asyncProperty(fc.array(step, { minLength: 1, maxLength: 25 }), async (steps) => {
      const fixture = await openBroker();
      await fixture.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 3 }, 'topicPut');
      const producers = new Producers(fixture);
      for (const each of steps) await producers.run(each);
      const { transactions } = producers;
      const seen = await visible(fixture);
      for (const id of new Set([...seen, ...transactions.map(({ messageId }) => messageId)])) {
        const own = transactions.filter(({ messageId }) => messageId === id);
        const sure = own.filter((each) => each.decision === 'commit').length;
        const unsure = own.filter((each) => each.decision === null && each.maybe.has('commit'));
        const count = seen.filter((each) => each === id).length;
        ok(count >= sure && count <= sure + unsure.length, `${id} is seen ${count} times`);
      }
      await fixture.replica.close();
    }),
    { numRuns: 60 },
  );
});
