/**
 * What this node stored and delivered as leader in the last minute, hour and day. Each message is counted by one node only:
 * RocketMQ's tools add up the answers of all broker names, and a group has two.
 */
import { TRAFFIC } from './limits/queries.ts';

/** A period moves on in steps, and includes the step that has begun. RocketMQ has the same steps. */
const PERIODS = {
  minute: { stepMs: 10_000, stepCount: 6 },
  hour: { stepMs: 600_000, stepCount: 6 },
  day: { stepMs: 3_600_000, stepCount: 24 },
} as const;
export type Period = keyof typeof PERIODS;

/** Without a topic: the total over all topics and consumer groups. */
export interface Flow {
  readonly kind: 'stored' | 'delivered' | 'sentBack';
  readonly topic?: string;
  readonly group?: string;
}

export interface PeriodVolume {
  readonly messageCount: number;
  readonly sizeBytes: number;
  readonly lengthMs: number;
}

interface Step {
  readonly number: number;
  messageCount: number;
  sizeBytes: number;
}

/** Only the steps in which something happened, the oldest first. */
type Steps = Record<Period, Step[]>;

/**
 * All times are monotonic.
 *
 * Invariant: at most `flowsMax` flows. The totals also count the flows that were evicted.
 */
export class RecentTraffic {
  /** The steps of each flow, by `keyOf`. */
  readonly #flows = new Map<string, Steps>();
  readonly #totals = { stored: noSteps(), delivered: noSteps(), sentBack: noSteps() };

  add(flow: Flow, messageCount: number, sizeBytes: number, nowMs: number): void {
    addTo(this.#totals[flow.kind], messageCount, sizeBytes, nowMs);
    const key = keyOf(flow);
    let steps = this.#flows.get(key);
    if (steps === undefined) {
      const [oldest] = this.#flows.size >= TRAFFIC.flowsMax ? this.#flows.keys() : [];
      if (oldest !== undefined) this.#flows.delete(oldest);
      steps = noSteps();
      this.#flows.set(key, steps);
    }
    addTo(steps, messageCount, sizeBytes, nowMs);
  }

  volumeOf(flow: Flow, period: Period, nowMs: number): PeriodVolume {
    const { stepCount, stepMs } = PERIODS[period];
    const first = Math.floor(nowMs / stepMs) - stepCount + 1;
    const steps = flow.topic === undefined ? this.#totals[flow.kind] : this.#flows.get(keyOf(flow));
    const within = steps?.[period].filter(({ number }) => number >= first) ?? [];
    return {
      messageCount: within.reduce((sum, step) => sum + step.messageCount, 0),
      sizeBytes: within.reduce((sum, step) => sum + step.sizeBytes, 0),
      lengthMs: nowMs - first * stepMs,
    };
  }
}

function keyOf({ group = '', kind, topic = '' }: Flow): string {
  // No name contains a line feed. The most frequent flow needs no new string.
  if (kind === 'stored' && group === '') return topic;
  return `${kind}\n${topic}\n${group}`;
}

function noSteps(): Steps {
  return { minute: [], hour: [], day: [] };
}

function addTo(all: Steps, messageCount: number, sizeBytes: number, nowMs: number): void {
  addToPeriod(all.minute, PERIODS.minute, messageCount, sizeBytes, nowMs);
  addToPeriod(all.hour, PERIODS.hour, messageCount, sizeBytes, nowMs);
  addToPeriod(all.day, PERIODS.day, messageCount, sizeBytes, nowMs);
}

function addToPeriod(
  steps: Step[],
  { stepMs, stepCount }: (typeof PERIODS)[Period],
  messageCount: number,
  sizeBytes: number,
  nowMs: number,
): void {
  const number = Math.floor(nowMs / stepMs);
  const last = steps.at(-1);
  if (last?.number === number) {
    last.messageCount += messageCount;
    last.sizeBytes += sizeBytes;
  } else if (steps.push({ number, messageCount, sizeBytes }) > stepCount) steps.shift();
}
