/**
 * Processes that want one directory, on a model of it: any order of their steps, any of them killed or stopped
 * for long at any step. What must hold is said at `#open` and `#acknowledge`.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { BEAT_EVERY_MS, claim, type LockPlace, SETTLE_MS, WATCH_MS } from './disk-lock-claim.ts';

const WRITES = 3;
/** Until a newcomer works with the directory, and until it has left it. */
const STOPPED_MS = [WATCH_MS + SETTLE_MS + 2 * BEAT_EVERY_MS, 2 * (WATCH_MS + SETTLE_MS)] as const;

type Machine =
  /** One kernel, which gives the directory to one process at a time. */
  | 'kernel'
  /** Several kernels, or none that keeps locks: owners are known by their signs of life. */
  | 'signs'
  /** The same, but everybody sees who is alive. */
  | 'processes';

interface Turn {
  readonly by: Actor;
  notBeforeMs: number;
  readonly go: () => void;
}

interface Actor {
  readonly name: number;
  isDead: boolean;
  outcome: 'running' | 'refused' | 'lost' | 'done';
  /** Place in the history at which it read the log; null before. */
  openedAt: number | null;
}

class World {
  nowMs = 0;
  lock: { readonly file: bigint; readonly by: Actor; touches: number } | null = null;
  readonly actors: Actor[] = [];
  readonly machine: Machine;
  readonly #mayStop: boolean;
  #turns: Turn[] = [];
  #kernelOwner: Actor | null = null;
  #files = 0n;
  #history = 0;
  readonly #acknowledged: { readonly by: Actor; readonly writtenAt: number }[] = [];
  /** The law that a process has broken. */
  #broken: unknown = null;

  constructor(machine: Machine, mayStop: boolean) {
    this.machine = machine;
    this.#mayStop = mayStop;
  }

