/** The requests that this port serves. All others are refused. */

import { brokerError } from '../../../protocol/failures/errors.ts';
import { worded } from '../../../protocol/failures/reasons.ts';
import {
  RESPONSE_CODE as CODE,
  REQUEST_CODE as REQUEST,
} from '../../../protocol/remoting/codes.ts';
import type { Frame } from '../../../protocol/remoting/frame.ts';
import { sortedFieldsOf } from '../../../protocol/remoting/object-fields.ts';
import { type Action, type Needs, onCluster, onGroup } from '../../../protocol/security/access.ts';
import { BrokerError, type BrokerGateway } from '../../common/broker-api.ts';
import type { AccessGate, Principal } from '../access/access-gate.ts';
import { authorizedGateway } from '../access/authorized-gateway.ts';
import {
  createUser,
  deleteRules,
  deleteUser,
  getRules,
  getUser,
  listRules,
  listUsers,
  putRules,
  updateUser,
} from './admin/access-admin.ts';
import { getBrokerConfig, updateBrokerConfig } from './admin/broker-config.ts';
import {
  getAllProducers,
  getConsumerConnections,
  getProducerConnections,
} from './admin/connections.ts';
import {
  getBrokerConsumeStats,
  getConsumeStats,
  getSubscription,
  getTopicsOfGroup,
  resetOffset,
} from './admin/consumer-group-admin.ts';
import {
  deleteGroup,
  getAllGroupConfig,
  getGroupConfig,
  putGroup,
} from './admin/consumer-group-config.ts';
import { consumeDirectly, getConsumerRunningInfo } from './admin/consumer-relay.ts';
import { deleteGroups, deleteTopics, putGroups, putTopics } from './admin/list-admin.ts';
import { getRuntimeInfo } from './admin/node-admin.ts';
import { getConsumeTimeSpans, viewStatistic } from './admin/statistics.ts';
import {
  deleteTopic,
  getAllTopicConfig,
  getGroupsOfTopic,
  getTopicConfig,
  getTopicStats,
  putTopic,
} from './admin/topic-admin.ts';
import { busyRefusal, jsonAnswer, NoAnswer, Refusal } from './answer.ts';
import { decodeHeartbeat, type Heartbeat } from './clients/heartbeat-body.ts';
import {
  checkClientConfig,
  consumerList,
  heartbeat,
  unregisterClient,
} from './consume/membership.ts';
import {
  earliestStoreTime,
  maxOffset,
  minOffset,
  offsetByTime,
  queryConsumerOffset,
  updateConsumerOffset,
} from './consume/offsets.ts';
import {
  acknowledge,
  acknowledgeBatch,
  awaitMessages,
  changeInvisibleTime,
  popMessages,
} from './consume/popping.ts';
import { pullMessage } from './consume/pulling.ts';
import { queryAssignment, setRequestMode } from './consume/queue-assignment.ts';
import { lockQueues, unlockQueues } from './consume/queue-locks.ts';
import type { Environment, Handler, Peer } from './environment.ts';
import { signatureOfFields } from './frame-signature.ts';
import { queryMessage, viewMessageById } from './queries.ts';
import { recallMessage } from './recalling.ts';
import { sendReply } from './replying.ts';
import { sendMessageBack } from './send-back.ts';
import { sendMessage } from './sending.ts';
import { endTransaction } from './transactions.ts';

/** Requests of tools that do not apply to these brokers. Each refusal says what to use instead. */
const CLEANUP =
  'The broker group deletes old messages and their indexes by itself, as its retention settings say.';
const REPLICATION = 'Replicas follow Raft. Their state is shown by: mq-raft status.';

