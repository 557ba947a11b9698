/** Takes a bundle to the broker group that can decide it. Each group that cannot names the next, and stores nothing. */
import type { Clock } from '../../io/clock.ts';
import { pause } from '../../io/pause.ts';
import { hasReason } from '../../protocol/failures/reasons.ts';
import { BrokerError, type BrokerResponse, type CallContext } from '../common/broker-api.ts';
import { MOVED_SENDS as LIMITS } from '../common/limits/produce.ts';

export async function followElsewhere(
  clock: Clock,
  first: string,
  { deadlineAtMonotonicMs, signal }: CallContext,
  ask: (brokerGroup: string) => Promise<BrokerResponse>,
): Promise<BrokerResponse> {
  let asked: string[] = [];
  let next = first;
  let ofPart: BrokerError | null = null;
  // The deadline ends the loop.
  for (let pauseMs: number = LIMITS.pauseMsMin; ;) {
    try {
      return await ask(next);
    } catch (error) {
      if (!(error instanceof BrokerError) || error.elsewhere === undefined) throw error;
      asked.push(next);
      if (hasReason(error, 'bundlePart')) ofPart = error;
      next = error.elsewhere.brokerGroup;
      if (next !== '' && !asked.includes(next)) continue;
      const isLate = clock.monotonicMs() + pauseMs >= deadlineAtMonotonicMs;
      // Keyed parts with owners in two broker groups redirect the bundle in a circle for ever. During a move that lasts
      // only a moment.
      if (ofPart !== null && pauseMs === LIMITS.pauseMsMax) throw ofPart;
      if (isLate || !(await pause(clock, pauseMs, signal))) throw error;
      [asked, next, ofPart, pauseMs] = [[], first, null, Math.min(2 * pauseMs, LIMITS.pauseMsMax)];
    }
  }
}
