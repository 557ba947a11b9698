import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../../test/memory/manual-clock.ts';
import { KIB, MIB } from '../../../base/sizes.ts';
import { SEND_LINES, SEND_WINDOW } from './limits.ts';
import { SendAdmission, SendLine } from './send-admission.ts';
import type { Begun } from './send-window.ts';

const BUDGET_MS = 2_700;
const PATIENCE_MS = 3_000;
/** Sends that the group stores in a millisecond. */
const CAPACITY = 10;

interface Sent {
  readonly line: SendLine;
  readonly atMs: number;
  isGone: boolean;
  startedAtMs?: number;
  storedAtMs?: number;
  refusedAtMs?: number;
}

interface Shape {
  readonly sizeBytes?: number;
  readonly budgetMs?: number;
  /** It is for a broker group that does not answer. */
  readonly isStuck?: boolean;
}

/** A node in front of a group that stores sends in their order, at a fixed rate, and drops none. */
class Node {
  readonly clock = new ManualClock();
  readonly admission = new SendAdmission(this.clock, {
    soon: (run) => void this.clock.setTimer(0, run),
  });
  readonly all: Sent[] = [];
  perMs = CAPACITY;
  /** From being stored to being answered. */
  distanceMs = 0;
  openCount = 0;
  readonly #begun: (readonly [Sent, Begun])[] = [];
  #next = 0;
  #credit = 0;

  get nowMs(): number {
    return this.clock.monotonicMs();
  }

  get refusedCount(): number {
    return this.all.filter(({ refusedAtMs }) => refusedAtMs !== undefined).length;
  }

  send(line: SendLine, count = 1, shape: Shape = {}): void {
    const { budgetMs = BUDGET_MS, isStuck = false, sizeBytes = KIB } = shape;
    for (let at = 0; at < count; at++) {
      const sent: Sent = { line, atMs: this.nowMs, isGone: false };
      this.all.push(sent);
      this.openCount++;
      const offered = {
        sizeBytes,
        heldBytes: sizeBytes,
        budgetMs,
        get isGone() {
          return sent.isGone;
        },
        start: () => {
          sent.startedAtMs = this.nowMs;
          const begun = this.admission.begin(sizeBytes, this.nowMs);
          if (!isStuck) this.#begun.push([sent, begun]);
        },
        refuse: () => {
          sent.refusedAtMs = this.nowMs;
          this.openCount--;
        },
      };
      if (this.admission.isOpen(line, sizeBytes)) offered.start();
      else this.admission.offer(line, offered, this.nowMs);
    }
  }

  run(ms: number, eachMs: () => void = () => {}): void {
    for (let at = 0; at < ms; at++) {
      eachMs();
      this.clock.advance(1);
      for (this.#credit += this.perMs; this.#credit >= 1; this.#credit--) {
        const [sent, begun] = this.#begun[this.#next] ?? [];
        if (sent === undefined || begun === undefined) continue;
        if (this.nowMs - begun.atMs < this.distanceMs) continue;
        this.#next++;
        this.openCount--;
        sent.storedAtMs = this.nowMs;
        this.admission.end(begun, true);
      }
    }
  }

  latenciesMs(isCounted: (sent: Sent) => boolean = () => true): number[] {
    return this.all
      .filter((sent) => sent.storedAtMs !== undefined && isCounted(sent))
      .map(({ atMs, storedAtMs = 0 }) => storedAtMs - atMs);
  }
}

const lineOf = (user = 'app') => new SendLine({ user });
const linesOf = (count: number) => Array.from({ length: count }, () => lineOf());
const highest = (values: readonly number[]) => values.reduce((a, b) => Math.max(a, b), 0);

/** Gives the sends to the lines in turn. */
function flood(node: Node, lines: readonly SendLine[], perMs: number): () => void {
  let turn = 0;
  return () => {
    for (let at = 0; at < perMs; at++) node.send(lines[turn++ % lines.length]!);
  };
}

