/** A histogram that processes can exchange and add up. A value is rounded up by at most 4 %. */

const RATIO = 1.04;
const FLOOR_MS = 0.05;

/** Counts by bucket; the array has holes. */
export type Latencies = number[];

export function recordLatency(latencies: Latencies, ms: number): void {
  const at = Math.ceil(Math.log(Math.max(1, ms / FLOOR_MS)) / Math.log(RATIO));
  latencies[at] = (latencies[at] ?? 0) + 1;
}

export function addLatencies(sum: Latencies, more: Readonly<Latencies>): void {
  more.forEach((count, at) => {
    sum[at] = (sum[at] ?? 0) + count;
  });
}

/** @returns null without values */
export function quantileMs(latencies: Readonly<Latencies>, share: number): number | null {
  let left = Math.ceil(share * latencies.reduce((sum, count) => sum + count, 0));
  const at = latencies.findIndex((count = 0) => {
    left -= count;
    return count > 0 && left <= 0;
  });
  return at < 0 ? null : FLOOR_MS * RATIO ** at;
}