/** Message templates by RocketMQ's request code. */
const MESSAGE_TEMPLATES: ReadonlyMap<number, string> = new Map([
  [223, 'The offsets of a consumer group are shown by: mq-raft group describe GROUP.'],
  [306, CLEANUP],
  [316, CLEANUP],
  [321, 'Queues have no files of their own. To read one: mqadmin printMsgByQueue.'],
  [329, CLEANUP],
  [513, 'There are no static topics. Use a fixed one: mq-raft topic create NAME --fixed.'],
  [907, REPLICATION],
  [908, REPLICATION],
  [1007, REPLICATION],
]);

function refusalOf(code: number): string {
  return MESSAGE_TEMPLATES.get(code) ?? `request type ${code} not supported`;
}

const HANDLERS: ReadonlyMap<number, Handler> = new Map([
  [REQUEST.sendMessage, sendMessage],
  [REQUEST.sendMessageV2, sendMessage],
  [REQUEST.sendBatchMessage, sendMessage],
  [REQUEST.consumerSendMessageBack, sendMessageBack],
  [REQUEST.pullMessage, pullMessage],
  [REQUEST.litePullMessage, pullMessage],
  [REQUEST.queryConsumerOffset, queryConsumerOffset],
  [REQUEST.updateConsumerOffset, updateConsumerOffset],
  [REQUEST.searchOffsetByTimestamp, offsetByTime],
  [REQUEST.getMaxOffset, maxOffset],
  [REQUEST.getMinOffset, minOffset],
  [REQUEST.heartbeat, heartbeat],
  [REQUEST.unregisterClient, unregisterClient],
  [REQUEST.getConsumerList, consumerList],
  [REQUEST.lockQueues, lockQueues],
  [REQUEST.unlockQueues, unlockQueues],
  [REQUEST.endTransaction, endTransaction],
  [REQUEST.queryMessage, queryMessage],
  [REQUEST.viewMessageById, viewMessageById],
  [REQUEST.putTopic, putTopic],
  [REQUEST.deleteTopicInBroker, deleteTopic],
  [REQUEST.getTopicConfig, getTopicConfig],
  [REQUEST.getAllTopicConfig, getAllTopicConfig],
  [REQUEST.getTopicStats, getTopicStats],
  [REQUEST.getGroupsOfTopic, getGroupsOfTopic],
  [REQUEST.putGroup, putGroup],
  [REQUEST.deleteGroup, deleteGroup],
  [REQUEST.getAllGroupConfig, getAllGroupConfig],
  [REQUEST.getGroupConfig, getGroupConfig],
  [REQUEST.getConsumeStats, getConsumeStats],
  [REQUEST.getConsumerConnections, getConsumerConnections],
  [REQUEST.getProducerConnections, getProducerConnections],
  [REQUEST.resetOffset, resetOffset],
  [REQUEST.getBrokerRuntimeInfo, getRuntimeInfo],
  [REQUEST.getBrokerConfig, getBrokerConfig],
  [REQUEST.updateBrokerConfig, updateBrokerConfig],
  [REQUEST.getBrokerConsumeStats, getBrokerConsumeStats],
  [REQUEST.getAllProducers, getAllProducers],
  [REQUEST.getTopicsOfGroup, getTopicsOfGroup],
  [REQUEST.getSubscription, getSubscription],
  [REQUEST.getConsumerRunningInfo, getConsumerRunningInfo],
  [REQUEST.consumeDirectly, consumeDirectly],
  [REQUEST.putTopics, putTopics],
  [REQUEST.putGroups, putGroups],
  [REQUEST.deleteTopics, deleteTopics],
  [REQUEST.deleteGroups, deleteGroups],
  [REQUEST.recallMessage, recallMessage],
  [REQUEST.getEarliestStoreTime, earliestStoreTime],
  [REQUEST.sendReply, sendReply],
  [REQUEST.sendReplyV2, sendReply],
  [REQUEST.queryAssignment, queryAssignment],
  [REQUEST.setRequestMode, setRequestMode],
  [REQUEST.popMessage, popMessages],
  [REQUEST.ackMessage, acknowledge],
  [REQUEST.batchAckMessage, acknowledgeBatch],
  [REQUEST.changeInvisibleTime, changeInvisibleTime],
  [REQUEST.notification, awaitMessages],
  [REQUEST.createUser, createUser],
  [REQUEST.updateUser, updateUser],
  [REQUEST.deleteUser, deleteUser],
  [REQUEST.getUser, getUser],
  [REQUEST.listUsers, listUsers],
  [REQUEST.createAcl, putRules],
  [REQUEST.updateAcl, putRules],
  [REQUEST.deleteAcl, deleteRules],
  [REQUEST.getAcl, getRules],
  [REQUEST.listAcl, listRules],
  // Timers and half messages have no topics of their own here.
  [REQUEST.getBrokerSystemTopics, async () => jsonAnswer({ topicList: [] })],
  [REQUEST.checkClientConfig, checkClientConfig],
  [REQUEST.viewStatistic, viewStatistic],
  [REQUEST.getConsumeTimeSpans, getConsumeTimeSpans],
]);

