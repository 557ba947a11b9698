/**
 * Messages with a message group, against the law: of each group a message is delivered only when every one before it
 * is acknowledged or a dead letter. Everything else flows on, whatever waits, and the topic may get more queues.
 */

import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import type { DeliveredMessage } from '../../src/broker/common/broker-api.ts';
import { LeadershipLost } from '../../src/broker/common/leadership-lost.ts';
import { extent } from '../extent.ts';
import { firstPlaceOf } from '../store/first-place.ts';
import { type Fixture, GROUP, openBroker, TOPIC } from './broker-fixture.ts';

const INVISIBLE_MS = 5_000;
const MAX_ATTEMPTS = 3;
const GROUPS = ['a', 'b', 'c', undefined] as const;

type Step =
  | { readonly kind: 'send'; readonly group: (typeof GROUPS)[number]; readonly count: number }
  | {
      readonly kind: 'receive';
      readonly polls: number;
      readonly batchSize: number;
      readonly isPush: boolean;
    }
  | { readonly kind: 'ack' | 'fail' | 'giveUp'; readonly pick: number }
  | { readonly kind: 'wait'; readonly ms: number }
  | { readonly kind: 'moreQueues' }
  | { readonly kind: 'fall'; readonly fate: 'survive' | 'vanish'; readonly during: Step };

const aPick = fc.nat(20);
const calm: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.record({
      kind: fc.constant('send' as const),
      group: fc.constantFrom(...GROUPS),
      count: fc.integer({ min: 1, max: 4 }),
    }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      kind: fc.constant('receive' as const),
      polls: fc.integer({ min: 1, max: 3 }),
      batchSize: fc.integer({ min: 1, max: 6 }),
      isPush: fc.boolean(),
    }),
  },
  { weight: 4, arbitrary: fc.record({ kind: fc.constant('ack' as const), pick: aPick }) },
  {
    weight: 2,
    arbitrary: fc.record({ kind: fc.constantFrom('fail', 'giveUp'), pick: aPick }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constant('wait' as const), ms: fc.nat(2 * INVISIBLE_MS) }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('moreQueues' as const) }) },
);
const step: fc.Arbitrary<Step> = fc.oneof(
  { weight: 8, arbitrary: calm },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant('fall' as const),
      fate: fc.constantFrom('survive' as const, 'vanish' as const),
      during: calm,
    }),
  },
);

/** What producers and consumers know, and hold the broker to. */
class Everybody {
  /** By message group, in the order of their receipts. */
  readonly sent = new Map<string, string[]>();
  readonly plain: string[] = [];
  /** Acknowledged, or given up; a lost answer leaves it open. */
  readonly done = new Set<string>();
  readonly maybeDone = new Set<string>();
  readonly held: DeliveredMessage[] = [];
  readonly #fixture: Fixture;
  #nextId = 0;
  #queueCount = 2;

  constructor(fixture: Fixture) {
    this.#fixture = fixture;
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

  async #act(each: Exclude<Step, { kind: 'fall' }> | Step): Promise<void> {
    const { clock, serve } = this.#fixture;
    const picked =
      'pick' in each ? this.held[each.pick % Math.max(1, this.held.length)] : undefined;
    switch (each.kind) {
      case 'send':
        for (let i = 0; i < each.count; i++) await this.#send(each.group);
        return;
      case 'receive':
        await Promise.all(
          Array.from({ length: each.polls }, (_, i) => {
            return this.receive(each.batchSize, each.isPush, `c${i}`);
          }),
        );
        return;
      case 'ack':
        return this.ack(picked);
      case 'fail':
        return this.#fail(picked);
      case 'giveUp':
        return this.#giveUp(picked);
      case 'wait':
        return clock.advanceSettling(each.ms);
      case 'moreQueues': {
        const queueCount = this.#queueCount + 1;
        const put = serve({ kind: 'topicPut', topic: TOPIC, queueCount }, 'topicPut');
        if ((await whileLeading(put)) !== null) this.#queueCount = queueCount;
        return;
      }
      default:
        throw new Error('A fall does not nest');
    }
  }

  /** A producer sends the next message of a group when it has the receipt of the one before, or gives it up. */
  async #send(messageGroup: string | undefined): Promise<void> {
    const messageId = `m${this.#nextId++}`;
    const message = { messageId, ...(messageGroup !== undefined && { messageGroup }) };
    const receipts = await whileLeading(this.#fixture.send(message));
    if (receipts === null) return;
    if (messageGroup === undefined) this.plain.push(messageId);
    else this.sent.set(messageGroup, [...(this.sent.get(messageGroup) ?? []), messageId]);
  }

