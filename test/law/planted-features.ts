/** Bugs in one kind of message each, planted in what a broker sees of its replica, its front or its requests. */

import type { AskFront } from '../../src/broker/common/front-requests.ts';
import { type Broker, createBroker } from '../../src/broker/group/broker.ts';
import { deliveriesIn } from '../../src/protocol/requests/consume.ts';
import type { Replica } from '../../src/replica/replica.ts';
import type { DerivedState } from '../../src/store/state/derived-state.ts';
import { encodeCommandRecord } from '../../src/store/state/features/commands.ts';
import { replays } from '../../src/store/state/features/dead-letters/replay-table.ts';
import type { HoldsView } from '../../src/store/state/features/holds/holds-view.ts';
import { recordsOf } from '../../src/store/state/features/records.ts';
import type { Hold } from '../../src/store/state/tables/holds/hold-table.ts';
import { liteSubscriptions } from '../../src/store/state/tables/lite/lite-topics.ts';
import { withOverrides } from '../stack/planted/with-overrides.ts';
import type { Plant } from './world/broker-node.ts';

/** More than clocks differ. */
const EARLY_MS = 2_000;
/** Longer than a question travels. */
const AGAIN_MS = 15_000;
const COUNT_MAX = 1_000;

export function inReplica(wrap: (replica: Replica) => Replica): () => Plant {
  return () => (options) => createBroker({ ...options, replica: wrap(options.replica) });
}

function inRequests(wrap: (serve: Broker['serve']) => Broker['serve']): Plant {
  return (options) => {
    const broker = createBroker(options);
    return withOverrides(broker, { serve: wrap(broker.serve.bind(broker)) });
  };
}

/** Whatever a producer decides, its message is delivered. */
export function commitsAlways(): Plant {
  return inRequests((serve) => (request, context) => {
    const isEnd = request.kind === 'transactionEnd';
    return serve(isEnd ? { ...request, decision: 'commit' } : request, context);
  });
}

/** The leader is not told the filters of classic members. */
export function forgetsMemberFilters(): Plant {
  return inRequests((serve) => (request, context) => {
    if (request.kind !== 'membersReport') return serve(request, context);
    const groups = request.groups.map(({ clientIds, group }) => ({ clientIds, group }));
    return serve({ ...request, groups }, context);
  });
}

/** A pause is answered, and not recorded. */
export function forgetsPauses(): Plant {
  return inRequests((serve) => (request, context) => {
    const isChange = request.kind === 'groupChange';
    return serve(isChange ? { ...request, isPaused: false } : request, context);
  });
}

/** A message that is put back is answered with OK, and not stored. */
export function dropsPutBacks(): Plant {
  return inRequests((serve) => (request, context) => {
    const isPutBack = request.kind === 'putBack';
    return serve(isPutBack ? { ...request, isDryRun: true } : request, context);
  });
}

/** The account does not say where purged messages were. */
export function hidesPurgedPlaces(): Plant {
  return inRequests(
    (serve) => (request, context) =>
      serve(request.kind === 'topicLosses' ? { ...request, withPlaces: false } : request, context),
  );
}

/** An offset id finds no message that still waits. */
export function overlooksWaiting(): Plant {
  return inRequests((serve) => (request, context) => {
    const isLookUp = request.kind === 'findByPlace';
    return serve(isLookUp ? { ...request, withWaiting: false } : request, context);
  });
}

/** A request acts on whatever has its name. */
export function ignoresIds(): Plant {
  return inRequests((serve) => (request, context) => {
    const isNamed = 'ids' in request && request.kind !== 'idsKnown';
    return serve(isNamed ? { ...request, ids: undefined } : request, context);
  });
}

/** The leader takes a client that is gone for one that lives, and so blames all that it held. */
export function hearsTheDead(): Plant {
  return (options) =>
    inRequests((serve) => (request, context) => {
      if (request.kind !== 'clientGone' && request.kind !== 'connectionLost')
        return serve(request, context);
      const hear = () => {
        options.clock.setTimer(EARLY_MS, hear);
        const seen = serve({ ...request, kind: 'clientSeen' }, context);
        return seen.catch(() => ({ kind: 'noted' }) as const);
      };
      return hear();
    })(options);
}

/** The leader renews what it has answered, whether a node holds it or not. */
export function renewsUnasked(): Plant {
  return (options) =>
    inRequests((serve) => async (request, context) => {
      const answer = await serve(request, context);
      if (request.kind !== 'receive' || answer.kind !== 'received') return answer;
      const handles = deliveriesIn(answer).map(({ handle }) => handle);
      const renew = { kind: 'renew', group: request.group, topic: request.topic, handles } as const;
      if (handles.length > 0)
        options.clock.setTimer(2 * AGAIN_MS, () => void serve(renew, context).catch(() => null));
      return answer;
    })(options);
}