/**
 * Permissions for the requests that this node answers from its own sessions. All others become broker requests, whose
 * declarations state their permissions.
 */
const NEEDS = new Map<number, (request: Frame) => Needs>([
  [REQUEST.heartbeat, ({ body }) => membership(decodeHeartbeat(body))],
  [REQUEST.getConsumerList, ofGroup('consumerGroup', 'sub')],
  [REQUEST.getConsumerConnections, ofGroup('consumerGroup', 'get')],
  [REQUEST.getProducerConnections, () => [onCluster('get')]],
  [REQUEST.getAllProducers, () => [onCluster('get')]],
  [REQUEST.getBrokerConfig, () => [onCluster('get')]],
  [REQUEST.viewStatistic, () => [onCluster('get')]],
  [REQUEST.getSubscription, ofGroup('group', 'get')],
  // The answer of a Java consumer lists its settings and threads.
  [REQUEST.getConsumerRunningInfo, () => 'operator'],
  [REQUEST.consumeDirectly, () => 'operator'],
  // These are authorized before their bodies are read, so that a malformed attempt is audited too.
  [REQUEST.createAcl, () => 'operator'],
  [REQUEST.updateAcl, () => 'operator'],
  [REQUEST.updateBrokerConfig, () => 'operator'],
]);

/** Joining a consumer group takes queues from the other members, so it needs a permission. */
function membership(heartbeat: Heartbeat | null): Needs {
  return Array.from(heartbeat?.consumerGroups.keys() ?? [], (group) => onGroup(group, 'sub'));
}

function ofGroup(name: string, action: Action): (request: Frame) => Needs {
  return ({ fields }) => [onGroup(fields.get(name) ?? '', action)];
}

/** Without access control, these requests skip the gate. All others pass it, so that remote administration is refused. */
const MESSAGING: ReadonlySet<number> = new Set([
  REQUEST.sendMessage,
  REQUEST.sendMessageV2,
  REQUEST.sendBatchMessage,
  REQUEST.endTransaction,
  REQUEST.pullMessage,
  REQUEST.litePullMessage,
  REQUEST.updateConsumerOffset,
  REQUEST.popMessage,
  REQUEST.ackMessage,
  REQUEST.batchAckMessage,
  REQUEST.heartbeat,
  REQUEST.viewMessageById,
]);

export function isServed(code: number): boolean {
  return HANDLERS.has(code);
}

export function isSend({ code }: Frame): boolean {
  return HANDLERS.get(code) === sendMessage;
}

