/** A node's part in a forced failover. The command decides (cli/site/fail-over/), and the core acts (raft/fail-over.ts). */
import { FAIL_OVERS_MAX, incarnationOfOffset } from '../../../../protocol/fork-offsets.ts';
import {
  FAIL_OVER_TEXT_LENGTH_MAX,
  type FailOverFenceRequest,
  type FailOverForceRequest,
  type FailOverStep,
  type NodeStanding,
} from '../../../../protocol/requests/fail-over.ts';
import { incarnationOf, SURVIVOR_TERMS_MAX, type Survivor } from '../../../../raft/incarnation.ts';
import { MEMBER_COUNT_MAX } from '../../../../raft/membership.ts';
import type { RunningReplica } from '../../../../replica/replica-options.ts';
import { seatsOf } from '../../../../store/state/features/forks/seats.ts';
import { brokerGroups } from '../../../../store/state/features/placement/broker-groups.ts';
import { ownSpans } from '../../../../store/state/features/placement/own-spans.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import type { GroupContext } from '../../core/context.ts';
import { decided, type Handlers } from '../../core/leader/handlers.ts';
import { sitesReportOf } from '../view/sites-report.ts';

export interface SurvivorPort extends Pick<RunningReplica, 'fence' | 'force'> {
  /** Reports the fence in the node's own log: the group has no leader that could record it. */
  onFenced(request: FailOverFenceRequest, survivor: Survivor): void;
}

type Context = Pick<GroupContext, 'replica' | 'state'>;

/** @param port undefined: this replica cannot be forced */
export function survivorHandlers(
  context: Context,
  port: SurvivorPort | undefined,
): Handlers<'failOverSurvey' | 'failOverFence' | 'failOverForce'> {
  return {
    failOverSurvey: decided(() => ({ kind: 'failOverStanding', standing: standingOf(context) })),
    failOverFence: decided(async (request) => {
      checkTexts(request.actor, request.loss.sentence);
      const outcome = await portFor(context, port, request).fence(request.incarnation);
      if (outcome.kind === 'refused') throw refusal(request, 'fenced', outcome.why);
      port?.onFenced(request, outcome.survivor);
      return { kind: 'failOverFenced', survivor: outcome.survivor };
    }),
    failOverForce: decided(async (request) => {
      const { incarnation: number, id, survivors, loss } = request;
      checkSurvivors(request);
      const outcome = await portFor(context, port, request).force({ number, id, survivors, loss });
      if (outcome.kind === 'refused') throw refusal(request, 'forced', outcome.why);
      return { kind: 'failOverForced' };
    }),
  };
}

function standingOf({ replica, state }: Context): NodeStanding {
  const status = replica.status();
  const { clusterId, groupId, nodeId, term, lastIndex, peers } = status;
  const sites = sitesReportOf(status, {});
  if (sites === null) {
    throw new BrokerError(
      'forbidden',
      `The members of broker group ${groupId} have no regions, so it cannot fail over. \`mq-raft unsafe-recover\` continues from single directories.`,
    );
  }
  const { messageList } = state.tables;
  let incarnationMax = incarnationOf(term);
  for (const { first } of state.rows(ownSpans).rows()) {
    incarnationMax = Math.max(incarnationMax, incarnationOfOffset(first));
  }
  const listed = [...state.rows(brokerGroups).rows()].filter(({ heir }) => heir === '');
  const { membership } = status.membership;
  const loss = membership.incarnation?.loss;
  return {
    clusterId,
    groupId,
    nodeId,
    term,
    sites,
    incarnationMax,
    seat: seatsOf(state.tables, membership).get(nodeId) ?? 0,
    ...(loss !== undefined && { loss }),
    lastTerm: replica.log.durable.last.term,
    isServing: replica.leadership() !== null,
    kept: {
      lastIndex,
      messageCount: messageList.next,
      lastStoredAtMs: messageList.newestStoreTimestampMs,
    },
    members: membership.members.map((member) => ({
      nodeId: member.nodeId,
      raftAddress: member.raftAddress,
      isConnected: peers.some((peer) => peer.nodeId === member.nodeId && peer.connected),
    })),
    isInstalling: status.install !== null,
    brokerGroups: listed.map(({ brokerGroup }) => brokerGroup),
  };
}

function portFor(
  { replica }: Context,
  port: SurvivorPort | undefined,
  step: FailOverStep,
): SurvivorPort {
  const { groupId, nodeId, membership } = replica.status();
  const region = membership.membership.members.find((each) => each.nodeId === nodeId)?.region;
  const isMeant = step.brokerGroup === groupId && step.nodeId === nodeId && step.to === region;
  if (port === undefined || !isMeant) {
    const where = region === undefined ? 'no region' : `region ${region}`;
    throw new BrokerError('badRequest', `This is node ${nodeId} of ${groupId}, in ${where}.`);
  }
  if (step.incarnation <= FAIL_OVERS_MAX) return port;
  throw new BrokerError(
    'badRequest',
    `Incarnation numbers end at ${FAIL_OVERS_MAX}. \`mq-raft unsafe-recover\` continues from single directories.`,
  );
}

export function checkTexts(...texts: readonly string[]): void {
  if (texts.every(({ length }) => length >= 1 && length <= FAIL_OVER_TEXT_LENGTH_MAX)) return;
  throw new BrokerError(
    'badRequest',
    `The text fields of a site failover must have 1 to ${FAIL_OVER_TEXT_LENGTH_MAX} characters.`,
  );
}

function checkSurvivors({ id, loss, survivors }: FailOverForceRequest): void {
  checkTexts(id, loss.sentence);
  const isShort = ({ termEnds }: Survivor) => termEnds.length <= SURVIVOR_TERMS_MAX;
  if (survivors.length <= MEMBER_COUNT_MAX && survivors.every(isShort)) return;
  throw new BrokerError('badRequest', 'These are not the survivors of one broker group.');
}

function refusal({ nodeId, incarnation }: FailOverStep, step: string, why: string): BrokerError {
  return new BrokerError(
    'busy',
    `${nodeId} was not ${step} for incarnation ${incarnation}: ${why}.`,
  );
}
