/** How a seed draws a small world: a plot, the consumers and messages that it needs, and further actions at any place. */

import { Prng } from '../../prng.ts';
import { CONFIRMED_PLANS } from '../account/plans.ts';
import { POISON } from '../clients/application.ts';
import { DROPPED_MOVES, FILED_MOVES, RELAY_NAMES } from '../clients/classic-pulling.ts';
import { GO_CONSUMERS } from '../clients/classic-wire.ts';
import { NARROW_MEMBERS } from '../clients/consumer-group.ts';
import { EACH_ENTRY } from '../clients/grpc-consuming.ts';
import { ACCESS, GUESTS, MISSED_REVOCATION } from '../features/access.ts';
import { CLUSTER_NAMES, NAMES } from '../features/all.ts';
import { BUNDLES, bundleFeaturesOf } from '../features/bundles.ts';
import { CONSUMER_KINDS } from '../features/consumers.ts';
import { ABILITY } from '../features/feature.ts';
import { KEEPING } from '../features/keeping.ts';
import { KEYED } from '../features/keyed.ts';
import { FIXED_TOPICS, SWEEP } from '../features/moves.ts';
import { UNEQUAL_SETTINGS } from '../features/settings.ts';
import { SEVERAL_GROUPS } from '../features/several-groups.ts';
import { LONE_LOSS, NOT_WITH_SITES, RETIRED_AFTER, SITE_LOST } from '../sites/disaster.ts';
import { GROUP_LOST } from '../sites/lost-group.ts';
import { QUICK_CLIENTS } from '../world/world.ts';
import { isAction, MESSAGE_NAMES, SMALL_FEATURES } from './actions.ts';
import { asLedger } from './ledger-worlds.ts';
import { type Choice, Outline, PLAIN_KINDS } from './outline.ts';
import { OWN_ACTIONS } from './own-actions.ts';
import type { Plot } from './plot.ts';
import { PLOTS } from './plots.ts';
import { OPERATORS_SENDS } from './put-backs.ts';
import type { Shape, SmallScript } from './script.ts';

const ACTION_COUNT = { min: 4, max: 8 };
/** Beyond those of the plot, and those that the least count needs. */
const EXTRA_COUNTS = [0, 0, 0, 0, 1, 2];
/** They last for the whole run, so they come first. Each is in one world of so many. */
const SETTINGS = [ACCESS, UNEQUAL_SETTINGS, KEEPING, KEYED].map(({ name }) => name);
/** One world in so many has bundles. */
const BUNDLE_ODDS = 6;
const SETTING_ODDS = 40;
/** The chance of a habit that the plot does not ask for, where it is not two eighths. */
const HABIT_EIGHTHS: Readonly<Record<string, number>> = {
  [EACH_ENTRY]: 6,
  [LONE_LOSS]: 1,
  [POISON]: 1,
  [RELAY_NAMES]: 1,
  cancels: 1,
  'crashes in moves': 1,
  forwarding: 1,
  'slow listeners': 1,
};
/** A world with messages of a plot has so many kinds at most. */
const KIND_COUNT = 4;
/** A dead orderly member keeps its locks for a minute, which is slow to simulate. */
const CLUSTERING_KINDS = ['push', 'push', 'push', 'push', 'lite pull', 'lite pull', 'orderly'];
const RECEIVING_KINDS = ['pop', 'ordered pop', 'grpc simple', 'grpc push'];
/** Seven worlds of eight take their members from these. */
const FAVOURED_KINDS: Readonly<Record<Exclude<Plot['members'], 'mixed'>, readonly string[]>> = {
  any: [...CLUSTERING_KINDS, ...RECEIVING_KINDS, ...RECEIVING_KINDS, 'grpc lite', 'broadcasting'],
  pulling: [
    ...CLUSTERING_KINDS,
    ...Array<string>(3).fill('broadcasting'),
    ...Array<string>(3).fill('grpc pull'),
  ],
  failing: ['push', 'push', 'push', 'push', 'grpc push', 'grpc push', 'pop'],
  receiving: [...RECEIVING_KINDS, 'grpc lite'],
  sharing: [...CLUSTERING_KINDS, 'grpc pull', 'grpc push', 'grpc simple'],
};

export function plotOf(seed: number): Plot {
  const tickets = PLOTS.flatMap((each) => Array<Plot>(each.weight).fill(each));
  return new Prng(seed, 'plot').pick(tickets);
}

