/**
 * Every node reads the other members' clocks and passes them to its LeaderTime. It uses the health request,
 * unless the times in the followers' questions and the leader's answers agree (leader-contact.ts).
 * Clocks never enter consensus.
 */
import { PhysicalOffset } from '../../../../base/units.ts';
import type { Timer } from '../../../../io/clock.ts';
import type { MemberHealth } from '../../../../protocol/admin/admin-report.ts';
import { servingPeersOf } from '../../../../replica/replica-status.ts';
import { CLOCKS } from '../../../common/limits/cluster.ts';
import type { LeaderTime } from '../../core/leader/leader-time.ts';
import type { OriginMs } from '../../core/leader/steady-clock.ts';
import { HEALTH_ASK_MS_MAX } from '../limits.ts';
import { type SurveyOptions, surveyMembers } from '../view/survey.ts';

const PAST_THE_LOG = PhysicalOffset(Number.MAX_SAFE_INTEGER);

export interface ClockReconcilerOptions extends SurveyOptions {
  readonly time: LeaderTime;
  /** Called when the wall clock is distrusted, with how far it is ahead, and with 0 when it is trusted again. */
  readonly onClockOff: (aheadMs: number) => void;
}

/** Invariant: at most one comparison is in flight, and only one that a majority has answered reaches `LeaderTime`. */
export class ClockReconciler {
  readonly #options: ClockReconcilerOptions;
  #timer: Timer | null = null;
  #giveUpTimer: Timer | null = null;
  #comparedAtMs = Number.NEGATIVE_INFINITY;
  #isAsking = false;
  #isOff = false;

  constructor(options: ClockReconcilerOptions) {
    this.#options = options;
    const { replica, time } = options;
    time.waitForPeers();
    replica.onLeadership((leadership) => {
      if (leadership !== null && this.#timer !== null) this.#onLeading();
    });
    this.#poll();
    if (replica.leadership() !== null) this.#onLeading();
  }

  close(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#giveUpTimer?.cancel();
    this.#options.time.stopWaiting();
  }

  #onLeading(): void {
    const { clock, time } = this.#options;
    this.#compare();
    if (time.isKnown) return;
    // Serving with an unconfirmed clock is better than not serving.
    this.#giveUpTimer ??= clock.setTimer(CLOCKS.firstComparisonMsMax, () => time.stopWaiting());
  }

  #poll(): void {
    const { clock, onClockOff, time } = this.#options;
    this.#timer = clock.setTimer(CLOCKS.pollPeriodMs, () => this.#poll(), 'periodic');
    const aheadMs = time.wallAheadMs();
    const isOff = aheadMs !== 0;
    if (isOff !== this.#isOff) onClockOff(aheadMs);
    this.#isOff = isOff;
    const isDue = clock.monotonicMs() - this.#comparedAtMs >= CLOCKS.comparePeriodMs;
    if (isOff || (isDue && !this.#isUndisputed())) this.#compare();
  }

  /**
   * A leader must agree with all its peers. A follower need only agree with the leader, whose time it would continue.
   */
  #isUndisputed(): boolean {
    const { replica, time } = this.#options;
    const status = replica.status();
    const peers = servingPeersOf(status).map(({ nodeId }) => nodeId);
    const { leader, nodeId } = status;
    return leader !== null && time.isUndisputed(peers.length, leader === nodeId ? peers : [leader]);
  }

  #compare(): void {
    if (this.#isAsking) return;
    this.#isAsking = true;
    // The promise rejects only on a bug, which ends the process.
    void this.#askPeers().then((peers) => {
      this.#isAsking = false;
      if (this.#timer === null) return;
      const { clock, replica, time } = this.#options;
      const { voters } = replica.status().membership.membership;
      // A minority must not overrule what a majority said before.
      if (2 * (peers.length + 1) <= voters.length) return;
      this.#comparedAtMs = clock.monotonicMs();
      time.compare(peers, replica.state.storeTimeFrom(PAST_THE_LOG) ?? 0);
    });
  }

  async #askPeers(): Promise<readonly OriginMs[]> {
    const { clock, replica } = this.#options;
    // The clocks of another site must not outvote those of the voters.
    const reachable = servingPeersOf(replica.status()).filter(({ isReachable }) => isReachable);
    // Skews are measured against the monotonic clock, since the wall clock may jump meanwhile.
    const monotonicMs = () => clock.monotonicMs();
    const ruler = { monotonicMs, wallMs: monotonicMs, setTimer: clock.setTimer.bind(clock) };
    const answers = await surveyMembers({ ...this.#options, clock: ruler }, (asked) =>
      reachable.some(({ nodeId }) => nodeId === asked),
    );
    return [...answers.values()].flatMap((answer) => originOf(answer) ?? []);
  }
}

/** null if the member did not answer, or answered too late to tell when it read its clock. */
function originOf({ health, clockSkewMs, roundTripMs }: MemberHealth): OriginMs | null {
  if (health === null || clockSkewMs === null || (roundTripMs ?? 0) > HEALTH_ASK_MS_MAX)
    return null;
  return clockSkewMs + (health.steadyMs ?? health.wallMs) - health.wallMs;
}