for (const multiple of [2, 5, 10]) {
  for (const lineCount of [1, 16, 2_000]) {
    test(`${multiple} times the capacity from ${lineCount} connections is served in time, or refused`, () => {
      const node = new Node();
      node.perMs = 2;
      const lines = linesOf(lineCount);
      node.run(8_000, flood(node, lines, multiple * node.perMs));
      const storedCount = node.latenciesMs().length;
      ok(storedCount >= 0.95 * 8_000 * node.perMs, `${storedCount} stored`);
      node.run(2_000, flood(node, lines, 1));
      node.run(500, flood(node, lines, 1));
      node.run(100);
      ok(highest(node.latenciesMs()) <= PATIENCE_MS, 'nothing is stored late');
      const after = node.latenciesMs(({ atMs }) => atMs >= 10_000);
      deepEqual([after.length, highest(after)], [500, 1]);
      equal(node.openCount, 0);
      equal(node.clock.timerCount, 0);
    });
  }
}

test('once a connection is overloaded, nearly all of the excess is refused as it arrives', () => {
  const node = new Node();
  node.run(8_000, flood(node, linesOf(4), 3 * CAPACITY));
  const later = node.all.filter(({ atMs }) => atMs > 5_000);
  const refused = later.filter(({ refusedAtMs }) => refusedAtMs !== undefined);
  ok(refused.length > later.length / 2);
  ok(
    refused.filter(({ atMs, refusedAtMs }) => refusedAtMs === atMs).length > 0.99 * refused.length,
  );
  ok(highest(node.latenciesMs(({ atMs }) => atMs > 5_000)) < 1_000);
});

for (const [what, user, heavyCount] of [
  ['another user', 'light', 2_000],
  ['another connection of the same user', 'app', 16],
] as const) {
  test(`${what} keeps working beside an overload`, () => {
    const node = new Node();
    const [light, heavy] = [lineOf(user), flood(node, linesOf(heavyCount), 3 * CAPACITY)];
    node.run(6_000, () => {
      heavy();
      if (node.nowMs % 10 === 0) node.send(light);
    });
    node.run(1_000);
    const latenciesMs = node.latenciesMs(({ line }) => line === light);
    equal(latenciesMs.length, 600);
    ok(highest(latenciesMs) < 2 * SEND_WINDOW.targetMs, `${highest(latenciesMs)} ms`);
  });
}

test('small sends keep working beside an overload of large ones', () => {
  const node = new Node();
  const [light, heavy] = [lineOf(), linesOf(64)];
  node.run(6_000, () => {
    // The group stores 50 large sends a second, and small ones at once.
    const next = node.all.find(({ startedAtMs, storedAtMs }) => startedAtMs && !storedAtMs);
    node.perMs = next?.line === light ? 1 : 0.05;
    if (node.nowMs % 4 === 1)
      node.send(heavy[(node.nowMs >> 2) % 64]!, 1, { sizeBytes: 256 * KIB });
    if (node.nowMs % 20 === 1) node.send(light);
  });
  ok(node.refusedCount > 0);
  ok(node.all.every(({ line, refusedAtMs }) => line !== light || refusedAtMs === undefined));
});

test('a small send does not wait for large ones that each fill the window for a second', () => {
  const node = new Node();
  const [light, heavy] = [lineOf(), linesOf(6)];
  [node.perMs, node.distanceMs] = [1, 900];
  node.run(8_000, () => {
    if (node.nowMs % 20 === 1) node.send(heavy[node.all.length % 6]!, 1, { sizeBytes: MIB });
    if (node.nowMs % 50 === 2) node.send(light);
  });
  ok(node.refusedCount > 0);
  const small = node.all.filter(({ line }) => line === light);
  ok(small.every(({ atMs, startedAtMs }) => startedAtMs === atMs));
});

test('sends begin in their order, and none that was on its way overtakes a refused one', () => {
  const node = new Node();
  node.run(6_000, flood(node, linesOf(1), 4 * CAPACITY));
  node.run(2_000);
  const starts = node.all.flatMap(({ startedAtMs }) => startedAtMs ?? []);
  ok(starts.every((atMs, at) => atMs >= (starts[at - 1] ?? 0)));
  let [toldAtMs, runCount] = [Number.NaN, 0];
  for (const { atMs, refusedAtMs } of node.all) {
    if (refusedAtMs === undefined) {
      ok(!(atMs < toldAtMs + SEND_LINES.overloadedWaitMs), `the send of ${atMs} ms`);
      toldAtMs = Number.NaN;
    } else if (Number.isNaN(toldAtMs)) [toldAtMs, runCount] = [refusedAtMs, runCount + 1];
  }
  ok(runCount > 5);
});

