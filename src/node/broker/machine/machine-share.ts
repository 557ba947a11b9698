/** What the brokers of one machine share: the reserve of each disk, and slots for long work (ADR-25). */
import * as z from 'zod';
import type { Clock } from '../../../io/clock.ts';
import type { Neighbours } from '../../../io/node/process/neighbours.ts';
import type { LongWork } from '../../../replica/yielding.ts';
import { SLOTS } from './limits.ts';

/** Other versions may add members. */
const NOTICE = z.object({
  group: z.string(),
  /** The file system of the log; null until it is open. */
  device: z.string().nullable(),
  segmentSizeBytes: z.number().nonnegative(),
  /** Repairs come first, and then the oldest claim. */
  claim: z.object({ isRepair: z.boolean(), sinceMs: z.number() }).nullable(),
});
type Notice = z.infer<typeof NOTICE>;

export interface MachineShareOptions {
  readonly neighbours: Pick<Neighbours, 'heard' | 'tell'>;
  readonly clock: Clock;
  readonly group: string;
  readonly segmentSizeBytes: number;
  readonly coreCount: number;
  /** Called when the work begins to wait for these broker groups, and with none when it goes on. */
  readonly onWait: (work: LongWork, groups: readonly string[]) => void;
}

interface Work {
  readonly sinceMs: number;
  seenAtMs: number;
  toldAtMs: number;
  /** Without the time for which it gave way. */
  workedMs: number;
  isWaiting: boolean;
}

export class MachineShare {
  readonly #options: MachineShareOptions;
  /** Neighbours repeat themselves, so each line is parsed once. */
  readonly #parsed = new WeakMap<object, Notice | null>();
  #own: Notice;
  #work: Work | null = null;

  constructor(options: MachineShareOptions) {
    const { group, segmentSizeBytes } = options;
    this.#options = options;
    this.#own = { group, segmentSizeBytes, device: null, claim: null };
    this.#tell({});
  }

  keepsLogOn(device: string): void {
    this.#tell({ device });
  }

  /** One segment of each other broker group that keeps its log on the device. */
  otherSegmentsBytes(device: string): number {
    const there = this.#others(Number.NEGATIVE_INFINITY).filter((each) => each.device === device);
    return there.reduce((sum, { segmentSizeBytes }) => sum + segmentSizeBytes, 0);
  }

  readonly mustYield = (kind: LongWork): boolean => {
    const { clock, coreCount, onWait } = this.#options;
    const nowMs = clock.monotonicMs();
    const work = this.#workAt(nowMs);
    const isClaiming = work.workedMs >= SLOTS.freeMs && work.workedMs < SLOTS.heldMsMax;
    if (!isClaiming) return false;
    const claim = { isRepair: kind === 'repair', sinceMs: work.sinceMs };
    if (nowMs - work.toldAtMs >= SLOTS.renewMs) {
      work.toldAtMs = nowMs;
      this.#tell({ claim });
    }
    const ahead = this.#others(nowMs - SLOTS.lapseMs).filter((other) =>
      isAhead(other, claim, this.#own.group),
    );
    const isWaiting = ahead.length >= Math.max(1, Math.floor(coreCount / SLOTS.coresPerSlot));
    if (isWaiting !== work.isWaiting)
      onWait(kind, isWaiting ? ahead.map(({ group }) => group) : []);
    work.isWaiting = isWaiting;
    return isWaiting;
  };

  #workAt(nowMs: number): Work {
    if (this.#work === null || nowMs - this.#work.seenAtMs > SLOTS.lapseMs) {
      const sinceMs = this.#options.clock.wallMs();
      this.#work = {
        sinceMs,
        seenAtMs: nowMs,
        toldAtMs: Number.NEGATIVE_INFINITY,
        workedMs: 0,
        isWaiting: false,
      };
    }
    const work = this.#work;
    if (!work.isWaiting) work.workedMs += nowMs - work.seenAtMs;
    work.seenAtMs = nowMs;
    return work;
  }

  /** A claim is told once, so that a later change of the notice does not renew it. */
  #tell({ claim = null, ...change }: Partial<Notice>): void {
    this.#own = { ...this.#own, ...change };
    this.#options.neighbours.tell(JSON.stringify({ ...this.#own, claim }));
  }

  /** One notice for each other broker group. Nodes of one group share a machine only in trials, and need each other. */
  #others(sinceMs: number): readonly Notice[] {
    const notices = this.#options.neighbours.heard.flatMap((heard) => {
      if (!this.#parsed.has(heard)) this.#parsed.set(heard, noticeOf(heard.line));
      return (heard.atMs >= sinceMs && this.#parsed.get(heard)) || [];
    });
    const others = notices.filter(({ group }) => group !== this.#own.group);
    return [...new Map(others.map((notice) => [notice.group, notice])).values()];
  }
}

function isAhead(
  { claim, group }: Notice,
  own: NonNullable<Notice['claim']>,
  ownGroup: string,
): boolean {
  if (claim === null) return false;
  if (claim.isRepair !== own.isRepair) return claim.isRepair;
  return claim.sinceMs === own.sinceMs ? group < ownGroup : claim.sinceMs < own.sinceMs;
}

/** null: the line is not from a broker. */
function noticeOf(line: string): Notice | null {
  try {
    return NOTICE.safeParse(JSON.parse(line)).data ?? null;
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    return null;
  }
}
