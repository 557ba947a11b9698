/** What answers tell our own client beyond RocketMQ's protocol. Official clients get none of it. */
import { OWN_AGENT, type Status } from '../../../protocol/grpc-v2/types.ts';
import type { IncomingCall } from '../../../rpc/http2/service.ts';
import { BrokerError, type LocalView } from '../../common/broker-api.ts';

export function isOwnAgent(userAgent: string | undefined): boolean {
  return userAgent?.startsWith(OWN_AGENT) === true;
}

export function isOwnCall({ metadata }: IncomingCall): boolean {
  return isOwnAgent(metadata.get('user-agent')[0]);
}

export function withReason(status: Status, error: unknown): Status {
  if (!(error instanceof BrokerError)) return status;
  const { code, reason } = error;
  return { ...status, error: code, ...(reason && { reason: reason.code, values: reason.values }) };
}

export function withLeader(status: Status, local: LocalView): Status {
  return { ...status, leader: local.liveNodes().find(({ isLeader }) => isLeader)?.nodeId ?? null };
}