test('a send whose caller has gone, or whose deadline has passed, does not begin', () => {
  const node = new Node();
  const line = lineOf();
  node.perMs = 0;
  node.send(line, 1, { sizeBytes: MIB });
  for (const budgetMs of [BUDGET_MS, 300, BUDGET_MS])
    node.send(line, 1, { budgetMs, sizeBytes: 2 * SEND_WINDOW.smallBytesMax });
  node.all[1]!.isGone = true;
  node.run(400);
  node.perMs = CAPACITY;
  node.run(10);
  deepEqual(
    node.all.map(({ startedAtMs }) => startedAtMs !== undefined),
    [true, false, false, true],
  );
  equal(node.openCount, 0);
});

test('cancellations in a crowded line show an overload that waits in the client', () => {
  const node = new Node();
  node.send(lineOf(), 12_000);
  node.run(200);
  for (const sent of node.all.slice(0, 6_000)) sent.isGone = true;
  node.run(SEND_LINES.sweepPeriodMs);
  ok(node.all.at(-1)?.refusedAtMs !== undefined);
});

test('waiting bodies are bounded, and leave room for another connection', () => {
  const node = new Node();
  node.perMs = 0;
  for (const line of linesOf(16)) node.send(line, 100, { sizeBytes: MIB });
  ok(node.openCount * MIB <= SEND_LINES.heldBytesMax + MIB);
  node.send(lineOf());
  equal(node.all.at(-1)?.refusedAtMs, undefined);
});

test('one-way sends are not refused for their wait, even among refused ones', () => {
  const node = new Node();
  const line = lineOf();
  node.run(3_000, () => {
    node.send(line, 4 * CAPACITY);
    node.send(line, 1, { budgetMs: Number.POSITIVE_INFINITY });
  });
  node.run(3_000);
  ok(node.refusedCount > 0);
  const oneway = node.all.filter((_, at) => at % (4 * CAPACITY + 1) === 4 * CAPACITY);
  ok(oneway.every(({ storedAtMs }) => storedAtMs !== undefined));
});

test('sends for a silent broker group hold up no others', () => {
  const node = new Node();
  const line = lineOf();
  node.run(2_000, () => {
    node.send(line, CAPACITY, { isStuck: true });
    node.send(line);
  });
  deepEqual([node.latenciesMs().length, highest(node.latenciesMs())], [2_000, 1]);
});

const INNOCENT: Readonly<Record<string, (node: Node) => void>> = {
  'an election of 2.3 s at half the capacity': (node) => stall(node, 2_300, 0.5),
  'a disk that stalls for 1 s near the capacity': (node) => stall(node, 1_000, 0.9),
  'the first burst at a cold broker': (node) => {
    for (const line of linesOf(4)) node.send(line, 2_500);
    for (const perMs of [0, 1, 3, 6]) {
      node.perMs = perMs;
      node.run(300);
    }
    node.perMs = CAPACITY;
  },
  'one client that keeps 2 s of work open': (node) => {
    const line = lineOf();
    node.run(8_000, () => node.send(line, 2_000 * CAPACITY - node.openCount));
  },
  'a burst of 10 s of work with a deadline of 30 s': (node) => {
    node.perMs = 1;
    node.send(lineOf(), 10_000, { budgetMs: 30_000 });
    node.run(8_000);
  },
  'a majority that is 150 ms away, near the capacity': (node) => {
    node.distanceMs = 150;
    node.run(8_000, flood(node, linesOf(4), 0.9 * CAPACITY));
  },
};

function stall(node: Node, ms: number, share: number): void {
  const load = flood(node, linesOf(4), share * CAPACITY);
  node.run(1_000, load);
  node.perMs = 0;
  node.run(ms, load);
  node.perMs = CAPACITY;
  node.run(4_000, load);
}

for (const [what, play] of Object.entries(INNOCENT)) {
  test(`${what} is not refused`, () => {
    const node = new Node();
    play(node);
    node.run(3_000);
    deepEqual([node.refusedCount, node.openCount], [0, 0]);
  });
}
