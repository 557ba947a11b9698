/**
 * Reads the table of readers (store/state/features/consumers/readers.ts), and makes the commands that change it.
 *
 * A classic client chooses where it starts in a queue in which it has no offset, by default at the end. That is right for
 * a new consumer. One that only learns of the queue late would skip what was stored there meanwhile.
 */

import type { OffsetGetRequest } from '../../../../protocol/requests/pull.ts';
import type { ToldReader } from '../../../../protocol/requests/span-order.ts';
import { isFixed } from '../../../../protocol/topic-layout.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import type { Command } from '../../../../store/state/features/commands.ts';
import { pulledQueues } from '../../../../store/state/features/consumers/pulled-queues.ts';
import {
  digitsOf,
  queueBitsOf,
  TRAIT,
} from '../../../../store/state/features/consumers/readers.ts';
import { staleFiles } from '../../../../store/state/features/consumers/stale-files.ts';
import { readers } from '../../../../store/state/tables/consumers/reader-tables.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { NAME_LIMITS } from '../../../common/limits/metadata.ts';
import { READERS as LIMITS } from '../../../common/limits/pull.ts';
import { groupOfRetryTopic, isLiteHome, TOOLS_GROUP } from '../../../common/names.ts';
import type { LeaderTime } from '../leader/leader-time.ts';

interface Sources {
  readonly groupId: string;
  readonly state: DerivedState;
  readonly time: LeaderTime;
}

export interface ReaderKey {
  readonly group: string;
  readonly topic: string;
  /** Empty for a clustering group. */
  readonly clientId: string;
}

/** The facts that are recorded about a reader. */
export interface ReaderFacts extends ReaderKey {
  readonly sinceMs: number;
  readonly traits?: number;
  /** A bit for each queue in which the reader has an offset. */
  readonly queueBits?: bigint;
}

/** @returns the store time from which the reader is owed every message; null if it is unknown here */
export function owedFromMs(state: DerivedState, key: ReaderKey): number | null {
  // A consumer group is owed all its retries.
  if (groupOfRetryTopic(key.topic) === key.group) return 0;
  const sinceMs = sinceMsOf(state, key);
  if (sinceMs === null) return null;
  const isTold = ((state.rows(readers).get(key)?.traits ?? 0) & TRAIT.told) !== 0;
  return isTold ? Math.max(0, sinceMs - LIMITS.clockSkewMs) : sinceMs + 1;
}

/** null: the reader is unknown here. */
export function sinceMsOf(state: DerivedState, key: ReaderKey): number | null {
  return state.rows(readers).get(key)?.sinceMs ?? firstPullMs(state, key);
}

/**
 * Like {@link owedFromMs}, but null for a queue that a broadcasting member has begun, unless its file is stale.
 * An unknown member begins now.
 */
export function owedFromMsIn(
  { groupId, state, time }: Sources,
  request: OffsetGetRequest,
): number | null {
  const { broadcaster: clientId, group, queueId, topic } = request;
  if (clientId === undefined) return owedFromMs(state, { group, topic, clientId: '' });
  checkClientId(clientId);
  const key = { group, topic, clientId };
  const hasBegun = ((begunQueueBits(state, groupId, key) >> BigInt(queueId)) & 1n) === 1n;
  if (!hasBegun) return owedFromMs(state, key) ?? time.nowMs() + 1;
  // Subtract 1 ms, because its first message may have been stored in the millisecond in which the member began.
  return mayBeStale(state, groupId, key, request)
    ? Math.max(0, (owedFromMs(state, key) ?? 0) - 1)
    : null;
}

/** The successor of a fixed topic's home knows that a member's file is stale, but learns the offsets only from the member. */
function mayBeStale(
  state: DerivedState,
  here: string,
  key: ReaderKey,
  { fileOffset, queueId }: OffsetGetRequest,
): boolean {
  if (fileOffset === undefined) return false;
  const row = state.rows(staleFiles).get({ ...key, queueId });
  if (row !== null) return row.offset === fileOffset;
  const layout = state.layout(key.topic);
  const traits = state.rows(readers).get(key)?.traits ?? 0;
  return isFixed(layout) && layout.placement.home !== here && (traits & TRAIT.staleFile) !== 0;
}

/** @throws BrokerError badRequest */
export function checkClientId(clientId: string): void {
  if (clientId !== '' && clientId.length <= NAME_LIMITS.clientIdLengthMax) return;
  throw new BrokerError(
    'badRequest',
    `A client id has ${clientId.length} characters; 1 to ${NAME_LIMITS.clientIdLengthMax} are allowed.`,
  );
}

