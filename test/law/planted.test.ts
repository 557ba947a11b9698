/** The simulation finds each planted loss, and the long run shows that the same seed is clean without it. */
import { equal, fail } from 'node:assert/strict';
import { test } from 'node:test';
import { extent } from '../extent.ts';
import type { Violation } from './model/facts.ts';
import {
  forgetsFormerQueues,
  guessesRepetitions,
  ignoresTopicNumbers,
  keepsOnlyPolledTopics,
  repeatsRolledBackReceipts,
  skipsWhatItLacks,
  takesOldCopiesForItsOwn,
} from './planted.ts';
import {
  forgetsToSeal,
  ignoresEarlierSends,
  ignoresEarlierSpans,
  retiresWithBacklog,
  tellsNoSubscriptions,
  trustsItsCatalogue,
} from './planted-moves.ts';
import { reportOf, runSeed } from './run.ts';
import type { Plant } from './world/broker-node.ts';

/** For the day on which a change moves the runs. */
const SEED_COUNT_MAX = 40;

interface Canary {
  readonly bug: string;
  /** New for each run. */
  readonly plant: () => Plant;
  /** The features that meet in it. */
  readonly only: readonly string[];
  readonly fromSeed: number;
  readonly foundBy?: Violation['kind'];
}

/** Runs with several broker groups cost more for each second. */
const SHORT = { pace: 3 };

const FAILING = ['classic sends', 'push', 'failing listeners'];
const MOVING = ['several groups', 'fixed topics', 'moves', 'grpc push'];

const CANARIES: readonly Canary[] = [
  {
    bug: 'a message that a listener sends on with a delay is taken for a repetition',
    plant: () => guessesRepetitions(({ messages }) => messages[0]?.delayLevel !== undefined),
    only: ['classic sends', 'push', 'forwarding'],
    fromSeed: 1,
  },
  {
    bug: 'one object that is sent to each queue is stored once',
    plant: () => guessesRepetitions(({ messages }) => messages[0]?.delayLevel === undefined),
    only: ['one object to each queue', 'pop'],
    fromSeed: 1,
  },
  {
    bug: 'a half message that is sent again gets the receipt of the one that was rolled back',
    plant: repeatsRolledBackReceipts,
    only: ['classic transactions', 'lost answers', 'pop'],
    fromSeed: 5,
  },
  {
    bug: 'the failure of a replayed dead letter is dropped',
    plant: takesOldCopiesForItsOwn,
    only: [...FAILING, 'replay'],
    fromSeed: 1,
  },
  {
    bug: 'a failure after a reset is dropped',
    plant: takesOldCopiesForItsOwn,
    only: [...FAILING, 'reset'],
    fromSeed: 2,
  },
  {
    bug: 'groups that share a dead-letter topic get one letter together',
    plant: takesOldCopiesForItsOwn,
    only: FAILING,
    fromSeed: 5,
  },
  {
    bug: 'retention by size deletes a topic that no group has polled',
    plant: keepsOnlyPolledTopics,
    only: ['classic sends', 'pop', 'late consumers', 'retention by size'],
    fromSeed: 21,
  },
  {
    bug: 'retention by size deletes dead letters',
    plant: keepsOnlyPolledTopics,
    only: [...FAILING, 'retention by size'],
    fromSeed: 1,
    foundBy: 'letterLost',
  },
  {
    bug: 'a consumer keeps its offsets when its topic is made anew',
    plant: forgetsFormerQueues,
    only: ['classic sends', 'push', 'topic made anew'],
    fromSeed: 5,
  },
  {
    bug: 'a follower moves a consumer past the messages that it lacks',
    plant: skipsWhatItLacks,
    only: ['push', 'follower reads'],
    fromSeed: 1,
  },
  {
    bug: 'a follower serves a deleted topic at the offsets of the next one',
    plant: ignoresTopicNumbers,
    only: ['push', 'follower reads', 'topic made anew'],
    fromSeed: 10,
  },
  {
    bug: 'a queue has two owners',
    plant: forgetsToSeal,
    only: MOVING,
    fromSeed: 1,
    foundBy: 'offsetTwice',
  },
  {
    bug: 'a former owner writes by its stale catalogue',
    plant: trustsItsCatalogue,
    only: [...MOVING, 'stale catalogue'],
    fromSeed: 1,
    foundBy: 'offsetTwice',
  },
  {
    bug: 'a message overtakes one from before a move',
    plant: ignoresEarlierSpans,
    only: [...MOVING, 'failing listeners'],
    fromSeed: 7,
    foundBy: 'outOfOrder',
  },
  {
    bug: 'a retry across a move is a second copy',
    plant: ignoresEarlierSends,
    only: [...MOVING, 'lost answers'],
    fromSeed: 1,
    foundBy: 'twice',
  },
  {
    bug: 'a broker group counts no lag for a consumer group that has polled only others',
    plant: tellsNoSubscriptions,
    only: [
      'several groups',
      'grpc sends',
      'grpc batches',
      'grpc push',
      'late consumers',
      'members come and go',
      'group added',
      'moves',
    ],
    fromSeed: 7,
    foundBy: 'lagTooLow',
  },
  {
    bug: 'a broker group retires with messages that are not consumed',
    plant: retiresWithBacklog,
    only: ['several groups', 'grpc sends', 'grpc simple', 'failing listeners', 'retirement'],
    fromSeed: 11,
  },
];

for (const { bug, foundBy = 'unaccounted', fromSeed, only, plant } of CANARIES) {
  test(`found: ${bug}`, async (t) => {
    const options = { only, ...(only.includes('several groups') && SHORT) };
    for (let seed = fromSeed; seed < fromSeed + SEED_COUNT_MAX; seed++) {
      const { ledger } = await runSeed(seed, { ...options, plant: plant() });
      const found = ledger.violations.find(({ kind }) => kind === foundBy);
      if (found === undefined) continue;
      t.diagnostic(`seed ${seed}: ${found.sentence}`);
      if (extent(true, false)) return;
      const standard = await runSeed(seed, options);
      equal(standard.ledger.violations.length, 0, reportOf(standard, only));
      return;
    }
    fail(`not found in ${SEED_COUNT_MAX} seeds`);
  });
}
