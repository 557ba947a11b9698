/**
 * A group against a simple model: sends with tags, members that change what they ask for, answers that are
 * lost, failures, time and falls of the leader. The laws:
 * - Each message ends acknowledged, or as a dead letter, never as both; or it was skipped by a member that
 *   asked for other tags. Nothing is left over: the lag reaches 0.
 * - Who asks again for an answer that was lost gets it.
 * - No entry of the log changes nothing.
 */

import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import type { DeliveredMessage, MessageFilter } from '../../src/broker/common/broker-api.ts';
import { extent } from '../extent.ts';
import { type Fixture, GROUP, openBroker, TOPIC } from './broker-fixture.ts';

const MINUTE_MS = 60_000;
/** The first two have one hash. */
const TAGS = ['Aa', 'BB', 'c', null] as const;
const FILTERS = [[], ['Aa'], ['BB'], ['c'], ['Aa', 'c']] as const;
type Filter = (typeof FILTERS)[number];

type Step =
  | { readonly kind: 'send'; readonly tag: string | null; readonly count: number }
  | {
      readonly kind: 'poll';
      readonly client: number;
      readonly filter: Filter;
      readonly isSql: boolean;
      readonly batchSize: number;
      readonly end: 'lost' | 'acked' | 'failed' | 'forgotten';
    }
  | { readonly kind: 'wait'; readonly ms: number }
  | { readonly kind: 'fall' };

const step: fc.Arbitrary<Step> = fc.oneof(
  {
    arbitrary: fc.record({
      kind: fc.constant('send' as const),
      tag: fc.constantFrom(...TAGS),
      count: fc.integer({ min: 1, max: 4 }),
    }),
    weight: 4,
  },
  {
    arbitrary: fc.record({
      kind: fc.constant('poll' as const),
      client: fc.nat(2),
      filter: fc.constantFrom(...FILTERS),
      isSql: fc.boolean(),
      batchSize: fc.integer({ min: 1, max: 4 }),
      end: fc.constantFrom('lost', 'lost', 'acked', 'failed', 'forgotten'),
    }),
    weight: 8,
  },
  {
    arbitrary: fc.record({ kind: fc.constant('wait' as const), ms: fc.nat(2 * MINUTE_MS) }),
    weight: 2,
  },
  { arbitrary: fc.record({ kind: fc.constant('fall' as const) }), weight: 1 },
);

interface Member {
  attempt: number;
  /** What the last answer held, when it was lost. */
  lost: { readonly messages: readonly DeliveredMessage[]; readonly atMs: number } | null;
  /** An answer to this attempt held something and was lost. */
  hasLost: boolean;
}

class Model {
  readonly tagOf = new Map<string, string | null>();
  readonly acked = new Set<string>();
  /** Some member asked for something else while they were there. */
  readonly skippable = new Set<string>();
  readonly #members: readonly Member[] = [0, 1, 2].map(() => ({
    attempt: 0,
    lost: null,
    hasLost: false,
  }));
  readonly #fixture: Fixture;

  constructor(fixture: Fixture) {
    this.#fixture = fixture;
  }

  async run(each: Step): Promise<void> {
    const { clock, replica } = this.#fixture;
    if (each.kind === 'send') await this.#send(each.tag, each.count);
    else if (each.kind === 'poll') await this.#poll(each);
    else if (each.kind === 'wait') await clock.advanceSettling(each.ms);
    else {
      replica.loseLeadership(null);
      replica.lead();
    }
  }

  async #send(tag: string | null, count: number): Promise<void> {
    const messages = Array.from({ length: count }, (_, i) => {
      const messageId = `m${this.tagOf.size + i}`;
      return { messageId, tag };
    });
    await this.#fixture.send(...messages);
    for (const { messageId } of messages) this.tagOf.set(messageId, tag);
  }

  async #poll(step: Extract<Step, { kind: 'poll' }>): Promise<void> {
    const { client, filter, isSql, batchSize, end } = step;
    const { clock, receive } = this.#fixture;
    const member = this.#members[client]!;
    const messages = await receive({
      clientId: `c${client}`,
      attemptId: `${client}-${member.attempt}`,
      batchSize,
      filter: isSql ? inSql(filter) : { tags: filter },
      autoRenew: true,
    });
    this.sawFilter(filter);
    const { lost } = member;
    if (lost !== null && clock.monotonicMs() - lost.atMs < MINUTE_MS / 2) {
      const wanted = lost.messages.filter(({ tag }) => isWanted(tag, filter));
      const handles = new Set(messages.map(({ handle }) => handle));
      ok(
        wanted.every(({ handle }) => handles.has(handle)),
        'a lost answer is given again',
      );
    }
    if (end === 'lost') {
      // Only the first repetition is whole, also when another leader gives the next one.
      const isFirst = !member.hasLost && messages.length > 0;
      member.lost = isFirst ? { messages, atMs: clock.monotonicMs() } : null;
      member.hasLost ||= messages.length > 0;
      return;
    }
    member.lost = null;
    member.hasLost = false;
    member.attempt++;
    if (end === 'acked') await this.ack(messages);
    if (end === 'failed') await this.#fail(messages);
  }

  sawFilter(filter: Filter): void {
    for (const [id, tag] of this.tagOf) if (!isWanted(tag, filter)) this.skippable.add(id);
  }

  async ack(messages: readonly DeliveredMessage[]): Promise<void> {
    if (messages.length === 0) return;
    const outcomes = await this.#fixture.ack(...messages.map(({ handle }) => handle));
    for (const [at, { messageId }] of messages.entries()) {
      ok(!this.acked.has(messageId), `${messageId} was delivered after its acknowledgement`);
      if (outcomes[at] === 'ok') this.acked.add(messageId);
    }
  }

  async #fail(messages: readonly DeliveredMessage[]): Promise<void> {
    const change = { kind: 'changeInvisible', group: GROUP, topic: TOPIC } as const;
    for (const { handle } of messages) {
      await this.#fixture.serve({ ...change, handle, invisibleMs: 10_000 }, 'invisibleChanged');
    }
  }
}