  start(): Actor {
    const actor: Actor = {
      name: this.actors.length,
      isDead: false,
      outcome: 'running',
      openedAt: null,
    };
    this.actors.push(actor);
    const end = (outcome: Actor['outcome']): void => {
      actor.outcome = outcome;
      this.kill(actor);
    };
    this.#live(actor).then(end, (error: unknown) => {
      this.#broken = error;
    });
    return actor;
  }

  kill(actor: Actor): void {
    actor.isDead = true;
    if (this.#kernelOwner === actor) this.#kernelOwner = null;
    this.#turns = this.#turns.filter(({ by }) => by !== actor);
  }

  stop(actor: Actor, stoppedMs: number): void {
    for (const turn of this.#turns) {
      if (turn.by === actor) turn.notBeforeMs = Math.max(turn.notBeforeMs, this.nowMs + stoppedMs);
    }
  }

  /** One step of one process. @returns false when nobody has anything to do */
  async step(choice: number): Promise<boolean> {
    if (this.#turns.length === 0) return false;
    this.nowMs = Math.max(this.nowMs, Math.min(...this.#turns.map((turn) => turn.notBeforeMs)));
    const ready = this.#turns.filter((turn) => turn.notBeforeMs <= this.nowMs);
    const turn = ready[choice % ready.length]!; // by modulo
    this.#turns.splice(this.#turns.indexOf(turn), 1);
    turn.go();
    // It works on until its next step.
    await new Promise(setImmediate);
    if (this.#broken !== null) throw this.#broken;
    return true;
  }

  #turn(by: Actor, afterMs = 0): Promise<void> {
    return new Promise((go) => {
      if (by.isDead) return;
      this.#turns.push({ by, notBeforeMs: this.nowMs + afterMs, go });
    });
  }

  async #live(actor: Actor): Promise<Actor['outcome']> {
    await this.#turn(actor);
    if (this.machine === 'kernel') {
      if (this.#kernelOwner !== null) return 'refused';
      this.#kernelOwner = actor;
    }
    const file = ++this.#files;
    if (!(await claim(this.#placeOf(actor, file), this.machine === 'kernel'))) return 'refused';
    await this.#turn(actor);
    this.#open(actor);
    for (let writes = 0; writes < WRITES; writes++) {
      await this.#turn(actor, BEAT_EVERY_MS);
      if (this.lock?.file === file) this.lock.touches += 1;
      await this.#turn(actor);
      const writtenAt = ++this.#history;
      await this.#turn(actor);
      if (this.lock?.file !== file) return 'lost';
      await this.#turn(actor);
      this.#acknowledge(actor, writtenAt);
    }
    await this.#turn(actor);
    if (this.lock?.file === file) this.lock = null;
    return 'done';
  }

  #open(actor: Actor): void {
    actor.openedAt = ++this.#history;
    if (this.#mayStop) return;
    const others = this.actors.filter((each) => each !== actor && isWorking(each));
    assert.deepEqual(others, [], 'while nobody is held up, a directory has one owner');
  }

  /** The writer of each acknowledged entry has read all entries acknowledged before it. */
  #acknowledge(by: Actor, writtenAt: number): void {
    const entry = { by, writtenAt };
    for (const other of this.#acknowledged) {
      if (other.by === by) continue;
      const [older, newer] = other.writtenAt < writtenAt ? [other, entry] : [entry, other];
      assert.ok(older.writtenAt < newer.by.openedAt!, 'an owner knows what is acknowledged');
    }
    this.#acknowledged.push(entry);
  }

  #placeOf(actor: Actor, file: bigint): LockPlace {
    const own = () => ({ file, by: actor, touches: 0 });
    const at = async <T>(work: () => T, afterMs = 0): Promise<T> => {
      await this.#turn(actor, afterMs);
      return work();
    };
    return {
      create: () =>
        at(() => {
          if (this.lock !== null) return false;
          this.lock = own();
          return true;
        }),
      replace: () =>
        at(() => {
          this.lock = own();
        }),
      look: () =>
        at(() => {
          if (this.lock === null) return null;
          const { file: found, by } = this.lock;
          if (this.machine === 'kernel') return { presence: 'gone', file: found };
          if (this.machine === 'signs') return { presence: 'unknown', file: found };
          return { presence: by.isDead ? 'gone' : 'alive', file: found };
        }),
      isOurs: () => at(() => this.lock?.file === file),
      signs: () => at(() => `${this.lock?.file} ${this.lock?.touches}`),
      wait: (ms) => at(() => {}, ms),
    };
  }
}

function isWorking({ openedAt, isDead, outcome }: Actor): boolean {
  return openedAt !== null && !isDead && outcome === 'running';
}

async function runAll(world: World, choices: readonly number[]): Promise<void> {
  for (let steps = 0; await world.step(choices[steps % choices.length] ?? 0); steps++) {
    assert.ok(steps < 10_000, 'everybody comes to an end');
  }
}

for (const machine of ['kernel', 'signs', 'processes'] as const) {
  test(`${machine}: after a crash at any step the next process has the directory`, async () => {
    for (let crashAt = 0; ; crashAt++) {
      const world = new World(machine, false);
      const first = world.start();
      for (let steps = 0; steps < crashAt; steps++) await world.step(0);
      const isOver = first.isDead;
      world.kill(first);
      const second = world.start();
      await runAll(world, [0]);
      assert.equal(second.outcome, 'done', `after ${crashAt} steps`);
      const waitedMs = machine === 'signs' ? WATCH_MS + 2 * SETTLE_MS : 2 * SETTLE_MS;
      assert.ok(world.nowMs <= waitedMs + 2 * WRITES * BEAT_EVERY_MS, `${world.nowMs} ms`);
      if (isOver) return;
    }
  });

  test(`${machine}: an owner that is stopped at any step acknowledges nothing that its successor lacks`, async () => {
    for (const stoppedMs of STOPPED_MS) {
      for (let stopAt = 0, isOver = false; !isOver; stopAt++) {
        const world = new World(machine, true);
        const first = world.start();
        for (let steps = 0; steps < stopAt; steps++) await world.step(0);
        isOver = first.isDead;
        world.stop(first, stoppedMs);
        world.start();
        await runAll(world, [0]);
      }
    }
  });

  test(`${machine}: of processes that start together and crash at will one has the directory`, async () => {
    await fc.assert(
      fc.asyncProperty(
        fc.array(fc.nat(5), { minLength: 1, maxLength: 80 }),
        fc.array(fc.record({ at: fc.nat(60), who: fc.nat(3), isKill: fc.boolean() }), {
          maxLength: 4,
        }),
        fc.boolean(),
        async (choices, faults, mayStop) => {
          const world = new World(machine, mayStop);
          for (let count = 0; count < 3; count++) world.start();
          for (let steps = 0; steps < 60; steps++) {
            for (const { at, who, isKill } of faults) {
              const actor = world.actors[who];
              if (at !== steps || actor === undefined) continue;
              if (isKill) world.kill(actor);
              else if (mayStop) world.stop(actor, STOPPED_MS[at % 2]!); // by modulo
            }
            await world.step(choices[steps % choices.length]!); // by modulo
          }
          await runAll(world, choices);
          const last = world.start();
          await runAll(world, choices);
          assert.equal(last.outcome, 'done', 'whatever was left behind, the next process can work');
        },
      ),
      { numRuns: 300 },
    );
  });
}