/** Time of the first pull, for a clustering group that began below the feature level of the table. */
function firstPullMs(state: DerivedState, { clientId, group, topic }: ReaderKey): number | null {
  if (clientId !== '') return null;
  const rows = state.rows(pulledQueues).rows({ topicNumber: state.topicNumber(topic), group });
  const times = [...rows].map(({ sinceMs }) => sinceMs);
  return times.length === 0 ? null : Math.min(...times);
}

/** The queues, as clients of this broker group see them now, in which a broadcasting member has an offset. */
function begunQueueBits(state: DerivedState, here: string, key: ReaderKey): bigint {
  const row = state.rows(readers).get(key);
  if (row?.topicNumber !== state.topicNumber(key.topic)) return 0n;
  const layout = state.layout(key.topic);
  if (!isFixed(layout)) return queueBitsOf(row.ownQueues);
  // The queues of a converted topic are those that its home had.
  const inherited = layout.placement.home === here ? queueBitsOf(row.ownQueues) : 0n;
  return queueBitsOf(row.fixedQueues) | inherited;
}

export function hasTrait(state: DerivedState, group: string, topic: string, trait: number) {
  return ((state.rows(readers).get({ group, topic, clientId: '' })?.traits ?? 0) & trait) !== 0;
}

/** Whether the clustering group began to read an earlier topic of this name. */
export function isOlderThanTopic(state: DerivedState, group: string, topic: string): boolean {
  const row = state.rows(readers).get({ group, topic, clientId: '' });
  if (row === null) return false;
  return row.topicNumber !== state.topicNumber(topic) || (row.traits & TRAIT.formerTopic) !== 0;
}

/** What other broker groups need to know of the consumer group's readers. */
export function readersToTell(
  state: DerivedState,
  here: string,
  { group, topic }: Omit<ReaderKey, 'clientId'>,
): readonly ToldReader[] {
  const told = [...state.rows(readers).rows({ group, topic })].map((row) => {
    const bits = isFixed(state.layout(topic)) ? begunQueueBits(state, here, row) : 0n;
    const { clientId, sinceMs, traits } = row;
    const shared = traits & (TRAIT.orderly | TRAIT.staleFile);
    return { clientId, sinceMs, traits: shared, fixedQueues: digitsOf(bits) };
  });
  const isBroadcasting = state.pulling.isBroadcasting(group, topic) === true;
  if (told.length > 0 || isBroadcasting) return told;
  const sinceMs = firstPullMs(state, { group, topic, clientId: '' });
  return sinceMs === null ? [] : [{ clientId: '', sinceMs, traits: 0, fixedQueues: '' }];
}

/** @returns nothing if the table has these facts; null if it has no room for this broadcasting member */
export function readerCommands(state: DerivedState, facts: ReaderFacts): readonly Command[] | null {
  const { clientId, group, queueBits = 0n, topic, traits = 0 } = facts;
  if (group === TOOLS_GROUP) return [];
  const known = state.rows(readers).get(facts);
  const hasNoStart = groupOfRetryTopic(topic) !== null || isLiteHome(topic);
  if (hasNoStart && (traits & TRAIT.namelessPull) === 0) return [];
  // Bits that another broker group has told are always those of fixed queues.
  const isShared = (traits & TRAIT.told) !== 0 || isFixed(state.layout(topic));
  const name = isShared ? 'fixedQueues' : 'ownQueues';
  const knownBits = known?.topicNumber === state.topicNumber(topic) ? queueBitsOf(known[name]) : 0n;
  const hasNews = (queueBits & ~knownBits) !== 0n || traits & ~TRAIT.told & ~(known?.traits ?? 0);
  if (known !== null && known.sinceMs <= facts.sinceMs && !hasNews) return [];
  const forgotten = known === null ? roomFor(state, facts) : [];
  if (forgotten === null) return null;
  const sinceMs = Math.min(facts.sinceMs, firstPullMs(state, facts) ?? facts.sinceMs);
  const queues = { ownQueues: '', fixedQueues: '', [name]: digitsOf(queueBits) };
  return [{ kind: 'readerPut', group, topic, clientId, sinceMs, traits, ...queues, forgotten }];
}

/** Only readers of deleted topics make room: a member that was forgotten would skip messages. @returns null: there is no room */
function roomFor(
  state: DerivedState,
  { clientId, group }: ReaderKey,
): readonly Omit<ReaderKey, 'group'>[] | null {
  const isDeleted = ({ topic }: ReaderKey): boolean => state.topic(topic) === null;
  const counted = [...state.rows(readers).rows({ group })].filter(
    (row) => row.clientId !== '' || isDeleted(row),
  );
  if (counted.length < LIMITS.perGroupMax) return [];
  const unused = counted.find(isDeleted);
  if (unused !== undefined) return [{ topic: unused.topic, clientId: unused.clientId }];
  return clientId === '' ? [] : null;
}
