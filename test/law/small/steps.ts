/**
 * Runs the steps of a small world. A step starts together with the one before, or once the earlier ones have ended or
 * paused. An action pauses while it keeps up a condition, such as a lagging follower, and the next steps run meanwhile.
 */

import { Prng } from '../../prng.ts';
import { asFault, trouble } from '../features/faults.ts';
import type { Feature, Stage } from '../features/feature.ts';
import { withStream } from '../stage.ts';
import type { Port } from '../world/waits.ts';
import { isAction } from './actions.ts';
import type { Hold, SmallScript, Step } from './script.ts';
import { hasGap } from './worst-moment.ts';

/** The first wait of each name is held with a chance of one in so many. */
const HOLD_ODDS = [1, 1, 1, 2, 2, 3];
/** Nodes and clients ask for these all the time. */
const IDLE_WAITS = ['readPosition', 'membersReport', 'heartbeat', 'catalogueRead', 'clientSeen'];
const BETWEEN_NODES: readonly Port[] = ['call', 'result'];
const IDLE_ODDS = 16;
/** For the last step to end or pause, and again after each pause that is left. */
const LAST_PATIENCE_MS = 6_000;
/** A transaction that stays open through all its checks waits for an operator, and the law has none for that. */
const MESSAGE_OPEN_MS_MAX = 60_000;
const BLOCKED_MS = 8_000;

interface Activity {
  /** Its own work, and what it has left lingering. */
  openCount: number;
  pauseCount: number;
  /** A step has long waited for it in vain, so it probably waits for a later step. */
  isBlocked: boolean;
}

interface Pause {
  /** The id of the step before which it ends. */
  readonly until: number;
  end(): void;
}

export class Steps {
  readonly #stage: Stage;
  readonly #script: SmallScript;
  readonly #features: readonly Feature[];
  readonly #activities: Activity[] = [];
  readonly #pauses = new Set<Pause>();
  readonly #acting: Promise<unknown>[] = [];
  /** Ends the wait for the next step's turn. */
  #wake: (() => void) | null = null;
  /** The id of the step whose turn it is. Pauses that were to end before it do not begin. */
  #turn = 0;

  constructor(stage: Stage, script: SmallScript, features: readonly Feature[]) {
    this.#stage = stage;
    this.#script = script;
    this.#features = features;
  }

  /** Resolves when all actions have ended. What they have left lingering goes on. */
  async run(): Promise<void> {
    const { cluster, ledger, saw, timeline } = this.#stage;
    for (const step of this.#script.steps) {
      await this.#reach(step.id, step.patienceMs);
      if (step.gapMs > 0) await timeline.sleep(step.gapMs);
      // A later reset or restart would bring the message back.
      if (hasGap(ledger)) {
        saw('steps end at a gap');
        break;
      }
      this.#begin(step);
    }
    await this.#reach(Infinity, LAST_PATIENCE_MS);
    cluster.waits.trap = null;
    await Promise.all(this.#acting);
  }

  /** Ends the pauses that are due, one after the other. */
  async #reach(id: number, patienceMs: number): Promise<void> {
    for (;;) {
      await this.#quiet(patienceMs);
      const [due] = [...this.#pauses].filter(({ until }) => until <= id).sort(byEnd);
      this.#turn = Math.max(this.#turn, due?.until ?? id);
      if (due === undefined) return;
      due.end();
    }
  }

  #begin(step: Step): void {
    const feature = this.#features.find(({ name }) => name === step.feature);
    if (feature?.act === undefined) throw new Error(`No feature "${step.feature}" has an action`);
    if (step.hold !== undefined) this.#setTrap(step.id, step.hold);
    const activity = { openCount: 0, pauseCount: 0, isBlocked: false };
    this.#activities.push(activity);
    const ends = [...(step.until ?? [])];
    const openMsMax = isAction(step.feature) ? undefined : MESSAGE_OPEN_MS_MAX;
    const own: Pick<Stage, 'linger' | 'meanwhile'> = {
      linger: (work) => this.#stage.linger(() => this.#track(activity, work())),
      meanwhile: () => this.#pause([activity], ends.shift() ?? 0, openMsMax),
    };
    const stage = Object.assign(withStream(this.#stage, this.#script.seed, `step ${step.id}`), own);
    stage.ledger.tell(null, `step ${step.id}: ${step.feature}`);
    const acting = this.#track(activity, feature.act(stage));
    const note = (tookEffect: boolean) => tookEffect && stage.saw(step.feature);
    this.#acting.push(acting.then(note, stage.cluster.options.onBug));
  }

  #track<Result>(activity: Activity, work: Promise<Result>): Promise<Result> {
    activity.openCount++;
    return work.finally(() => {
      activity.openCount--;
      this.#wakeIfQuiet();
    });
  }

  /** Lets the steps before `until` run beside these activities. */
  async #pause(activities: readonly Activity[], until: number, msMax?: number): Promise<void> {
    if (until <= this.#turn) return;
    for (const each of activities) each.pauseCount++;
    await new Promise<void>((resolve) => {
      const end = (): void => {
        if (!this.#pauses.delete(pause)) return;
        for (const each of activities)
          Object.assign(each, { pauseCount: each.pauseCount - 1, isBlocked: false });
        resolve();
      };
      const pause = { until, end };
      this.#pauses.add(pause);
      if (msMax !== undefined) this.#stage.timeline.setTimer(msMax, end);
      this.#wakeIfQuiet();
    });
  }

  /** When it springs, all steps so far count as paused, so the next one starts at that moment. */
  #setTrap(id: number, { forMs, port, until }: Hold): void {
    const stage = this.#stage;
    const { waits } = stage.cluster;
    const random = new Prng(this.#script.seed, `trap ${id}`);
    const [odds, passed] = [random.pick(HOLD_ODDS), new Set<string>()];
    const hold = (name: string) => {
      if (passed.has(name)) return null;
      passed.add(name);
      if (!random.chance(1, IDLE_WAITS.includes(name) ? IDLE_ODDS : odds)) return null;
      waits.trap = null;
      return asFault(stage, async () => {
        stage.saw(`held ${port}`);
        trouble(stage, `one ${port} is held: ${name}`);
        const endSilence = BETWEEN_NODES.includes(port) ? stage.ledger.fallsSilent({}) : null;
        // One that springs late is held during the next step.
        await this.#pause([...this.#activities], Math.max(until, this.#nextId + 1), forMs);
        endSilence?.();
        trouble(stage, `the ${port} goes on`);
      });
    };
    waits.trap = { port, hold };
  }

  get #nextId(): number {
    return this.#script.steps[this.#activities.length]?.id ?? Number.MAX_SAFE_INTEGER - 1;
  }

  async #quiet(patienceMs: number): Promise<void> {
    if (patienceMs === 0 || this.#isQuiet) return;
    await new Promise<void>((resolve) => {
      const timer = this.#stage.timeline.setTimer(patienceMs, resolve);
      this.#wake = () => {
        timer.cancel();
        resolve();
      };
    });
    this.#wake = null;
    if (patienceMs >= BLOCKED_MS)
      for (const each of this.#activities) each.isBlocked ||= isBusy(each);
  }

  #wakeIfQuiet(): void {
    if (this.#isQuiet) this.#wake?.();
  }

  get #isQuiet(): boolean {
    return this.#activities.every((each) => each.isBlocked || !isBusy(each));
  }
}

function isBusy({ openCount, pauseCount }: Activity): boolean {
  return openCount > pauseCount;
}

function byEnd(a: Pause, b: Pause): number {
  return a.until - b.until;
}
