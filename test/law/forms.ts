/** The forms of a run, and how a seed of the search draws its form, its pace and the features that it stresses. */
import { Prng } from '../prng.ts';
import { bundleFeaturesOf } from './features/bundles.ts';
import { withKeyed } from './features/keyed.ts';
import { LETTER_HOLDS } from './features/letter-holds.ts';
import { RECALL_BY_KEY } from './features/timers.ts';
import { withRestores } from './restores/restore.ts';
import { featuresOf } from './script.ts';
import { withSites } from './sites/disaster.ts';
import { withLostGroup } from './sites/lost-group.ts';

export type Backend = 'ideal' | 'replicas';

export interface Form {
  /** The value of `--groups`. */
  readonly name: string;
  readonly hasSeveral: boolean;
  /** How often the search draws it. A back end that is left out cannot run it. */
  readonly weights: Readonly<Partial<Record<Backend, number>>>;
  /** Adds the features of the form, and drops those that it excludes. */
  readonly adjust?: (features: readonly string[]) => readonly string[];
}

export const FORMS: readonly Form[] = [
  { name: 'one', hasSeveral: false, weights: { ideal: 4, replicas: 6 } },
  { name: 'several', hasSeveral: true, weights: { ideal: 6, replicas: 4 } },
  { name: 'sites', hasSeveral: false, weights: { ideal: 2 }, adjust: withSites },
  { name: 'several-sites', hasSeveral: true, weights: { ideal: 2 }, adjust: withSites },
  { name: 'several-lost', hasSeveral: true, weights: { ideal: 2 }, adjust: withLostGroup },
  { name: 'restores', hasSeveral: false, weights: { ideal: 1, replicas: 1 }, adjust: withRestores },
  {
    name: 'several-restores',
    hasSeveral: true,
    weights: { ideal: 2, replicas: 1 },
    adjust: withRestores,
  },
];

/** Most faults need an election or a move, so three seeds of four stress some of these. */
const UPHEAVALS = [
  ...['leader killed', 'leader steps down', 'commits stall', 'moves', 'conversions'],
  ...['retirement', 'groups cut apart', 'catalogue outage', 'power cuts', 'network faults'],
];
/** One run in so many has bundles. */
const BUNDLE_ODDS = 2;
const STRESSED_COUNT_MAX = 3;
/** Idle polls are most of a run's cost, so most runs are dense. Timers of minutes need the slow ones. */
const PACES = [1, 2, 2, 3];

export interface Draw {
  readonly seed: number;
  readonly only: readonly string[];
  readonly stressed: readonly string[];
  readonly pace: number;
}

/** A run of the given form that stresses nothing. */
export function plainDrawOf(seed: number, { adjust, hasSeveral }: Form, backend: Backend): Draw {
  const ofLedger = [LETTER_HOLDS.name, RECALL_BY_KEY.name].filter((name) =>
    new Prng(seed, name).chance(1, 2),
  );
  const features = [
    ...withKeyed(seed, featuresOf(seed, hasSeveral, backend === 'replicas')),
    ...ofLedger,
    ...bundleFeaturesOf(seed, BUNDLE_ODDS),
  ];
  return { seed, only: adjust?.(features) ?? features, stressed: [], pace: 1 };
}

export function drawOf(seed: number, backend: Backend): Draw {
  const random = new Prng(seed, 'form');
  const form = random.pick(
    FORMS.flatMap((each) => Array<Form>(each.weights[backend] ?? 0).fill(each)),
  );
  const { only } = plainDrawOf(seed, form, backend);
  const upheavals = UPHEAVALS.filter((name) => only.includes(name));
  const count = upheavals.length === 0 ? 0 : random.below(STRESSED_COUNT_MAX + 1);
  const stressed = [...new Set(Array.from({ length: count }, () => random.pick(upheavals)))];
  return { seed, only, stressed, pace: random.pick(PACES) };
}