  async receive(batchSize: number, autoRenew: boolean, clientId: string): Promise<number> {
    const request = { batchSize, autoRenew, clientId, invisibleMs: INVISIBLE_MS };
    const messages = (await whileLeading(this.#fixture.receive(request))) ?? [];
    const groups = messages.flatMap(({ messageGroup }) => messageGroup ?? []);
    equal(new Set(groups).size, groups.length, 'one message of a group at a time');
    for (const message of messages) this.#checkTurn(message);
    this.held.push(...messages);
    return messages.length;
  }

  #checkTurn({ messageId, messageGroup }: DeliveredMessage): void {
    if (messageGroup === undefined) return;
    const inOrder = this.sent.get(messageGroup) ?? [];
    const at = inOrder.indexOf(messageId);
    const before = at < 0 ? [] : inOrder.slice(0, at);
    const open = before.filter((id) => !this.done.has(id) && !this.maybeDone.has(id));
    const dead = new Set(this.#deadLetters());
    deepEqual(
      open.filter((id) => !dead.has(id)),
      [],
      `${messageId} was delivered before its turn`,
    );
  }

  #deadLetters(): readonly string[] {
    const { state } = this.#fixture.replica;
    const topic = `%DLQ%${GROUP}`;
    return [...this.sent.values()]
      .flat()
      .filter((id) => state.topic(topic) !== null && firstPlaceOf(state, topic, id) !== null);
  }

  async ack(message: DeliveredMessage | undefined): Promise<void> {
    if (message === undefined) return;
    const outcomes = await whileLeading(this.#fixture.ack(message.handle));
    if (outcomes === null) this.maybeDone.add(message.messageId);
    else if (outcomes[0] === 'ok') this.done.add(message.messageId);
  }

  /** It comes again in a moment; until then its group waits. */
  async #fail({ handle }: Partial<DeliveredMessage> = {}): Promise<void> {
    if (handle === undefined) return;
    const request = { kind: 'changeInvisible', group: GROUP, topic: TOPIC, handle } as const;
    await unlessStale(this.#fixture.serve({ ...request, invisibleMs: 1_000 }, 'invisibleChanged'));
  }

  async #giveUp({ handle, messageId }: Partial<DeliveredMessage> = {}): Promise<void> {
    if (handle === undefined || messageId === undefined) return;
    const request = { kind: 'deadLetter', group: GROUP, topic: TOPIC, handle, messageId } as const;
    await unlessStale(this.#fixture.serve(request, 'deadLettered'));
  }

  /** Everything that is left comes to its end. */
  async drain(): Promise<void> {
    for (let round = 0; round < 300; round++) {
      await this.#fixture.clock.advanceSettling(INVISIBLE_MS + 1);
      const from = this.held.length;
      const count = await this.receive(32, false, 'last');
      for (const message of this.held.slice(from)) await this.ack(message);
      const { group } = await this.#fixture.serve({ kind: 'groupDescribe', group: GROUP }, 'group');
      if (count === 0 && group.queues.every(({ lag }) => lag === 0)) return;
    }
    throw new Error('Messages never stop coming');
  }

  get missing(): readonly string[] {
    const dead = new Set(this.#deadLetters());
    const sent = [...this.sent.values(), this.plain].flat();
    const ended = (id: string) => this.done.has(id) || this.maybeDone.has(id) || dead.has(id);
    const plainDead = new Set(this.plain.filter((id) => this.#isDeadLetter(id)));
    return sent.filter((id) => !ended(id) && !plainDead.has(id));
  }

  #isDeadLetter(id: string): boolean {
    return firstPlaceOf(this.#fixture.replica.state, `%DLQ%${GROUP}`, id) !== null;
  }
}

async function whileLeading<T>(act: Promise<T>): Promise<T | null> {
  try {
    return await act;
  } catch (error) {
    if (error instanceof LeadershipLost) return null;
    throw error;
  }
}

async function unlessStale(act: Promise<unknown>): Promise<void> {
  try {
    await whileLeading(act);
  } catch (error) {
    if ((error as { code?: string }).code !== 'invalidHandle') throw error;
  }
}

test('a message waits for all before it in its group, and everything comes', async () => {
  await fc.assert(
    fc.asyncProperty(
      fc.array(step, { minLength: 5, maxLength: 60, size: 'max' }),
      async (steps) => {
        const fixture = await openBroker();
        const { serve } = fixture;
        await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 2 }, 'topicPut');
        await serve({ kind: 'groupPut', group: GROUP, maxAttempts: MAX_ATTEMPTS }, 'groupPut');
        const everybody = new Everybody(fixture);
        for (const each of steps) await everybody.run(each);
        await everybody.drain();
        ok(everybody.missing.length === 0, `lost: ${everybody.missing.join(', ')}`);
      },
    ),
    { numRuns: extent(50, 120) },
  );
});