/** The same in other words. */
function inSql(filter: Filter): MessageFilter {
  if (filter.length === 0) return { sql: 'TRUE' };
  return { sql: `TAGS IN (${filter.map((tag) => `'${tag}'`).join(', ')})` };
}

function isWanted(tag: string | null, filter: Filter): boolean {
  return filter.length === 0 || filter.some((wanted) => wanted === tag);
}

/** One member is left, which acknowledges all that it gets, for longer than anybody may be away. */
async function settle({ receive, clock }: Fixture, model: Model, filter: Filter): Promise<void> {
  model.sawFilter(filter);
  for (let round = 0; round < 75; round++) {
    const request = { clientId: 'last', attemptId: `last-${round}`, filter: { tags: filter } };
    await model.ack(await receive({ ...request, autoRenew: true, batchSize: 32 }));
    await clock.advanceSettling(2 * MINUTE_MS);
  }
}

async function deadLettersOf({ receive, replica }: Fixture): Promise<readonly string[]> {
  const topic = `%DLQ%${GROUP}`;
  if (replica.state.topic(topic) === null) return [];
  const found: string[] = [];
  for (;;) {
    const messages = await receive({ group: 'undertaker', topic, batchSize: 32 });
    if (messages.length === 0) return found;
    found.push(...messages.map(({ messageId }) => messageId));
  }
}

test('every message of a group comes to one end, and the log has no idle entry', async () => {
  await fc.assert(
    fc.asyncProperty(
      fc.array(step, { minLength: 5, maxLength: 40 }),
      fc.constantFrom(...FILTERS),
      async (steps, lastFilter) => {
        const fixture = await openBroker();
        const { serve, watcher } = fixture;
        await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 2 }, 'topicPut');
        await serve({ kind: 'groupPut', group: GROUP, maxAttempts: 4 }, 'groupPut');
        const model = new Model(fixture);
        for (const each of steps) await model.run(each);
        await settle(fixture, model, lastFilter);

        const dead = await deadLettersOf(fixture);
        equal(new Set(dead).size, dead.length, 'a message dies once');
        for (const id of model.tagOf.keys()) {
          const ends = Number(model.acked.has(id)) + Number(dead.includes(id));
          ok(ends <= 1, `${id} was acknowledged and died`);
          ok(ends === 1 || model.skippable.has(id), `${id} is lost`);
        }
        const { group } = await serve({ kind: 'groupDescribe', group: GROUP }, 'group');
        deepEqual(
          group.queues.map(({ lag }) => lag),
          group.queues.map(() => 0),
        );
        deepEqual(await watcher.idleEntries(), []);
      },
    ),
    { numRuns: extent(25, 60) },
  );
});
