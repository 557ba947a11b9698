/** Collects the steps of a small world, and draws their timing. */
import type { Prng } from '../../prng.ts';
import type { Port } from '../world/waits.ts';
import { isAction, SMALL_FEATURES } from './actions.ts';
import { SETTLING, TIME_PASSES } from './own-actions.ts';
import type { Step } from './script.ts';

/** A name counts as often as it is listed. */
export type Choice = readonly string[];

export const PLAIN_KINDS = ['classic sends', 'grpc sends'];

/** Further steps fit between two ids. */
const ID_STRIDE = 10;
/** A few turns of the event loop, or a few messages on the network. */
const TOGETHER_GAPS_MS = [0, 0, 0, 1, 2, 3, 5, 8, 12, 20];
/** Consumers are done with the messages so far after the middle ones. */
const APART_GAPS_MS = [0, 3, 10, 60, 60, 60, 60, 100, 300, 1_200];
const PATIENCES_MS = [1_500, ...Array<number>(10).fill(8_000), 20_000];
/** Up to beyond the deadline of a call. No answer takes as long as `ANSWER_MS_MAX`. */
const HOLDS_MS = [300, 1_000, 2_500, 2_500, 4_000, 8_000];
const HELD_PORTS: readonly Port[] = [
  // Most decisions wait at one of these two.
  ...Array<Port>(5).fill('proposal'),
  ...Array<Port>(5).fill('result'),
  ...(['call', 'call', 'read', 'barrier', 'request', 'answer'] as const),
];

interface Draft extends Omit<Step, 'until'> {
  readonly until: number[];
}

/** Ends the next pause of a step here. */
export type Close = () => void;

export class Outline {
  readonly random: Prng;
  /** No member runs at first. */
  readonly isLate: boolean;
  readonly #isPossible: (feature: string) => boolean;
  readonly #messageKinds: Choice;
  readonly #drafts: Draft[] = [];

  constructor(
    random: Prng,
    messageKinds: Choice,
    isLate: boolean,
    isPossible: (feature: string) => boolean,
  ) {
    this.isLate = isLate;
    this.random = random;
    this.#messageKinds = messageKinds;
    this.#isPossible = isPossible;
  }

  get actionCount(): number {
    return this.#drafts.filter(({ feature }) => isAction(feature)).length;
  }

  /** One of these, mostly when the earlier steps are over. Its pauses end before the next step. */
  act(choice: Choice): void {
    this.#add(choice, this.random.chance(1, 12));
  }

  mayAct(choice: Choice, odds = 2): void {
    if (this.random.chance(1, odds)) this.act(choice);
  }

