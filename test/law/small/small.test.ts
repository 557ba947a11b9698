/** Small worlds keep the law, draw everything that it knows, hold each kind of wait, and find a planted bug. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { SWEEP } from '../features/moves.ts';
import { REPLICA_FEATURES } from '../features/replicas.ts';
import { forgetsCopies, forgetsPullEpochs } from '../planted.ts';
import { runScript } from '../run.ts';
import { expectLawful } from '../sample.ts';
import { shrink } from '../shrink.ts';
import { PORTS, type Port } from '../world/waits.ts';
import { isAction, SMALL_FEATURES } from './actions.ts';
import { plotOf, smallScriptOf } from './draw.ts';
import { PLOTS } from './plots.ts';
import type { SmallScript } from './script.ts';

const SEEDS = Array.from({ length: 5_000 }, (_, at) => at + 1);
const scripts = SEEDS.map(smallScriptOf);

test('a world has four to eight actions, in one to three broker groups', () => {
  const distinct = (numberOf: (script: SmallScript) => number) =>
    [...new Set(scripts.map(numberOf))].sort();
  deepEqual(
    distinct(({ steps }) => steps.filter(({ feature }) => isAction(feature)).length),
    [4, 5, 6, 7, 8],
  );
  deepEqual(
    distinct(({ shape }) => shape.brokerGroupCount),
    [1, 2, 3],
  );
});

test('every action on an ideal log is drawn, but for the sweep over all kinds of moves', () => {
  const drawn = new Set(scripts.flatMap(({ steps }) => steps.map(({ feature }) => feature)));
  const left = SMALL_FEATURES.filter((each) => each.act !== undefined && !drawn.has(each.name));
  deepEqual(
    left.filter((each) => !REPLICA_FEATURES.includes(each)),
    [SWEEP],
  );
});

for (const plot of PLOTS) {
  test(`a world with the plot "${plot.name}" keeps the law, and is a function of its saved script`, async () => {
    const script = scripts.find(({ seed }) => plotOf(seed) === plot)!;
    const first = await runScript(script);
    expectLawful(first);
    const second = await runScript(JSON.parse(JSON.stringify(script)));
    deepEqual([second.digest, second.logDigest], [first.digest, first.logDigest]);
  });
}

/** A send and its delivery pass every port. */
function holding(port: Port, seed: number): SmallScript {
  const apart = { patienceMs: 8_000, gapMs: 0 };
  return {
    seed,
    shape: { brokerGroupCount: 1, members: ['grpc simple'], running: [0] },
    features: [],
    steps: [
      { ...apart, id: 1, feature: 'grpc sends', hold: { port, until: 4, forMs: 8_000 } },
      { ...apart, id: 2, feature: 'grpc sends' },
      { ...apart, id: 3, feature: 'time passes', gapMs: 2_000 },
      { ...apart, id: 4, feature: 'time passes' },
    ],
  };
}

for (const port of PORTS) {
  test(`one ${port} is held while the next steps run`, async () => {
    for (const seed of SEEDS.slice(0, 20)) {
      const result = await runScript(holding(port, seed));
      expectLawful(result);
      const lines = result.ledger.events.map(({ text }) => text);
      const [from = -1, to] = ['is held', 'goes on'].map((words) =>
        lines.findIndex((text) => text.includes(`${port} ${words}`)),
      );
      if (from >= 0 && lines.slice(from, to).some((text) => text.startsWith('step'))) return;
    }
    ok(false, 'no trap has sprung');
  });
}

test('a planted bug is found, and its world shrinks to a script that only the bug fails', async () => {
  const options = { plant: forgetsPullEpochs() };
  const isLoss = ({ kind }: { kind: string }) => kind === 'unaccounted';
  const stale = scripts.filter(({ steps }) =>
    steps.some(({ feature }) => feature === 'stale member'),
  );
  for (const script of stale) {
    if (!(await runScript(script, options)).ledger.violations.some(isLoss)) continue;
    const small = await shrink(script, 'unaccounted', options);
    ok(small.steps.length < script.steps.length);
    equal((await runScript(small, options)).ledger.violations.some(isLoss), true);
    return expectLawful(await runScript(small));
  }
  ok(false, 'not found');
});

test('a remainder is carried, and a broker that forgets the copies is found', async () => {
  for (const script of scripts.filter(({ seed }) => plotOf(seed).name === 'remainder')) {
    const sound = await runScript(script);
    expectLawful(sound);
    if (!sound.ledger.sends.some(({ copies }) => copies.some(({ isCarried }) => isCarried)))
      continue;
    const { ledger } = await runScript(script, { plant: forgetsCopies() });
    if (ledger.violations.some(({ kind }) => kind === 'unaccounted')) return;
  }
  ok(false, 'not found');
});
