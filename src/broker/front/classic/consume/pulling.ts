/** Pulls: a consumer reads a queue at an offset of its choice, and may save the consumer offset with the request. */

import { QueueOffset } from '../../../../base/units.ts';
import { pause } from '../../../../io/pause.ts';
import { RESPONSE_CODE as CODE } from '../../../../protocol/remoting/codes.ts';
import { type ExtValues, readExt } from '../../../../protocol/remoting/ext-fields.ts';
import { PULL, PULL_FLAG } from '../../../../protocol/remoting/requests.ts';
import { stampGroupNumber } from '../../../../protocol/remoting/shown-offset.ts';
import { isFiltered } from '../../../../protocol/requests/consume.ts';
import { SITE_NAME } from '../../../../protocol/requests/sites.ts';
import {
  type AnswerTo,
  ask,
  BrokerError,
  type MessageFilter,
  type PullOutcome,
  type PullRequest,
} from '../../../common/broker-api.ts';
import { type Answer, Refusal } from '../answer.ts';
import { filterOf } from '../clients/heartbeat-body.ts';
import { type Environment, type Handler, type Peer, within } from '../environment.ts';
import { REMOTING_LIMITS as LIMITS } from '../limits.ts';
import { readablePull } from '../readable-records.ts';
import { pullAsBroadcaster } from './broadcast-pulls.ts';
import { memberField, putOffset } from './offsets.ts';

type PullHeader = ExtValues<typeof PULL>;

/**
 * Broker ids in routes. The first slave is a follower in the client's zone, or else the one heard from last
 * (namesrv/classic-routes.ts).
 */
const BROKER_ID = { master: 0, firstSlave: 1 } as const;

const CODE_OF: Readonly<Record<PullOutcome, number>> = {
  found: CODE.success,
  passed: CODE.pullRetryImmediately,
  nothingNew: CODE.pullNotFound,
  moved: CODE.pullOffsetMoved,
};

export const pullMessage: Handler = async ({ fields }, peer, environment) => {
  const header = readExt(PULL, fields);
  const { brokerName, group, topic, queueId, sysFlag } = header;
  const filter = filterFor(header, peer, environment);
  environment.members.pulls.note(peer, header);
  if ((sysFlag & PULL_FLAG.commitOffset) !== 0) noteCommit(header, peer, environment);
  const mayWait = (sysFlag & PULL_FLAG.suspend) !== 0;
  const waitMs = mayWait ? clamp(header.suspendMs, LIMITS.pullWaitMsMax) : 0;
  const queueOffset = QueueOffset(Math.max(0, header.queueOffset));
  const countMax = clamp(header.countMax, Number.MAX_SAFE_INTEGER);
  const isLite = (sysFlag & PULL_FLAG.lite) !== 0;
  const caller = memberField(group, peer, environment);
  const isSeeking = isLite && environment.members.pulls.isSeeking(peer, header);
  const isOrBecomesMember = caller.member !== undefined || !peer.heartbeat;
  const isResuming = isLite ? !isSeeking : isFromPushConsumer(header, peer);
  const request: PullRequest = {
    kind: 'pull',
    brokerName,
    group,
    topic,
    queueId,
    filter,
    queueOffset,
    waitMs,
    countMax: Math.min(countMax, 0xffff),
    allowsFollower: true,
    ...(SITE_NAME.test(header.zone) && { zone: header.zone }),
    ...broadcastFields(header, peer, environment),
    ...caller,
    // The subscription may have changed while the pull was on its way. A pull that does not wait is the application's own call.
    ...(mayWait &&
      isFiltered(filter) && {
        knownCount: environment.members.pulls.knownCountOf(peer, header, queueOffset),
      }),
    ...(isSeeking && { isSeeking }),
    ...(isResuming && isOrBecomesMember && { isResuming }),
  };
  if ((sysFlag & PULL_FLAG.subscription) !== 0)
    await environment.members.pulledWith(peer, group, topic, filter);
  return answerPull(request, isLite, peer, environment);
};

