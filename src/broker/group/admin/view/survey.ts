/**
 * Asks all members for their health in parallel, for at most a second. A member that does not answer is reported as
 * silent.
 */

import type { NodeId } from '../../../../base/units.ts';
import { BrokerCallFailure } from '../../../../client/broker-call-client.ts';
import type { Clock } from '../../../../io/clock.ts';
import { type AdminReply, NO_OPTIONS } from '../../../../protocol/admin/admin.ts';
import type { MemberHealth, NodeHealth } from '../../../../protocol/admin/admin-report.ts';
import {
  hasReason,
  type Worded,
  withReason,
  worded,
} from '../../../../protocol/failures/reasons.ts';
import type { Member } from '../../../../raft/membership.ts';
import type { Replica } from '../../../../replica/replica.ts';
import type { AdminTransport } from '../admin-ports.ts';
import { HEALTH_ASK_MS_MAX } from '../limits.ts';

export type Answers = ReadonlyMap<NodeId, MemberHealth>;

export interface SurveyOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly transport: AdminTransport;
  readonly ownHealth: () => NodeHealth;
}

/** @param isAsked selects the members; the others are left out of the result */
export async function surveyMembers(
  options: SurveyOptions,
  isAsked: (nodeId: NodeId) => boolean,
): Promise<Answers> {
  const { nodeId, membership } = options.replica.status();
  const members = membership.membership.members.filter((member) => isAsked(member.nodeId));
  const answers = await Promise.all(
    members.map((member) => (member.nodeId === nodeId ? ownAnswer(options) : ask(member, options))),
  );
  return new Map(answers.map((answer) => [answer.nodeId, answer]));
}

function ownAnswer({ ownHealth }: SurveyOptions): MemberHealth {
  const health = ownHealth();
  return { nodeId: health.nodeId, health, silence: '', clockSkewMs: 0, roundTripMs: 0 };
}

async function ask(member: Member, options: SurveyOptions): Promise<MemberHealth> {
  const { clock } = options;
  const askedAtMs = clock.monotonicMs();
  const reply = await call(member, 'health', options);
  if (reply instanceof BrokerCallFailure) return silent(member.nodeId, reply.worded);
  return answerOf(member.nodeId, reply, clock.wallMs(), clock.monotonicMs() - askedAtMs);
}

/** The feature level that a member has applied; null if it does not tell. */
export async function levelAt(nodeId: NodeId, options: SurveyOptions): Promise<number | null> {
  const { nodeId: self, membership } = options.replica.status();
  if (nodeId === self) return options.replica.state.featureLevel;
  const member = membership.membership.members.find((each) => each.nodeId === nodeId);
  const reply = member && (await call(member, 'members', options));
  if (reply instanceof BrokerCallFailure || reply?.kind !== 'answer') return null;
  return reply.response.kind === 'members' ? reply.response.report.featureLevel : null;
}

async function call(
  { nodeId, raftAddress }: Member,
  kind: 'health' | 'members',
  { clock, replica, transport }: SurveyOptions,
): Promise<AdminReply | BrokerCallFailure> {
  const address = replica.addressesOf(nodeId)?.raft ?? raftAddress;
  const controller = new AbortController();
  const timer = clock.setTimer(HEALTH_ASK_MS_MAX, () => controller.abort());
  const own = { remainingMs: HEALTH_ASK_MS_MAX, hops: 1, stale: true, options: NO_OPTIONS };
  try {
    return await transport.call(address, { ...own, request: { kind } }, controller.signal);
  } catch (error) {
    if (!(error instanceof BrokerCallFailure)) throw error;
    return error;
  } finally {
    timer.cancel();
  }
}

function answerOf(
  nodeId: NodeId,
  reply: AdminReply,
  wallMs: number,
  roundTripMs: number,
): MemberHealth {
  if (reply.kind === 'failure') {
    const isUnderRepair = hasReason(reply, 'underRepair');
    return { ...silent(nodeId, reply), ...(isUnderRepair && { isUnderRepair }) };
  }
  if (reply.kind !== 'answer' || reply.response.kind !== 'health') {
    return silent(nodeId, worded('answeredOtherwise'));
  }
  const { health } = reply.response;
  if (health.nodeId !== nodeId)
    return silent(nodeId, worded('otherNodeAnswers', { nodeId: health.nodeId }));
  // The member read its clock half a round trip ago.
  const clockSkewMs = health.wallMs + roundTripMs / 2 - wallMs;
  return { nodeId, health, silence: '', clockSkewMs, roundTripMs };
}

function silent(nodeId: NodeId, why: Worded): MemberHealth {
  const unknown = { health: null, clockSkewMs: null, roundTripMs: null };
  return { nodeId, ...unknown, silence: why.message, ...withReason(why, 'silenceReason') };
}
