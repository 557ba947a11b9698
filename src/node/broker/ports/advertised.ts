/**
 * Checks the advertised addresses by connecting to them, so that a wrong one shows in the log at start. A failure is
 * never fatal, because some machines cannot reach themselves by their public name.
 */
import { Term } from '../../../base/units.ts';
import { BrokerCallFailure, createBrokerCallClient } from '../../../client/broker-call-client.ts';
import { hostOf, isLiteralAddress, portOf } from '../../../config/broker-settings.ts';
import { reachProblem, resolvedHost } from '../../../io/node/reach-probe.ts';
import type { Logger } from '../../process/logger.ts';
import type { BrokerOptions } from '../broker-options.ts';

const LOOPBACK = '127.0.0.1';
const REACH_TIMEOUT_MS = 2_000;

/**
 * The address stored in each message as its store host. RocketMQ's tools look up a message by its offset id there, so
 * it is the classic port.
 */
export async function storeHostOf({
  advertised,
  grpc,
  remoting,
}: Pick<BrokerOptions, 'advertised' | 'grpc' | 'remoting'>): Promise<string> {
  const told = remoting?.advertised ?? advertised.grpc;
  if (isLiteralAddress(told)) return told;
  const host = await resolvedHost(hostOf(told));
  return host === null ? (remoting?.listen ?? grpc) : `${host}:${portOf(told)}`;
}

/** Resolves when each address was tried. Requires that all listeners are open. */
export async function checkAdvertised(
  { advertised, grpc, raft, http }: BrokerOptions,
  storeUuid: string,
  logger: Logger,
  signal: AbortSignal,
): Promise<void> {
  const fields = { event: 'process.advertised', ...advertised, listening: { grpc, raft, http } };
  logger.info(fields, 'Addresses advertised to clients, peers and name servers');
  const isAsListening =
    advertised.grpc === grpc && advertised.raft === raft && advertised.http === http;
  // Only this process can answer at a loopback address on which it listens.
  if (isAsListening && [grpc, raft, http].every((address) => hostOf(address) === LOOPBACK)) return;
  const problems = await Promise.all([
    reachOf(advertised.grpc).then((why) => [`clients are told ${advertised.grpc}`, why] as const),
    otherThanMe(advertised.raft, storeUuid, signal).then(
      (why) => [`peers are told ${advertised.raft}`, why] as const,
    ),
    reachOf(advertised.http).then((why) => [`monitoring is told ${advertised.http}`, why] as const),
  ]);
  if (signal.aborted) return;
  for (const [told, why] of problems) {
    if (why === null) continue;
    const hint = 'the address may still be correct if this machine cannot reach itself through it';
    logger.warn(
      { event: 'process.unreachable_advertised', told, why, hint },
      'Cannot reach an advertised address',
    );
  }
}

function reachOf(address: string): Promise<string | null> {
  return reachProblem(hostOf(address), portOf(address), REACH_TIMEOUT_MS);
}

/** Checks that this very store answers at the advertised Raft address. */
async function otherThanMe(
  address: string,
  storeUuid: string,
  signal: AbortSignal,
): Promise<string | null> {
  const reach = await reachOf(address);
  if (reach !== null || signal.aborted) return reach;
  const client = createBrokerCallClient(address);
  try {
    const request = { kind: 'status' as const };
    const call = { remainingMs: REACH_TIMEOUT_MS, hops: 0, leaderTerm: Term(0), retried: false };
    const reply = await client.call({ ...call, request }, signal);
    if (reply.kind !== 'answer' || reply.response.kind !== 'status') {
      return `the server there does not identify itself (${reply.kind})`;
    }
    const { status } = reply.response;
    if (status.storeUuid === storeUuid) return null;
    return `node ${status.nodeId} of broker group ${status.groupId} answers there`;
  } catch (error) {
    if (!(error instanceof BrokerCallFailure)) throw error;
    return error.message;
  } finally {
    client.close();
  }
}
