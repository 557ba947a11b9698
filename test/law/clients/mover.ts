/** The operator's `topic move`, `cluster rebalance` and `cluster retire`. The catalogue's leader does the work. */
import type { Wait, Wish } from '../../../src/protocol/requests/moves.ts';
import type { World } from '../world/world.ts';
import type { Operator } from './operator.ts';

const PAUSE_MS = { first: 50, last: 2_000 };
/** The mover's last look at what a broker group has is no older when the operator hears of its outcome. */
const POLL_MS = 5_000;
const NO_WISH = {
  topic: '',
  queueIds: [],
  to: [],
  makesFixed: false,
  brokerGroup: '',
  allowsDuplicates: false,
};

export type Outcome = 'done' | 'alreadySo' | 'refused' | 'cancelled';

export interface Conduct {
  /** After so long the operator cancels it. */
  readonly patienceMs?: number;
  /** Follows the advice of the command. @returns false: the operator cancels */
  onWait(wait: Wait): Promise<boolean>;
}

export function wishOf(some: Partial<Wish> & Pick<Wish, 'action'>): Wish {
  return { ...NO_WISH, ...some };
}

/** The operator confirms for the consumer groups that the command names, and stops them when it waits for them. */
function beginOf(wish: Wish, advice: readonly string[]) {
  const groups = advice.flatMap((text) => /--accept-skips (\S+)/.exec(text)?.[1] ?? []);
  const acceptsSkips = groups.length === 0 ? undefined : groups;
  return {
    kind: 'moveBegin',
    ...wish,
    acceptsSkips,
    actor: 'ann',
    planHash: '',
    moves: [],
  } as const;
}

export class Mover {
  /** By the name of each command that runs: what it last waited for. */
  readonly running = new Map<string, string>();
  readonly #world: World;
  readonly #operator: Operator;

  constructor(world: World, operator: Operator) {
    this.#world = world;
    this.#operator = operator;
  }

  /** One command at a time for each topic and broker group. */
  async carryOut(wish: Wish, conduct: Conduct): Promise<Outcome> {
    const { ledger } = this.#world;
    const name = `${wish.action} ${wish.topic}${wish.brokerGroup}`.trim();
    if (this.running.has(name)) return 'refused';
    const fromMs = ledger.nowMs();
    this.running.set(name, 'its plan');
    const outcome = await this.#run(name, wish, conduct);
    ledger.tell(null, `${name} ends: ${outcome}`);
    if (outcome === 'done' || outcome === 'cancelled') await this.#operator.noteFixings(fromMs);
    this.running.delete(name);
    return outcome;
  }

  async #run(name: string, wish: Wish, conduct: Conduct): Promise<Outcome> {
    const { ledger, saw } = this.#world;
    const plan = await this.#operator.ask({ kind: 'movePlan', ...wish });
    if (plan === null) return 'refused';
    if (plan.state === 'alreadySo') return 'alreadySo';
    const { moves } = plan;
    const steps = moves.map(({ becomesFixed, from, queueIds, to, topic }) => {
      return `${topic} [${queueIds}] from ${from} to ${to}${becomesFixed ? ' as fixed' : ''}`;
    });
    ledger.tell(null, `${name} begins: ${steps.join('; ')}`);
    const begin = { ...beginOf(wish, plan.warnings ?? []), moves };
    // While a spread topic moves it is open in both broker groups.
    const openings = moves
      .filter(({ queueIds }) => queueIds.length === 0)
      .map(({ topic }) => ({ topic, fromMs: ledger.nowMs(), untilMs: Infinity }));
    ledger.openings.push(...openings);
    // A rebalance may have recorded some of its moves before it was refused.
    const isBegun = (await this.#operator.ask(begin)) !== null;
    const isWatched = isBegun || wish.action === 'rebalance';
    const outcome = isWatched ? await this.#watch(name, wish, conduct) : 'refused';
    if (!isWatched && moves.some(({ becomesFixed }) => becomesFixed)) this.#lookOn(wish.topic);
    for (const each of openings) each.untilMs = ledger.nowMs();
    for (const { becomesFixed, queueIds } of outcome === 'done' && isBegun ? moves : []) {
      saw(becomesFixed ? 'topic converted' : queueIds.length > 0 ? 'queues moved' : 'spread move');
    }
    return outcome;
  }

