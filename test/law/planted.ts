/** Ways to lose acknowledged messages, planted around today's broker. Release 0.2.0 had the first six. */
import { assert } from '../../src/base/assert.ts';
import { QueueOffset } from '../../src/base/units.ts';
import type { BrokerResponse, SendRequest } from '../../src/broker/common/broker-api.ts';
import { decodeSend } from '../../src/broker/common/drafts.ts';
import { deadLetterTopicOf } from '../../src/broker/common/names.ts';
import { type Broker, createBroker } from '../../src/broker/group/broker.ts';
import { findMessageAt } from '../../src/broker/group/core/messages/message-reader.ts';
import { OUTCOMES } from '../../src/broker/group/messaging/transactions/end-transaction.ts';
import { messageIdOf } from '../../src/protocol/message/message-record.ts';
import type { DerivedState } from '../../src/store/state/derived-state.ts';
import { NO_EPOCH } from '../../src/store/state/features/consumers/pull-epochs.ts';
import { queueResets } from '../../src/store/state/features/consumers/queue-resets.ts';
import { withOverrides } from '../stack/planted/with-overrides.ts';
import type { Plant } from './world/broker-node.ts';

/** Shows a planted bug a lone send of drafts as `send`. */
function decoding(serve: Broker['serve']): Broker['serve'] {
  return async (request, context) => {
    if (request.kind !== 'sendDrafts' || request.sends.length !== 1) return serve(request, context);
    const { drafts, sends, quotaUsers } = request;
    const send = decodeSend(drafts, sends[0]!);
    const sent = await serve({ kind: 'send', ...send, quotaUser: quotaUsers[0]?.user }, context);
    if (sent.kind !== 'sent') return sent;
    const outcomes = [{ number: 0, receipts: sent.receipts, message: '' }];
    return { kind: 'draftsSent', receipts: new Uint8Array(0), outcomes };
  };
}

/** A classic send with a known id is a repetition, whatever became of the first answer. */
export function guessesRepetitions(isGuessed: (request: SendRequest) => boolean): Plant {
  return (options) => {
    const unanswered = { kind: 'receiptFate', isHeard: false, isUnanswered: true };
    const askFront = ((request) =>
      request.kind === 'receiptHeard' && request.isDryRun === true
        ? Promise.resolve(unanswered)
        : options.askFront(request)) as typeof options.askFront;
    const broker = createBroker({ ...options, askFront });
    const serve: Broker['serve'] = (request, context) => {
      if (request.kind !== 'send' || !isGuessed(request)) return broker.serve(request, context);
      // Producer group and host. The rest is what tells a new send from a retry.
      const clientId = (request.clientId ?? '').split(' ', 2).join(' ');
      return broker.serve({ ...request, clientId }, context);
    };
    return withOverrides(broker, { serve: decoding(serve) });
  };
}

/** The leader takes it for a proof if no node knows of the first answer. So must the producer's node. */
export function dropsInDoubt(): Plant {
  return (options) => {
    const askFront = (async (request) => {
      const answer = await options.askFront(request);
      const isInDoubt = answer.kind === 'receiptFate' && !answer.isHeard;
      return isInDoubt ? { ...answer, isUnanswered: true } : answer;
    }) as typeof options.askFront;
    return createBroker({ ...options, askFront });
  };
}

/** A half message that is sent again gets the receipt of the one that was rolled back. */
export function repeatsRolledBackReceipts(): Plant {
  const answers = new Map<string, Extract<BrokerResponse, { kind: 'sent' }>>();
  return (options) => {
    const broker = createBroker(options);
    const serve: Broker['serve'] = async (request, context) => {
      const [message] = request.kind === 'send' ? request.messages : [];
      if (message?.isTransactional !== true) return broker.serve(request, context);
      const first = answers.get(message.messageId);
      const isRolledBack = first?.receipts.some(({ physicalOffset }) => {
        const hold = options.replica.state.holds.get(message.topic, physicalOffset);
        return hold?.outcome === OUTCOMES.rollback;
      });
      if (first !== undefined && isRolledBack === true) return first;
      const answer = await broker.serve(request, context);
      if (answer.kind === 'sent') answers.set(message.messageId, answer);
      return answer;
    };
    return withOverrides(broker, { serve: decoding(serve) });
  };
}

