/** The readers that keep their offsets themselves, as far as a conversion or a retirement has to wait for them. */
import type { Holding, Holdings } from '../../../../protocol/requests/moves.ts';
import { TRAIT } from '../../../../store/state/features/consumers/readers.ts';
import { broadcastersOf } from '../../../../store/state/features/keeping/broadcasters.ts';
import { readers } from '../../../../store/state/tables/consumers/reader-tables.ts';
import { PULL_LIMITS } from '../../../common/limits/pull.ts';
import { hasTrait, owedFromMs } from '../../core/consume/reader-starts.ts';
import type { GroupContext } from '../../core/context.ts';
import { firstStoredFrom } from '../../core/messages/queues.ts';
import { MOVES } from './limits.ts';

/** One consumer group's way of reading a topic. */
export interface Reader {
  readonly group: string;
  readonly isOrderly: boolean;
  readonly isKnownGrpcPuller: boolean;
  /** This field and the next two are filled only if the backlog is requested. */
  readonly isGrpcPuller: boolean;
  readonly isBroadcasting: boolean;
  readonly broadcasters: NonNullable<Holding['broadcasters']>;
}

export function readerOf(
  context: GroupContext,
  { group, topic }: { readonly group: string; readonly topic: string },
  withBacklog: boolean,
): Reader {
  const { state } = context;
  const has = (trait: number): boolean => hasTrait(state, group, topic, trait);
  return {
    group,
    isOrderly: has(TRAIT.orderly),
    isKnownGrpcPuller: has(TRAIT.grpcPull) && !has(TRAIT.skipsAtConversion),
    isGrpcPuller: withBacklog && mayPull(context, group, topic, TRAIT.grpcPull),
    isBroadcasting: withBacklog && state.pulling.isBroadcasting(group, topic) === true,
    broadcasters: withBacklog ? broadcastersIn(context, group, topic) : [],
  };
}

export function withReaders(
  context: GroupContext,
  holding: Holding,
  all: readonly Reader[],
): Holding {
  const namesOf = (is: (reader: Reader) => boolean) => all.filter(is).map(({ group }) => group);
  const broadcasting = namesOf((each) => each.isBroadcasting && holding.storedCount > 0);
  const broadcasters = all.flatMap((each) => each.broadcasters);
  const grpcPullers = namesOf((each) => each.isGrpcPuller);
  const knownGrpcPullers = namesOf((each) => each.isKnownGrpcPuller);
  return {
    ...holding,
    broadcasting: broadcastingOf(context, broadcasting, holding.topic),
    ...(broadcasters.length > 0 && { broadcasters }),
    ...(grpcPullers.length > 0 && { grpcPullers }),
    ...(all.some((each) => each.isOrderly) && { hasOrderlyReader: true }),
    ...(knownGrpcPullers.length > 0 && { knownGrpcPullers }),
  };
}

/** Consumer groups that pull a spread topic here with a client that does not send the broker name. */
export function namelessPullersOf(
  context: GroupContext,
): Pick<Holdings, 'namelessPullers' | 'knownNamelessPullers'> {
  const [running, known] = [new Set<string>(), new Set<string>()];
  for (const { group, topic, traits } of [...context.state.rows(readers).rows()]) {
    if (running.size === MOVES.waitsMax) break;
    if ((traits & TRAIT.namelessPull) === 0) continue;
    const isOpen = (traits & TRAIT.skipsAtRetirement) === 0 && context.state.topic(topic) !== null;
    if (isOpen && known.size < MOVES.waitsMax) known.add(group);
    if (mayPull(context, group, topic, TRAIT.namelessPull)) running.add(group);
  }
  return { namelessPullers: [...running], knownNamelessPullers: [...known] };
}

/** A new leader has seen no pulls yet, so it must assume that members pull. */
function mayPull(
  { clients, state, subscribers }: GroupContext,
  group: string,
  topic: string,
  trait: number,
): boolean {
  if (!hasTrait(state, group, topic, trait)) return false;
  return clients.leadingMs < PULL_LIMITS.silenceMsMax || subscribers.hasPulled(group, topic, trait);
}

/** Broadcasting members keep their own offsets, so only their pulls show their progress, and a new leader has seen none. */
function broadcastingOf(
  { clients, state, subscribers }: GroupContext,
  groups: readonly string[],
  topic: string,
): readonly string[] {
  if (groups.length === 0 || clients.leadingMs < PULL_LIMITS.silenceMsMax) return groups;
  const behind = subscribers.broadcastPullsOf(topic).filter(({ queueId, queueOffset }) => {
    const { min, next } = state.queueRange(topic, queueId);
    const end = state.layout(topic)?.queues[queueId]?.open?.localFirst ?? next;
    return Math.max(min, queueOffset) < end;
  });
  return [...new Set(behind.map(({ group }) => group))];
}

function broadcastersIn(
  { state, subscribers }: GroupContext,
  group: string,
  topic: string,
): Reader['broadcasters'] {
  const members = broadcastersOf(state.tables, group, topic);
  if (members.length === 0) return [];
  const queueIds = Array.from({ length: state.topic(topic)?.queueCount ?? 0 }, (_, id) => id);
  const pulls = subscribers.broadcastPullsOf(topic);
  const running = new Set(pulls.map(({ clientId, group }) => `${group} ${clientId}`));
  const pulled = new Map(
    pulls.map((each) => [`${each.queueId} ${each.group} ${each.clientId}`, each.queueOffset]),
  );
  return members.map((member) => {
    const { clientId } = member;
    const fromMs = owedFromMs(state, member) ?? 0;
    const isOwed = queueIds.some(
      (queueId) =>
        !pulled.has(`${queueId} ${group} ${clientId}`) &&
        firstStoredFrom(state, topic, queueId, fromMs) < state.queueRange(topic, queueId).next,
    );
    const isBehind = queueIds.some((queueId) => {
      const { min, next } = state.queueRange(topic, queueId);
      return Math.max(min, pulled.get(`${queueId} ${group} ${clientId}`) ?? 0) < next;
    });
    const isRunning = running.has(`${group} ${clientId}`);
    return { group, clientId, isRunning, isOwed, ...(isBehind && { isBehind }) };
  });
}