async function answerPull(
  request: PullRequest,
  isLite: boolean,
  peer: Peer,
  environment: Environment,
): Promise<Answer> {
  const { group, queueOffset, waitMs } = request;
  const { clock } = environment;
  const emptyAtMs = clock.monotonicMs() + Math.min(waitMs, LIMITS.failedPullMsMin);
  try {
    const context = {
      ...within(environment, peer, waitMs + LIMITS.pullSlackMs),
      signal: peer.polling,
    };
    const pulled = await (request.broadcaster === undefined
      ? ask(environment.gateway, request, context)
      : pullAsBroadcaster(request, peer, environment, context));
    const sent = await readablePull(pulled, group, environment, context);
    stampGroupNumber(sent.records, pulled.groupNumber ?? 0);
    const { gateway, members } = environment;
    members.pulls.answered(peer, request, sent);
    if (isLite) members.pulls.noteLiteAnswer(peer, request);
    const isForFollower =
      members.pulls.suggestsFollower(peer, request, sent) && !gateway.local.isLeaving();
    return answerOf(sent, isForFollower ? BROKER_ID.firstSlave : BROKER_ID.master);
  } catch (error) {
    // There is no leader at the moment. After an error the client would back off for several more seconds.
    if (!(error instanceof BrokerError) || error.code !== 'timeout') throw error;
    // A restored broker group refuses at once, and the client repeats an empty pull without a pause.
    const leftMs = emptyAtMs - clock.monotonicMs();
    if (leftMs > 0) await pause(clock, leftMs, peer.polling);
    const range = { queueMin: QueueOffset(0), queueEnd: queueOffset };
    return answerOf({
      kind: 'pulled',
      outcome: 'nothingNew',
      nextOffset: queueOffset,
      ...range,
      records: NOTHING,
    });
  }
}

const NOTHING = new Uint8Array(0);

function answerOf(pulled: AnswerTo<PullRequest>, brokerId: number = BROKER_ID.master): Answer {
  return {
    code: CODE_OF[pulled.outcome],
    fields: {
      suggestWhichBrokerId: brokerId,
      nextBeginOffset: pulled.nextOffset,
      minOffset: pulled.queueMin,
      maxOffset: pulled.queueEnd,
    },
    body: pulled.records,
  };
}

/** Other consumers put their subscription into each pull, and never an offset to save (RocketMQ PullSysFlag#buildSysFlag). */
function isFromPushConsumer({ group, sysFlag }: PullHeader, { heartbeat }: Peer): boolean {
  const flags = sysFlag & (PULL_FLAG.subscription | PULL_FLAG.commitOffset);
  const type = heartbeat?.consumerGroups.get(group)?.said['consumeType'];
  return flags !== PULL_FLAG.subscription || type === 'CONSUME_PASSIVELY';
}

function broadcastFields(header: PullHeader, peer: Peer, { members }: Environment) {
  if (members.groupOf(peer, header.group)?.isClustering !== false) return {};
  // Only the client id tells which messages this member is owed, and a pull does not carry it.
  const broadcaster = peer.heartbeat?.clientId;
  if (broadcaster === undefined) {
    throw new Refusal(
      CODE.subscriptionNotExist,
      `This connection has not named its member of consumer group "${header.group}" yet. Retry after its next heartbeat.`,
    );
  }
  return { broadcaster, ...members.pulls.originOf(peer, header, header.queueOffset) };
}

/** Takes the filter from the pull, or from this member's heartbeat. */
function filterFor(header: PullHeader, peer: Peer, { members }: Environment): MessageFilter {
  const { group, topic, sysFlag, subscription, subscriptionVersion, expressionType } = header;
  if ((sysFlag & PULL_FLAG.subscription) !== 0) return filterOf(subscription, expressionType);
  const own =
    peer.heartbeat === null
      ? members.closed.find(peer, group, topic, subscriptionVersion)
      : peer.heartbeat.consumerGroups.get(group)?.subscriptions.get(topic);
  if (own === undefined) {
    throw new Refusal(
      CODE.subscriptionNotExist,
      `Consumer group "${group}" has not subscribed to topic "${topic}" yet. Retry after its next heartbeat.`,
    );
  }
  if (own.version >= subscriptionVersion) return own.filter;
  throw new Refusal(
    CODE.subscriptionNotLatest,
    `The subscription of consumer group "${group}" to topic "${topic}" has changed. Retry after its next heartbeat.`,
  );
}

/** Runs in the background and is rate-limited: the client also saves its offsets every 5 s. */
function noteCommit(
  { brokerName, group, topic, queueId, commitOffset: offset }: PullHeader,
  peer: Peer,
  environment: Environment,
): void {
  const { clock } = environment;
  const key = `${queueId} ${topic} ${group}`;
  const [last, atMs] = [peer.commits.get(key), clock.monotonicMs()];
  if (last !== undefined && (last.offset === offset || atMs - last.atMs < LIMITS.commitPeriodMs)) {
    return;
  }
  if (peer.commits.size >= LIMITS.commitsRememberedMax) peer.commits.clear();
  peer.commits.set(key, { offset, atMs });
  const save = { brokerName, group, topic, queueId, isFromMember: true };
  putOffset(save, offset, peer, environment).catch((error: unknown) => {
    // The client will send the offset again.
    if (!(error instanceof BrokerError)) throw error;
  });
}

function clamp(value: number, max: number): number {
  return Math.max(0, Math.min(value, max));
}
