/**
 * Removes the oldest messages of one topic, on request or by its maximum retention. Queue offsets keep counting, and
 * the topic's lite topics are purged with it. Open transactions stay: their producers still decide them.
 */

import { assert } from '../../../../base/assert.ts';
import { PhysicalOffset, type QueueOffset, type Term } from '../../../../base/units.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { worded } from '../../../../protocol/failures/reasons.ts';
import { ACCOUNT_LIMITS } from '../../../../protocol/requests/account.ts';
import {
  type Discard,
  discardedCount,
  totalDiscards,
} from '../../../../protocol/requests/discards.ts';
import { ENTRY_HEADER_SIZE_BYTES } from '../../../../raft/entry.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { PURGED } from '../../../../store/state/features/holds/commands.ts';
import { Needs } from '../../../../store/state/features/keeping/needs.ts';
import { maxRetentions } from '../../../../store/state/features/topics/topic-start.ts';
import { detailsOf } from '../../../../store/state/tables/admin/formats.ts';
import { holdsByTime } from '../../../../store/state/tables/holds/hold-forms.ts';
import { HOLD_KIND } from '../../../../store/state/tables/holds/hold-table.ts';
import type {
  PurgePlan,
  TopicPurgePlanRequest,
  TopicPurgeRequest,
} from '../../../common/broker-api.ts';
import { HOLDS } from '../../../common/limits/produce.ts';
import { checkTopicName, liteHomeOf } from '../../../common/names.ts';
import { forEachInSlices } from '../../../common/slices.ts';
import { countAtChange, discardOf, endsOf, requireConfirmed } from '../../core/consume/discards.ts';
import type { GroupContext } from '../../core/context.ts';
import { type Reason, reasonFields } from '../../core/leader/account-fields.ts';
import { type Handlers, read } from '../../core/leader/handlers.ts';
import { holdKey, type ReleaseLock } from '../../core/leader/message-locks.ts';
import { commandRecord } from '../../core/leader/proposer.ts';
import { raiseFloors } from '../../core/leader/stepwise-removal.ts';
import { groupsConsuming } from '../../core/metadata/group-topics.ts';
import { fenced } from '../../core/metadata/item-ids.ts';
import { topicNotFound } from '../../core/metadata/metadata.ts';
import { archiveForUndo } from '../archive/archived-end.ts';
import { periodMsOf } from '../once/period.ts';
import type { Pace } from './pace.ts';
import { type Cut, RemovalBatches } from './removal-batches.ts';

/** The messages of a queue before `end`. */
interface QueuePrefix {
  readonly topic: string;
  readonly queueId: number;
  readonly end: QueueOffset;
  readonly messageCount: number;
  /** Physical offsets of the first and the last message; null if there is none. */
  readonly span: { readonly first: number; readonly last: number } | null;
  /** Physical offset of the message at the end; infinite if there is none. */
  readonly keptOffset: number;
}

/** A line of the broker group's history. */
type Note = ReturnType<typeof commandRecord>;

export class TopicPurger {
  readonly #context: GroupContext;

  constructor(context: GroupContext) {
    this.#context = context;
  }