/** Nothing is written for a failure if the retry or dead-letter topic once got that message after as many attempts. */
export function takesOldCopiesForItsOwn(): Plant {
  const copies = new Set<string>();
  return (options) => {
    const broker = createBroker(options);
    const { replica } = options;
    const serve: Broker['serve'] = async (request, context) => {
      if (request.kind !== 'sendBack' || request.copy !== null)
        return broker.serve(request, context);
      const message = await findMessageAt(replica, request.physicalOffset);
      const group = replica.state.group(request.group);
      if (message === null || group === null) return broker.serve(request, context);
      const isDead = message.reconsumeTimes + 1 >= group.maxAttempts;
      const home = isDead ? deadLetterTopicOf(group) : group.group;
      const key = `${home} ${messageIdOf(message)} ${message.reconsumeTimes}`;
      if (copies.has(key)) return { kind: 'sentBack', isDead };
      const answer = await broker.serve(request, context);
      copies.add(key);
      return answer;
    };
    return withOverrides(broker, { serve });
  };
}

/** Retention by size knows only the topics in which a group has an offset. */
export function keepsOnlyPolledTopics(): Plant {
  return withState((state) => ({
    topics: () => {
      const polled = state.groups().flatMap(({ group }) => state.topicsOf(group));
      return state.topics().filter(({ topic }) => polled.includes(topic));
    },
  }));
}

/** A message is read where it was first written, also after retention has carried it forward. */
export function forgetsCopies(): Plant {
  return withState(() => ({ copyOf: () => null }));
}

/** A consumer may use the offsets of a deleted topic in the next one of its name. */
export function forgetsFormerQueues(): Plant {
  return withState((state) => ({
    pulling: withOverrides(state.pulling, {
      epoch: () => NO_EPOCH,
      reset: ({ group, topic, queueId }) => {
        if (state.topic(topic) === null) return null;
        const row = state
          .rows(queueResets)
          .get({ topicNumber: state.topicNumber(topic), group, queueId });
        return row === null ? null : QueueOffset(row.queueOffset);
      },
    }),
  }));
}

/** Only the leader's memory holds back a member that has missed a reset. */
export function forgetsPullEpochs(): Plant {
  return withState((state) => ({
    pulling: withOverrides(state.pulling, { epoch: () => NO_EPOCH }),
  }));
}

/** A follower moves a consumer to the end of the queue that the leader has named, past the messages that it lacks. */
export function skipsWhatItLacks(): Plant {
  return (options) => {
    const broker = createBroker(options);
    const serve: Broker['serve'] = async (request, context) => {
      const answer = await broker.serve(request, context);
      if (request.kind !== 'pull' || answer.kind !== 'pulled') return answer;
      const { next } = options.replica.state.queueRange(request.topic, request.queueId);
      return answer.nextOffset === Number(next)
        ? { ...answer, nextOffset: answer.queueEnd }
        : answer;
    };
    return withOverrides(broker, { serve });
  };
}

/** A follower takes a permit for its own topic of that name, also if it has missed the deletion. */
export function ignoresTopicNumbers(): Plant {
  return (options) => {
    const { replica, transport } = options;
    assert(transport !== undefined, 'a node of the simulation has peers');
    const call: typeof transport.call = async (address, asked, signal) => {
      const [{ request }, reply] = [asked, await transport.call(address, asked, signal)];
      if (request.kind !== 'pullPermit' || reply.kind !== 'answer') return reply;
      const { response } = reply;
      if (response.kind !== 'pullPermit' || response.topicNumber === null) return reply;
      const topicNumber = replica.state.topicNumber(request.topic);
      return { ...reply, response: { ...response, topicNumber } };
    };
    // Without leaderless reads the leader does not wait for a lagging follower, so only the permit protects.
    const reads = { 'follower-read-bytes': 1, 'leaderless-read-seconds': 0 };
    const ownSettings = withOverrides(options.ownSettings, reads);
    return createBroker({ ...options, ownSettings, transport: { ...transport, call } });
  };
}

export function withState(overridesOf: (state: DerivedState) => Partial<DerivedState>): Plant {
  return (options) => {
    const state = withOverrides(options.replica.state, overridesOf(options.replica.state));
    return createBroker({ ...options, replica: withOverrides(options.replica, { state }) });
  };
}