/** A recall is answered with OK, even if it is too late. */
export function recallsAtOnce(): Plant {
  return inRequests((serve) => async (request, context) => {
    const answer = serve(request, context);
    if (request.kind !== 'recall') return answer;
    return answer.catch(() => ({ kind: 'recalled', messageId: '' }));
  });
}

/** A node repeats each question about a transaction, without asking whether it is still open. */
export function asksAgain(): Plant {
  return (options) => {
    const askFront: AskFront = (request) => {
      if (request.kind === 'transactionCheck')
        options.clock.setTimer(AGAIN_MS, () => void options.askFront(request));
      return options.askFront(request);
    };
    return createBroker({ ...options, askFront });
  };
}

/** A leader that takes every message for a new one, although the log has its id. */
export function takesDraftsForNew(replica: Replica): Replica {
  const state = withOverrides(replica.state, { maybeKnownIds: () => [] });
  return withOverrides(replica, { state });
}

/** A broker that takes what one member of a group subscribes to for what all of them do. */
export function givesToAnybody(replica: Replica): Replica {
  const { state } = replica;
  const rows: DerivedState['rows'] = (form) => {
    const table = state.rows(form);
    if (form.prefix !== liteSubscriptions.prefix) return table;
    // Without the client.
    const ofAll = (first: object = {}) =>
      table.rows(Object.fromEntries(Object.entries(first).slice(0, 2)) as never);
    return withOverrides(table, { rows: ofAll });
  };
  return withOverrides(replica, { state: withOverrides(state, { rows }) });
}

/** A leader that remembers its own replays and none of those before. */
export function forgetsOlderReplays(replica: Replica): Replica {
  const { state } = replica;
  /** Letters that were looked for before their replay, each with the term. */
  const own = new Set<string>();
  const rows: typeof state.rows = (form) => {
    const table = state.rows(form);
    if (form.prefix !== replays.prefix) return table;
    return withOverrides(table, {
      get: (key) => {
        const found = table.get(key);
        const name = `${replica.status().term} ${JSON.stringify(key)}`;
        if (found === null) own.add(name);
        return own.has(name) ? found : null;
      },
    });
  };
  return withOverrides(replica, { state: withOverrides(state, { rows }) });
}

/** Retention that gives up what waits, when that lies where the log is to lose its beginning. */
export function givesUpWhatWaits(replica: Replica): Replica {
  const { state } = replica;
  const { holds } = state;
  // Nothing is in the way, and nothing is written again.
  const blind = withOverrides(holds, { before: () => [], firstOffset: () => null });
  return withOverrides(replica, {
    state: withOverrides(state, { holds: blind }),
    propose: async (proposal, onQueued) => {
      const [record] = recordsOf(proposal.records);
      if (record?.kind === 'command' && record.command.kind === 'advanceLogStart') {
        for (const { topic, holdId } of holds.before(record.command.physicalOffset, COUNT_MAX)) {
          const end = { kind: 'holdEnd', topic, holds: [{ holdId }], outcome: '' } as const;
          const records = encodeCommandRecord({ ...end, knownUntilMs: 0 });
          await replica.propose({ records, messageRecordAt: [] });
        }
      }
      return replica.propose(proposal, onQueued);
    },
  });
}

/** A broker to which no message group looks busy. */
export function seesNothingInFlight(replica: Replica): Replica {
  const { state } = replica;
  const inFlightOf: typeof state.inFlightOf = (group, topic, queueId) => {
    const held = state.inFlightOf(group, topic, queueId);
    return { ...held, order: withOverrides(held.order, { inFlight: () => [] }) };
  };
  return withOverrides(replica, { state: withOverrides(state, { inFlightOf }) });
}

export function deliversEarly(replica: Replica): Replica {
  return withHolds(replica, (holds) => ({
    earliestMs: (kind) => {
      const dueMs = holds.earliestMs(kind);
      return dueMs === null ? null : dueMs - EARLY_MS;
    },
    topicsDue: (kind, atMs) => holds.topicsDue(kind, atMs + EARLY_MS),
    due: (topic, kind, atMs, countMax) => holds.due(topic, kind, atMs + EARLY_MS, countMax),
  }));
}

/** Messages that were due earlier are delivered again with those that are due now. */
export function deliversTwice(replica: Replica): Replica {
  const lastByTopic = new Map<string, readonly Hold[]>();
  return withHolds(replica, (holds) => ({
    due: (...args) => {
      const due = holds.due(...args);
      const key = args.slice(0, 2).join();
      const last = lastByTopic.get(key) ?? [];
      const again = last.filter((hold) => due.every(({ holdId }) => holdId !== hold.holdId));
      lastByTopic.set(key, due);
      return [...due, ...again];
    },
  }));
}

function withHolds(replica: Replica, change: (holds: HoldsView) => Partial<HoldsView>): Replica {
  const { state } = replica;
  const holds = withOverrides(state.holds, change(state.holds));
  return withOverrides(replica, { state: withOverrides(state, { holds }) });
}
