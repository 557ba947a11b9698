/** What the comparison asks of a system of three nodes, and how it measures sends. */
import type { LoadResult } from '../load.ts';
import { cpuSecondsOf } from '../process-stats.ts';

export const NODE_COUNT = 3;
export const IN_FLIGHT = 256;
/** Java's compilers need about this long under load, in servers and in clients. */
const WARM_UP_SECONDS = 40;
const ONE_IN_FLIGHT_WARM_UP_SECONDS = 8;

export type ConsumingWay = 'push' | 'pull' | 'simple';

export interface SendResult extends LoadResult {
  readonly refused: number;
}

export interface Sender {
  send(inFlight: number, seconds: number): Promise<SendResult>;
}

export interface Sending extends SendResult {
  readonly cpuMicrosPerMessage: number;
  readonly oneInFlightP50Ms: number;
  /** With the warm-up. */
  readonly storedCount: number;
}

export async function measureSending(
  sender: Sender,
  serverPids: readonly number[],
  seconds: number,
): Promise<Sending> {
  const cpuSeconds = () => serverPids.reduce((sum, pid) => sum + cpuSecondsOf(pid), 0);
  const warmUp = await sender.send(IN_FLIGHT, WARM_UP_SECONDS);
  const before = cpuSeconds();
  const result = await sender.send(IN_FLIGHT, seconds);
  const cpuMicrosPerMessage = ((cpuSeconds() - before) * 1e6) / result.messages;
  await sender.send(1, ONE_IN_FLIGHT_WARM_UP_SECONDS);
  const oneInFlightP50Ms = (await sender.send(1, seconds)).p50Ms;
  const storedCount = warmUp.messages + result.messages;
  return { ...result, cpuMicrosPerMessage, oneInFlightP50Ms, storedCount };
}
