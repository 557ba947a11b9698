/** `send` and `consume` use the client for applications, on the clients' port, so they meet the same admission. */
import { chosenGroup } from '../../client/admin-client.ts';
import type { NewMessage, Receipt } from '../../client/messaging/messages.ts';
import type { MessagingClient } from '../../client/messaging/messaging-client.ts';
import { type ErrorReason, MessagingError } from '../../client/messaging/messaging-error.ts';
import { BrokerError, type OutgoingMessage } from '../../protocol/broker-api.ts';
import { BROKER_ERROR_CODES, type BrokerErrorCode } from '../../protocol/broker-error.ts';
import type { Invocation } from '../invocation/invocation.ts';

/** Broker groups that are asked for their nodes at once. The first answer counts. */
const ASKED_GROUPS_MAX = 3;

export interface Messaging {
  readonly mq: MessagingClient;
  /** False if the broker group that was asked lacks the topic. */
  readonly hasTopic: boolean;
  /** A receipt without the name of its broker group, where that goes without saying. */
  shown(receipt: Receipt): Receipt;
}

/** @param named calls go only to this broker group @throws BrokerError in place of each MessagingError */
export async function withMessaging<Result>(
  invocation: Invocation,
  { topic, named }: { readonly topic: string; readonly named?: string | undefined },
  work: (messaging: Messaging) => Promise<Result>,
): Promise<Result> {
  const { environment, signal, timeoutMs } = invocation;
  const client = invocation.client();
  const { directory } = client;
  const holders =
    named === undefined ? await directory.holdersOf(topic) : [await chosenGroup(directory, named)];
  // Nodes may be given by their raft addresses, and this call refuses a cluster that is too old.
  const asking = holders
    .slice(0, ASKED_GROUPS_MAX)
    .map(({ group }) => client.askGroup(group, { kind: 'topicRoute', topic }, { signal }));
  const { route } = await Promise.any(asking).catch(() => asking[0]!); // there is a holder
  const registered = holders.flatMap(({ nodes }) => nodes.flatMap(({ grpc }) => grpc ?? []));
  const seeds = [...new Set([...route.nodes.map(({ grpcAddress }) => grpcAddress), ...registered])];
  const brokerGroup = named !== undefined || directory.isFixed ? route.group : undefined;
  const mq = environment.openMessaging({ seeds, timeoutMs, brokerGroup, hasWideLimits: true });
  const isTold = (named !== undefined && !directory.isFixed) || directory.hasSeveral;
  const shown = (receipt: Receipt): Receipt =>
    isTold || receipt.brokerGroup !== route.group ? receipt : { ...receipt, brokerGroup: null };
  try {
    return await work({ mq, hasTopic: route.topic !== null, shown });
  } catch (error) {
    throw error instanceof MessagingError ? brokerErrorOf(error) : error;
  } finally {
    await mq.close();
  }
}

/** For a refusal by the endpoint itself, or by 0.6.0, which names no class. */
const CODE_OF_REASON: Readonly<Partial<Record<ErrorReason, BrokerErrorCode>>> = {
  unavailable: 'timeout',
  busy: 'busy',
  unauthenticated: 'unauthenticated',
  forbidden: 'forbidden',
  topicNotFound: 'topicNotFound',
  groupNotFound: 'groupNotFound',
};

export function brokerErrorOf({ isInDoubt, message, reason, status }: MessagingError): BrokerError {
  const told = BROKER_ERROR_CODES.find((code) => code === status?.error);
  const code =
    isInDoubt && told !== 'internal' ? 'timeout' : (told ?? CODE_OF_REASON[reason] ?? 'badRequest');
  const why = status?.reason ? { code: status.reason, values: status.values ?? {} } : undefined;
  return new BrokerError(code, message, { reason: why });
}

export function newMessageOf(message: OutgoingMessage): NewMessage {
  const { body, deliverAtMs, keys, messageGroup, priority, tag, topic, userProperties } = message;
  return {
    topic,
    body,
    keys,
    properties: userProperties,
    ...(tag !== null && { tag }),
    ...(messageGroup !== undefined && { messageGroup }),
    ...(priority !== undefined && { priority }),
    ...(deliverAtMs !== undefined && { deliverAt: new Date(Math.max(0, deliverAtMs)) }),
  };
}