  handlers(): Handlers<'topicPurgePlan' | 'topicPurge'> {
    return {
      topicPurgePlan: read(async (request) => ({
        kind: 'topicPurgePlanned',
        plans: [await this.#plan(request)],
      })),
      topicPurge: read(async (request, { signal }) => {
        await new TopicPurger(fenced(this.#context, request)).#purge(request, signal);
        return { kind: 'topicPurged' };
      }),
    };
  }

  /** Purges what is past its topic's maximum retention. Proposes nothing if there is no such message. */
  async expire(nowMs: number, pace: Pace): Promise<void> {
    const { proposer, state } = this.#context;
    const [anyRow] = state.rows(maxRetentions).rows();
    if (anyRow === undefined) return;
    const term = proposer.requireTerm();
    const isAllowed = async () => !state.admin.paused.includes('deletion');
    for await (const cuts of expiredCuts(state, nowMs, pace)) {
      await this.removeExpired(term, cuts, 'topicAge', isAllowed);
      await pace.rest();
    }
  }

  /**
   * Proposes the cuts as one entry, and counts the messages as expired.
   * @param isAllowed asked before that entry, and before each step that precedes it
   * @returns false if a cut was given up
   */
  async removeExpired(
    term: Term,
    cuts: readonly Cut[],
    cause: Reason['cause'],
    isAllowed: () => Promise<boolean>,
  ): Promise<boolean> {
    const { counters } = this.#context;
    const ready: Cut[] = [];
    for (const cut of cuts) {
      const raised = await raiseFloors(this.#context, term, cut, { cause }, isAllowed);
      counters.expiredInFlight += raised.deliveryCount;
      if (raised.isDone) ready.push(cut);
    }
    if (ready.length === 0 || !(await isAllowed())) return false;
    for (const result of await this.#cut(term, ready, { cause })) {
      counters.expired += result.messageCount;
      counters.expiredInFlight += result.deliveryCount;
    }
    return ready.length === cuts.length;
  }

  async #plan({ topic, storedBeforeMs }: TopicPurgePlanRequest): Promise<PurgePlan> {
    const { state } = this.#context;
    requireTopic(state, topic);
    const prefixes = [...prefixesOf(state, topic, storedBeforeMs ?? Number.POSITIVE_INFINITY)];
    const { holds } = state;
    const counts = {
      messageCount: prefixes.reduce((sum, { messageCount }) => sum + messageCount, 0),
      delayedCount: holds.count(topic, HOLD_KIND.delivery),
      openTransactionCount:
        holds.count(topic, HOLD_KIND.transaction) + holds.count(topic, HOLD_KIND.parked),
    };
    const beforeOffset = storedBeforeMs === undefined ? await this.#appliedEnd() : endOf(prefixes);
    const discards = await discardsOf(this.#context, { topic, beforeOffset });
    const groups = totalDiscards(discards.map((each) => ({ ...each, topic }))).map((each) => {
      return {
        group: each.group,
        unconsumedCount: discardedCount(each),
        inFlightCount: each.inFlightCount,
      };
    });
    const undo = archiveForUndo(this.#context);
    return { beforeOffset, ...counts, groups, confirmed: { discards }, ...undo };
  }

  async #appliedEnd(): Promise<PhysicalOffset> {
    const { replica, state } = this.#context;
    const [entry] = await replica.log.readEntries(state.appliedIndex, state.appliedIndex, 1);
    assert(entry !== undefined, 'a leader has its last applied entry');
    const { physicalOffset, payloadSizeBytes } = entry.desc;
    return PhysicalOffset(physicalOffset + ENTRY_HEADER_SIZE_BYTES + payloadSizeBytes);
  }

  async #purge(request: TopicPurgeRequest, signal: AbortSignal): Promise<void> {
    const { proposer, state } = this.#context;
    requireTopic(state, request.topic);
    const { confirmed } = request;
    const count = () => discardsOf(this.#context, request);
    if (confirmed) requireConfirmed(await countAtChange(proposer, count), confirmed.discards);
    const cuts = cutsOf(state, request);
    const reason = { cause: 'purge', actor: request.actor } as const;
    const term = proposer.requireTerm();
    // The note goes into the first entry that removes messages, so a repeated purge writes no second one.
    const notes = [this.#historyNote(request, cuts)];
    for (const cut of cuts) await raiseFloors(this.#context, term, cut, reason);
    if (cuts.length > 0) await this.#cut(term, cuts, reason, notes.splice(0));
    if (request.withDelayed) await this.#purgeDelayed(request, reason, notes, signal);
  }

  #historyNote({ actor = '', topic }: TopicPurgeRequest, cuts: readonly Cut[]): Note {
    const { replica, state, time } = this.#context;
    const count = cuts.reduce((sum, cut) => sum + messageCountOf(state, cut), 0);
    const removed =
      count === 0 ? undefined : worded(count === 1 ? 'oneMessage' : 'messages', { count });
    const line = {
      atMs: time.nowMs(),
      actor: actor.slice(0, ACCOUNT_LIMITS.actorLengthMax),
      action: `topic purge ${topic}`,
      phase: 'done',
      planHash: '',
      configIndex: replica.status().membership.index,
      ...detailsOf(removed),
    };
    return commandRecord({ kind: 'admin', line, deed: { kind: 'note' } });
  }

  async #cut(term: Term, cuts: readonly Cut[], reason: Reason, notes: readonly Note[] = []) {
    const { proposer, wakeTopic } = this.#context;
    const why = reasonFields(this.#context, reason);
    const records = cuts.map((cut) => commandRecord({ kind: 'topicPurge', ...cut, ...why }));
    const results = await proposer.propose(term, [...records, ...notes]);
    for (const { topic } of cuts) wakeTopic(topic);
    return results.filter((result) => result.kind === 'topicPurged');
  }

  /** Purges in batches, the earliest due first. A repeated request continues with what is left. */
  async #purgeDelayed(
    { topic, beforeOffset }: Cut,
    reason: Reason,
    notes: Note[],
    signal: AbortSignal,
  ): Promise<void> {
    const { state } = this.#context;
    const delayed = { topicNumber: state.topicNumber(topic), holdKind: HOLD_KIND.delivery };
    let from = { ...delayed, dueMs: 0, holdId: PhysicalOffset(0) };
    while (!signal.aborted) {
      const holdIds: PhysicalOffset[] = [];
      for (const { dueMs, holdId } of state.rows(holdsByTime).rows(delayed, from)) {
        from = { ...delayed, dueMs, holdId: PhysicalOffset(holdId + 1) };
        if (holdId < beforeOffset && holdIds.push(holdId) === HOLDS.batchCountMax) break;
      }
      if (holdIds.length === 0) return;
      await this.#endHolds(topic, holdIds, reason, notes);
    }
    throw brokerError('purgeIncomplete', { topic });
  }

  /** Locks in the order of due times, so two purges cannot deadlock. */
  async #endHolds(
    topic: string,
    holdIds: readonly PhysicalOffset[],
    reason: Reason,
    notes: Note[],
  ): Promise<void> {
    const { locks, proposer, state, time } = this.#context;
    const releases: ReleaseLock[] = [];
    try {
      for (const holdId of holdIds) releases.push(await locks.lock(holdKey({ topic, holdId })));
      const holds = holdIds
        .filter((holdId) => state.holds.get(topic, holdId)?.holdKind === HOLD_KIND.delivery)
        .map((holdId) => ({ holdId }));
      if (holds.length === 0) return;
      // The outcome keeps the messages' once keys occupied.
      const periodMs = periodMsOf(state, topic);
      const knownUntilMs = periodMs && time.nowMs() + periodMs;
      const end = { kind: 'holdEnd', topic, holds, outcome: PURGED, knownUntilMs } as const;
      const record = commandRecord({ ...end, ...reasonFields(this.#context, reason) });
      await proposer.propose(proposer.requireTerm(), [record, ...notes.splice(0)]);
    } finally {
      for (const release of releases) release();
    }
  }
}

function requireTopic(state: DerivedState, topic: string): void {
  checkTopicName(topic);
  if (state.topic(topic) === null) throw topicNotFound(topic);
}

function queueIdsOf(state: DerivedState, topic: string): readonly number[] {
  return Array.from({ length: state.topic(topic)?.queueCount ?? 0 }, (_, queueId) => queueId);
}

async function* expiredCuts(
  state: DerivedState,
  nowMs: number,
  pace: Pace,
): AsyncGenerator<readonly Cut[]> {
  const batches = new RemovalBatches(state, pace.queuesPerEntryMax);
  const [needs, { topics }] = [new Needs(state.tables, 'topicAge'), state.tables];
  for (const { topic: parent } of state.topics()) {
    await pace.step();
    const row = state.rows(maxRetentions).get({ topicNumber: state.topicNumber(parent) });
    if (row === null) continue;
    const prefixes: QueuePrefix[] = [];
    for (const prefix of prefixesOf(state, parent, nowMs - row.maxRetentionMs)) {
      prefixes.push(prefix);
      await pace.step();
    }
    let beforeOffset = endOf(prefixes);
    for (const topic of [parent, liteHomeOf(parent)].flatMap((name) => topics.get(name) ?? [])) {
      for (const offset of needs.keptOffsetsIn(topic, beforeOffset)) {
        beforeOffset = PhysicalOffset(Math.min(beforeOffset, offset));
        await pace.step();
      }
    }
    const losing = prefixes.filter(({ span }) => span !== null && span.first < beforeOffset);
    for (const topic of new Set(losing.map(({ topic }) => topic))) {
      yield* batches.add({ topic, beforeOffset });
    }
  }
  if (batches.rest.length > 0) yield batches.rest;
}

function* prefixesOf(
  state: DerivedState,
  parent: string,
  storedBeforeMs: number,
): Generator<QueuePrefix> {
  for (const topic of [parent, liteHomeOf(parent)]) {
    for (const queueId of queueIdsOf(state, topic)) {
      const offsetFrom = (at: number) =>
        state.queueUnitFrom(topic, queueId, at)?.physicalOffset ?? Number.POSITIVE_INFINITY;
      const end = state.firstMessage(
        topic,
        queueId,
        (unit) => unit.storeTimestampMs >= storedBeforeMs,
      );
      const last = state.queueUnitBefore(topic, queueId, end)?.physicalOffset;
      const span = last === undefined ? null : { first: offsetFrom(0), last };
      const messageCount = state.messageCount(topic, queueId, 0, end);
      yield { topic, queueId, end, messageCount, span, keptOffset: offsetFrom(end) };
    }
  }
}

/** The offset just past the prefixes, but never past a message outside them: a new leader's clock may be behind. */
function endOf(prefixes: readonly QueuePrefix[]): PhysicalOffset {
  let pastPurged = 0;
  let firstKept = Number.POSITIVE_INFINITY;
  for (const { span, keptOffset } of prefixes) {
    if (span !== null) pastPurged = Math.max(pastPurged, span.last + 1);
    firstKept = Math.min(firstKept, keptOffset);
  }
  return PhysicalOffset(Math.min(pastPurged, firstKept));
}

/** The cut for the topic and for its lite topics, each only if it removes a message. */
function cutsOf(state: DerivedState, { topic: parent, beforeOffset }: Cut): readonly Cut[] {
  return [parent, liteHomeOf(parent)].flatMap((topic) => {
    const removesAny = queueIdsOf(state, topic).some((queueId) => {
      const first = state.queueUnit(topic, queueId, state.queueRange(topic, queueId).min);
      return first !== null && first.physicalOffset < beforeOffset;
    });
    return removesAny ? [{ topic, beforeOffset }] : [];
  });
}

function messageCountOf(state: DerivedState, { topic, beforeOffset }: Cut): number {
  return queueIdsOf(state, topic).reduce((sum, queueId) => {
    const end = state.firstMessage(topic, queueId, (unit) => unit.physicalOffset >= beforeOffset);
    return sum + state.messageCount(topic, queueId, 0, end);
  }, 0);
}

/** What each consumer group loses of the topic and of its lite topics. */
async function discardsOf(
  context: GroupContext,
  { topic: parent, beforeOffset }: Cut,
): Promise<readonly Discard[]> {
  const { clock, state } = context;
  const discards: Discard[] = [];
  for (const topic of [parent, liteHomeOf(parent)]) {
    const ends = endsOf(state, topic, ({ physicalOffset }) => physicalOffset >= beforeOffset);
    await forEachInSlices(clock, groupsConsuming(state, topic), (group) => {
      const discard = discardOf(context, { group, topic }, ends);
      if (discardedCount(discard) > 0) discards.push(discard);
    });
  }
  return discards;
}