export function smallScriptOf(seed: number): SmallScript {
  const [plot, random] = [plotOf(seed), new Prng(seed, 'small world')];
  const hasSeveral = random.chance(plot.severalShare, 4);
  const disasters = plot.disasters?.filter((name) => hasSeveral || name !== GROUP_LOST) ?? [''];
  const disaster = random.pick(disasters);
  const losesSite = disaster === SITE_LOST || disaster === GROUP_LOST;
  const known = [
    ...NAMES,
    ...(hasSeveral ? CLUSTER_NAMES : []),
    ...OWN_ACTIONS.map(({ name }) => name),
    KEEPING.name,
    KEYED.name,
  ]
    .filter((name) => name !== SWEEP.name && !(losesSite && NOT_WITH_SITES.includes(name)))
    .filter((name) => disaster === '' || !OPERATORS_SENDS.some((each) => each.name === name));
  const shape = shapeOf(random, plot, hasSeveral);
  const features = [
    ...habitsOf(random, plot, known),
    ...(random.chance(7, 8) ? [QUICK_CLIENTS] : []),
    ...(hasSeveral ? [SEVERAL_GROUPS] : []),
    ...(hasSeveral && random.chance(plot.fixedShare, 4) ? [FIXED_TOPICS] : []),
    ...(hasSeveral && disaster === SITE_LOST && random.chance(1, 6) ? [RETIRED_AFTER] : []),
    ...[FILED_MOVES, DROPPED_MOVES, GO_CONSUMERS, NARROW_MEMBERS].filter((name) =>
      new Prng(seed, name).chance(1, 3),
    ),
  ];
  const settings = SETTINGS.filter(
    (name) => known.includes(name) && random.chance(1, SETTING_ODDS),
  );
  const isMet = (needs?: string) =>
    needs === undefined || [...features, ...settings, ...abilitiesOf(shape)].includes(needs);
  const acting = SMALL_FEATURES.flatMap(({ act, name, needs }) =>
    act && known.includes(name) && isMet(needs) ? name : [],
  );
  const isPossible = (name: string) => name === disaster || acting.includes(name);
  const steps = new Outline(
    random,
    messageKindsOf(random, plot, shape),
    shape.running.length === 0,
    isPossible,
  );
  for (const name of settings) steps.open([name]);
  plot.outline(steps, disaster);
  if (settings.includes(ACCESS.name) && steps.actionCount < ACTION_COUNT.max)
    steps.insert([GUESTS.name, MISSED_REVOCATION.name]);
  const others = acting.filter((name) => isAction(name) && !SETTINGS.includes(name));
  const count = Math.max(ACTION_COUNT.min, steps.actionCount + random.pick(EXTRA_COUNTS));
  // In the middle of a plot they often spoil it, and now and then find what no plot foresees.
  const isSpared = random.chance(1, 2);
  while (steps.actionCount < Math.min(count, ACTION_COUNT.max))
    steps[isSpared ? 'act' : 'insert'](others);
  // The others reset as RocketMQ's tools do.
  const plans = seed % 3 === 0 ? [] : [CONFIRMED_PLANS];
  return withBundles(
    asLedger({ seed, shape, features: [...features, ...plans], steps: steps.steps() }),
  );
}

/** In some worlds, half of the messages are bundles. */
function withBundles(script: SmallScript): SmallScript {
  const [added, random] = [
    bundleFeaturesOf(script.seed, BUNDLE_ODDS),
    new Prng(script.seed, 'parts'),
  ];
  const steps = script.steps.map((step) =>
    MESSAGE_NAMES.includes(step.feature) && random.chance(1, 2)
      ? { ...step, feature: BUNDLES.name }
      : step,
  );
  return added.length === 0
    ? script
    : { ...script, features: [...script.features, ...added], steps };
}

function habitsOf(
  random: Prng,
  { habits = [] }: Plot,
  known: readonly string[],
): readonly string[] {
  const shareOf = (name: string) => (habits.includes(name) ? 6 : (HABIT_EIGHTHS[name] ?? 2));
  const drawn = SMALL_FEATURES.filter(({ act, name }) => act === undefined && name !== FIXED_TOPICS)
    .map(({ name }) => name)
    .filter((name) => known.includes(name) && random.chance(shareOf(name), 8));
  return [...new Set([...drawn, ...(drawn.includes(POISON) ? ['failing listeners'] : [])])];
}

function abilitiesOf({ members }: Shape): readonly string[] {
  const kinds = CONSUMER_KINDS.filter(({ name }) => members.includes(name));
  const { alone, keepsOffsets } = kinds[0]!;
  return [
    ...(alone === 'broadcasting' || alone === 'lite' ? [] : [ABILITY.reset]),
    ...(alone === undefined && keepsOffsets ? [ABILITY.seek] : []),
  ];
}

function shapeOf(random: Prng, plot: Plot, hasSeveral: boolean): Shape {
  const members = membersOf(random, plot);
  const running = random
    .pick([[0], [0], [0], [1], [1], [1], [1], [0, 1]])
    .filter((at, index) => at < members.length || index === 0)
    .map((at) => at % members.length);
  const brokerGroupCount = hasSeveral ? random.pick([2, 2, 2, 2, 2, 3]) : 1;
  const isLate = random.chance(plot.lateShare ?? 0, 4);
  return { brokerGroupCount, members, running: isLate ? [] : running };
}

function membersOf(random: Prng, { members }: Plot): readonly string[] {
  const sharing = CONSUMER_KINDS.filter(({ alone }) => alone === undefined);
  if (members === 'mixed' || random.chance(1, members === 'any' ? 6 : 12)) {
    const pulling = sharing.filter(({ keepsOffsets }) => keepsOffsets);
    const receiving = sharing.filter(({ port }) => port === 'grpc');
    return [random.pick([pulling[0]!, ...pulling]).name, random.pick(receiving).name];
  }
  const name = random.chance(7, 8)
    ? random.pick(FAVOURED_KINDS[members])
    : random.pick(CONSUMER_KINDS).name;
  return CONSUMER_KINDS.some((each) => each.name === name && each.alone === 'single')
    ? [name]
    : [name, name];
}

function messageKindsOf(random: Prng, plot: Plot, { members }: Shape): Choice {
  if (members.includes('grpc lite'))
    return ['lite topics', 'lite topics', random.pick(MESSAGE_NAMES)];
  const { messages } = plot;
  if (messages !== undefined)
    return Array.from({ length: KIND_COUNT }, () => random.pick(messages));
  const usual = random.chance(1, 2) ? PLAIN_KINDS : [random.pick(PLAIN_KINDS)];
  return random.chance(3, 4) ? usual : [...usual, ...usual, random.pick(MESSAGE_NAMES)];
}
