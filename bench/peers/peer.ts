/** What the comparison asks of a system of three nodes, and how it measures sends. */
import type { LoadResult } from '../load.ts';
import { medianBy } from '../median.ts';
import { cpuSecondsOf } from '../process-stats.ts';

export const NODE_COUNT = 3;
export const IN_FLIGHT = 256;
/**
 * Java's compilers need about 40 s under load, in servers and in clients. They start again when a round ends for the first time,
 * so the warm-up consists of rounds too.
 */
const WARM_UP = { roundSeconds: 2, roundCount: 20, roundCountWithOne: 5 } as const;
const ROUND_COUNT = 3;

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
  /** At least so many can be consumed. */
  readonly storedCount: number;
}

export async function measureSending(
  sender: Sender,
  serverPids: readonly number[],
  seconds: number,
): Promise<Sending> {
  const cpuSeconds = () => serverPids.reduce((sum, pid) => sum + cpuSecondsOf(pid), 0);
  const medianRound = async (inFlight: number, figureOf: (round: SendResult) => number) => {
    const rounds = [];
    while (rounds.length < ROUND_COUNT) {
      const before = cpuSeconds();
      const round = await sender.send(inFlight, seconds);
      rounds.push({
        ...round,
        cpuMicrosPerMessage: ((cpuSeconds() - before) * 1e6) / round.messages,
      });
    }
    return medianBy(rounds, figureOf);
  };
  const storedCount = await warmUp(sender, IN_FLIGHT);
  const result = await medianRound(IN_FLIGHT, ({ messagesPerSecond }) => messagesPerSecond);
  await warmUp(sender, 1);
  const single = await medianRound(1, ({ p50Ms }) => p50Ms);
  return { ...result, oneInFlightP50Ms: single.p50Ms, storedCount };
}

/** @returns how many messages it has stored */
export async function warmUp(sender: Sender, inFlight: number): Promise<number> {
  let storedCount = 0;
  for (
    let left = inFlight === 1 ? WARM_UP.roundCountWithOne : WARM_UP.roundCount;
    left > 0;
    left--
  ) {
    storedCount += (await sender.send(inFlight, WARM_UP.roundSeconds)).messages;
  }
  return storedCount;
}