  async #watch(name: string, wish: Wish, conduct: Conduct): Promise<Outcome> {
    const { ledger, timeline } = this.#world;
    const cancelAtMs = ledger.nowMs() + (conduct.patienceMs ?? Infinity);
    let [isCancelled, isWanted, cancelledMs] = [false, true, 0];
    for (let pauseMs = PAUSE_MS.first; ; pauseMs = Math.min(2 * pauseMs, PAUSE_MS.last)) {
      const leftMs = isCancelled ? pauseMs : cancelAtMs - ledger.nowMs();
      const lookedMs = ledger.nowMs();
      await timeline.sleep(Math.min(pauseMs, leftMs));
      // A restore or a failover may have undone the cancellation.
      const isOpen = !isCancelled || ledger.siteLosses.some(({ untilMs }) => untilMs > cancelledMs);
      if (isOpen && (!isWanted || ledger.nowMs() >= cancelAtMs)) {
        cancelledMs = ledger.nowMs();
        ledger.tell(null, `${name} is cancelled`);
        const cancel = { kind: 'moveCancel', ...wish, actor: 'ann' } as const;
        isCancelled = (await this.#operator.ask(cancel)) !== null || isCancelled;
      }
      // The moves of a cancelled retirement still have to settle.
      const asked =
        isCancelled && wish.action === 'retire' ? wishOf({ action: 'rebalance' }) : wish;
      const progress = await this.#operator.askHome({ kind: 'moveProgress', ...asked });
      this.#noteLeftBehind(lookedMs - POLL_MS, progress?.heir ? wish.brokerGroup : null);
      if (progress === null || progress.isDone) return isCancelled ? 'cancelled' : 'done';
      const waits = progress.waits.map(({ what }) => what).join('; ');
      if (waits !== this.running.get(name)) ledger.tell(null, `${name} waits for ${waits}`);
      this.running.set(name, waits);
      for (const wait of progress.waits) isWanted &&= await conduct.onWait(wait);
      for (const wait of progress.waits) await this.#cancelUnwatched(wait);
      const again = beginOf(
        wish,
        progress.waits.map(({ remedy }) => remedy),
      );
      if (again.acceptsSkips !== undefined && !isCancelled) await this.#operator.ask(again);
    }
  }

  /** A conversion whose answer was lost goes on although its command failed, and leaves queues behind like any other. */
  #lookOn(topic: string): void {
    const { ledger, onlooker, timeline } = this.#world;
    const fromMs = ledger.nowMs() - POLL_MS;
    timeline.setTimer(PAUSE_MS.last, () => {
      onlooker.mayHaveConverted(topic, { fromMs, untilMs: ledger.nowMs() });
      if (onlooker.isConverting(topic)) this.#lookOn(topic);
    });
  }

  /** A move whose answer was lost can be recorded although its command failed. Then another command names it. */
  async #cancelUnwatched({ remedy }: Wait): Promise<void> {
    const [, topic] = /topic move (\S+) --cancel/.exec(remedy) ?? [];
    if (topic === undefined || this.running.has(`move ${topic}`)) return;
    this.#world.ledger.tell(null, `the move of ${topic} is cancelled`);
    const wish = wishOf({ action: 'move', topic });
    await this.#operator.ask({ kind: 'moveCancel', ...wish, actor: 'ann' });
  }

  /** A conversion leaves the other broker groups' queues behind, and a retirement all of one group's. */
  #noteLeftBehind(fromMs: number, retired: string | null): void {
    const { ledger, onlooker } = this.#world;
    const span = { fromMs, untilMs: ledger.nowMs() };
    if (retired !== null)
      ledger.decisions.push({ kind: 'leftBehind', topic: null, brokerGroups: [retired], ...span });
    for (const topic of this.#world.topics) onlooker.mayHaveConverted(topic, span);
  }
}