/** May throw instead of rejecting. */
export const dispatch: Handler = (request, peer, environment) => {
  const handler = HANDLERS.get(request.code);
  if (handler === undefined) throw new Refusal(CODE.notSupported, refusalOf(request.code));
  if (!needsGate(request, environment)) {
    // The cluster may require access control before the next heartbeat, which is 30 s away.
    if (request.code === REQUEST.heartbeat)
      peer.principal = principalOf(request, peer, environment.access);
    return handler(request, peer, unguarded(peer, environment));
  }
  const serve = (caller: Principal) => {
    const answer = handler(request, peer, behindGate(caller, peer, environment));
    // The handler has put the heartbeat in force, or refused it, before its first `await`.
    if (request.code === REQUEST.heartbeat) identify(peer, caller, environment);
    return answer;
  };
  const principal = authorized(request, peer, environment.access);
  if (!(principal instanceof Promise)) return serve(principal);
  return principal.then((late) => {
    // Later sends of the connection may have been stored meanwhile.
    if (isSend(request)) throw brokerError('staleRules', { why: worded('rulesJustConfirmed') });
    return serve(late);
  });
};

/** The environment of a send that was authorized when it arrived. Its further requests are authorized again. */
export function admitted(request: Frame, peer: Peer, environment: Environment): Environment {
  if (!needsGate(request, environment)) return unguarded(peer, environment);
  return behindGate(principalOf(request, peer, environment.access), peer, environment);
}

function needsGate({ code }: Frame, { access }: Environment): boolean {
  return access.isOn || !MESSAGING.has(code);
}

function unguarded(peer: Peer, environment: Environment): Environment {
  return environment.quotas?.isOn
    ? { ...environment, gateway: metered(environment, null, peer) }
    : environment;
}

function behindGate(principal: Principal, peer: Peer, environment: Environment) {
  const gateway = authorizedGateway(
    environment.access,
    principal,
    metered(environment, principal, peer),
  );
  return { ...environment, gateway };
}

function principalOf({ body, fields }: Frame, peer: Peer, access: AccessGate): Principal {
  const signature = signatureOfFields(sortedFieldsOf(fields), body);
  const caller = access.principalOf(signature, peer.address, peer.certificate);
  return access.mode === 'enforce' || caller.kind === 'node'
    ? caller
    : { ...caller, isPortOpen: false };
}

/** A consumer whose user loses the right leaves its groups at once, so that the others get its queues. */
function identify(peer: Peer, principal: Principal, { access, members }: Environment) {
  if (peer.signal.aborted) return;
  if (peer.unwatch === undefined) peer.signal.addEventListener('abort', () => peer.unwatch?.());
  peer.unwatch?.();
  peer.principal = principal;
  peer.unwatch = access.watch(principal, membership(peer.heartbeat), () => {
    // The promise rejects only on a bug.
    void members.left(peer);
    peer.heartbeat = null;
  });
}

/** Consumers keep reading without a leader. Their writes are authorized again as broker requests. */
function authorized(
  request: Frame,
  peer: Peer,
  access: AccessGate,
): Principal | Promise<Principal> {
  const claimed = principalOf(request, peer, access);
  const tooMany = peer.seat.moveTo(claimed);
  if (tooMany !== null) throw busyRefusal(request, tooMany);
  const needs = NEEDS.get(request.code)?.(request) ?? 'anyUser';
  const purpose = isSend(request) || needs === 'operator' ? 'any' : 'read';
  const refuse = (error: unknown): never => {
    // Clients would read a refusal as "no offset" and skip to the end once they are admitted (consume/offsets.ts).
    const isMisread = request.code === REQUEST.queryConsumerOffset && error instanceof BrokerError;
    throw isMisread ? new NoAnswer(error.message, { cause: error }) : error;
  };
  try {
    const principal = access.authorize(
      claimed,
      needs,
      { kind: requestNameOf(request.code) },
      purpose,
    );
    return principal instanceof Promise ? principal.catch(refuse) : principal;
  } catch (error) {
    return refuse(error);
  }
}

function metered(
  { gateway, quotas }: Environment,
  principal: Principal | null,
  peer: Peer,
): BrokerGateway {
  return quotas?.isOn ? quotas.behind(principal, peer.signal, gateway) : gateway;
}

export function requestNameOf(code: number): string {
  return NAMES.get(code) ?? String(code);
}

const NAMES = new Map<number, string>(Object.entries(REQUEST).map(([name, code]) => [code, name]));