  /** One of these, which keeps up its condition until it is closed. */
  open(choice: Choice): Close {
    const draft = this.#add(choice, false);
    return () => void draft?.until.push(this.#nextId);
  }

  /** One of these, with one of its waits held until it is closed. */
  hold(choice: Choice, ports = HELD_PORTS): Close {
    const draft = this.#add(choice, false);
    const [port, forMs] = [this.random.pick(ports), this.random.pick(HOLDS_MS)];
    return () => void Object.assign(draft ?? {}, { hold: { port, forMs, until: this.#nextId } });
  }

  /** One of these, at the same moment as the step before or just after it. */
  race(choice: Choice): void {
    this.#add(this.#orTheSame(choice), true);
  }

  /** One of these, and one of the others while the first is held or just after it has begun. */
  overlap(choice: Choice, others = choice): void {
    if (this.random.chance(1, 4)) {
      this.act(choice);
      this.race(others);
      return;
    }
    // An entry that has not committed is the usual reason why two actions overlap.
    const release = this.hold(choice, this.random.chance(1, 2) ? ['proposal'] : HELD_PORTS);
    this.act(this.#orTheSame(others));
    release();
  }

  /** Two of a kind, such as two resets, are a cause of faults of their own. */
  #orTheSame(choice: Choice): Choice {
    const last = this.#drafts.at(-1)?.feature ?? '';
    return choice.includes(last) && this.random.chance(1, 5) ? [last] : choice;
  }

  /** A held message may stay open for some steps. */
  messages(countMin: number, countMax: number): void {
    const kind = [this.random.pick(this.#messageKinds)];
    for (let left = countMin + this.random.below(countMax - countMin + 1); left > 0; left--)
      this.#add(
        this.random.chance(3, 4) ? kind : this.#messageKinds,
        this.random.chance(1, 8),
      )?.until.push(this.#laterId(12));
  }

  /** Plain messages, all at once. */
  burst(countMin: number, countMax: number): void {
    const count = countMin + this.random.below(countMax - countMin + 1);
    for (let at = 0; at < count; at++) this.#add(PLAIN_KINDS, at > 0);
  }

  /** One message of each kind that the world has, all at once. */
  assorted(): void {
    for (const [at, kind] of [...new Set(this.#messageKinds)].entries())
      this.#add([kind], at > 0)?.until.push(this.#laterId(24));
  }

  /** Both parts, in either order. */
  either(...parts: [() => void, () => void]): void {
    for (const part of this.random.chance(1, 2) ? parts : parts.toReversed()) part();
  }

  /** The members finish what they have, and save their offsets. */
  settle(): void {
    this.#drafts.push({ ...this.#draftOf(SETTLING, false), gapMs: 0 });
  }

  maySettle(): void {
    if (this.random.chance(2, 3)) this.settle();
  }

  /** One of these times. */
  wait(timesMs: readonly number[]): void {
    const gapMs = this.random.pick(timesMs);
    if (gapMs > 0) this.#drafts.push({ ...this.#draftOf(TIME_PASSES, false), gapMs });
  }

  /** Puts one of these anywhere after the first step. */
  insert(choice: Choice): void {
    const { random } = this;
    const at = 1 + random.below(Math.max(1, this.#drafts.length));
    // A plot has no step at all if its messages need what the world lacks.
    const id = (this.#drafts[at - 1]?.id ?? 0) + 1;
    const feature = this.#pick(choice);
    if (feature === null || this.#drafts[at]?.id === id) return;
    const after = () => id + ID_STRIDE * random.below(5) + ID_STRIDE - 1;
    const hold = { port: random.pick(HELD_PORTS), forMs: random.pick(HOLDS_MS), until: after() };
    const draft = { ...this.#draftOf(feature, random.chance(1, 2)), id, until: [after()] };
    this.#drafts.splice(at, 0, random.chance(1, 3) ? { ...draft, hold } : draft);
  }

  steps(): readonly Step[] {
    return this.#drafts.map(({ until, ...step }) => (until.length > 0 ? { ...step, until } : step));
  }

  get #nextId(): number {
    return (this.#drafts.length + 1) * ID_STRIDE;
  }

  #laterId(countMax: number): number {
    return this.#nextId + ID_STRIDE * this.random.below(countMax);
  }

  /** Some features can act only once in a run. */
  #pick(choice: Choice): string | null {
    const possible = choice.filter(
      (name) =>
        this.#isPossible(name) &&
        !(isOnce(name) && this.#drafts.some(({ feature }) => feature === name)),
    );
    return possible.length === 0 ? null : this.random.pick(possible);
  }

  #add(choice: Choice, isTogether: boolean): Draft | null {
    const feature = this.#pick(choice);
    if (feature === null) return null;
    const draft = this.#draftOf(feature, isTogether);
    this.#drafts.push(draft);
    return draft;
  }

  #draftOf(feature: string, isTogether: boolean): Draft {
    const { random } = this;
    const patienceMs = isTogether ? 0 : random.pick(PATIENCES_MS);
    const gapMs = random.pick(isTogether ? TOGETHER_GAPS_MS : APART_GAPS_MS);
    return { id: this.#nextId, feature, patienceMs, gapMs, until: [] };
  }
}

function isOnce(feature: string): boolean {
  return SMALL_FEATURES.some(({ name, perMinute }) => name === feature && perMinute === 'once');
}
