/** The simulation finds each planted loss, with all features on. */
import { test } from 'node:test';
import { SentReceipts } from '../../src/broker/front/sessions/sent-receipts.ts';
import { QueueFence } from '../../src/broker/group/core/leader/queue-fence.ts';
import { Needs } from '../../src/store/state/features/keeping/needs.ts';
import type { Violation } from './model/facts.ts';
import {
  dropsInDoubt,
  forgetsFormerQueues,
  forgetsPullEpochs,
  guessesRepetitions,
  ignoresTopicNumbers,
  keepsOnlyPolledTopics,
  repeatsRolledBackReceipts,
  skipsWhatItLacks,
  takesOldCopiesForItsOwn,
} from './planted.ts';
import {
  claimsToBeCurrent,
  forgetsStarts,
  forgetsStoppedBroadcasters,
  forgetsToSeal,
  ignoresClosedGroups,
  ignoresEarlierSends,
  ignoresEarlierSpans,
  retiresWithBacklog,
  tellsNoSubscriptions,
  trustsItsCatalogue,
} from './planted-moves.ts';
import { Replays } from './replays.ts';
import { RARE, SHORT } from './sample.ts';
import { allFeatures, type ScriptOptions } from './script.ts';
import type { Plant } from './world/broker-node.ts';

interface Canary {
  readonly bug: string;
  /** New for each run. */
  readonly plant: () => Plant;
  /** The features that meet in it. They act more often than the others. */
  readonly stressed: readonly string[];
  readonly foundBy?: Violation['kind'];
  /** Left out: SHORT, or RARE with several broker groups, where other features would mostly prevent or excuse the harm. */
  readonly mix?: ScriptOptions;
}

/** For a bug that needs the stressed features within seconds of each other. */
const DENSE = { ...SHORT, pace: 2, damping: 20 };

const FAILING = ['classic sends', 'push', 'failing listeners'];
const GROWING = ['several groups', 'group added'];
const MOVING = [...GROWING, 'fixed topics', 'moves', 'grpc push'];
const DESERTED = ['several groups', 'all consumers away', 'grpc sends'];
/** These show in what is stored. A planted move may never end, and waiting for it would be most of the cost. */
const WITHOUT_DRAIN: readonly Violation['kind'][] = ['offsetTwice', 'twice', 'removed'];

const CANARIES: readonly Canary[] = [
  {
    bug: 'a member that has missed a reset skips messages after a minute or an election',
    plant: forgetsPullEpochs,
    stressed: ['classic sends', 'push', 'stale member'],
  },
  {
    bug: 'a message that a listener sends on with a delay is taken for a repetition',
    plant: () => guessesRepetitions(({ messages }) => messages[0]?.delayLevel !== undefined),
    stressed: ['classic sends', 'push', 'forwarding'],
    mix: RARE,
  },
  {
    bug: 'one object that is sent to each queue is stored once',
    plant: () => guessesRepetitions(({ messages }) => messages[0]?.delayLevel === undefined),
    stressed: ['one object to each queue', 'pop'],
  },
  {
    bug: 'an object that is sent again after a restart is dropped without proof',
    plant: dropsInDoubt,
    stressed: ['one object again', 'pop'],
    mix: RARE,
  },
  {
    bug: 'a half message that is sent again gets the receipt of the one that was rolled back',
    plant: repeatsRolledBackReceipts,
    stressed: ['classic transactions', 'lost answers', 'pop'],
  },
  {
    bug: 'the failure of a replayed dead letter is dropped',
    plant: takesOldCopiesForItsOwn,
    stressed: [...FAILING, 'replay'],
  },
  {
    bug: 'a failure after a reset is dropped',
    plant: takesOldCopiesForItsOwn,
    stressed: [...FAILING, 'reset'],
  },
  {
    bug: 'groups that share a dead-letter topic get one letter together',
    plant: takesOldCopiesForItsOwn,
    stressed: FAILING,
  },
  {
    bug: 'retention by size deletes a topic that no group has polled',
    plant: keepsOnlyPolledTopics,
    stressed: ['classic sends', 'pop', 'late consumers', 'retention by size'],
    mix: RARE,
  },
  {
    bug: 'retention by size deletes dead letters',
    plant: keepsOnlyPolledTopics,
    stressed: [...FAILING, 'retention by size'],
    mix: RARE,
    foundBy: 'letterLost',
  },
  {
    bug: 'a consumer keeps its offsets when its topic is made anew',
    plant: forgetsFormerQueues,
    stressed: ['classic sends', 'push', 'topic made anew'],
  },
  {
    bug: 'a follower moves a consumer past the messages that it lacks',
    plant: skipsWhatItLacks,
    stressed: ['push', 'follower reads'],
    mix: RARE,
  },
  {
    bug: 'a follower serves a deleted topic at the offsets of the next one',
    plant: ignoresTopicNumbers,
    stressed: ['classic sends', 'grpc batches', 'push', 'follower reads', 'topic made anew'],
    mix: DENSE,
  },
  {
    bug: 'a queue has two owners',
    plant: forgetsToSeal,
    stressed: [...MOVING, 'stale catalogue', 'classic sends'],
    foundBy: 'offsetTwice',
  },
  {
    bug: 'a former owner writes by its stale catalogue',
    plant: trustsItsCatalogue,
    stressed: [...MOVING, 'stale catalogue', 'classic sends'],
    foundBy: 'offsetTwice',
  },
  {
    bug: 'a deletion ends while a broker group still takes sends for the topic',
    plant: claimsToBeCurrent,
    stressed: [...GROWING, 'grpc sends', 'grpc push', 'topic made anew', 'stale catalogue'],
    foundBy: 'removed',
  },
  {
    bug: 'a message overtakes one from before a move',
    plant: ignoresEarlierSpans,
    stressed: [...MOVING, 'failing listeners', 'runs of a message group'],
    foundBy: 'outOfOrder',
  },
  {
    bug: 'a retry across a move is a second copy',
    plant: ignoresEarlierSends,
    stressed: [...MOVING, 'lost answers', 'grpc sends'],
    foundBy: 'twice',
  },
  {
    bug: 'a broker group counts no lag for a consumer group that has polled only others',
    plant: tellsNoSubscriptions,
    stressed: [...DESERTED, 'grpc push'],
    foundBy: 'lagTooLow',
  },
  {
    bug: 'a broker group retires with messages that are not consumed',
    plant: retiresWithBacklog,
    stressed: [...DESERTED, 'grpc push'],
  },
  {
    bug: 'a consumer starts a new queue at its end',
    plant: forgetsStarts,
    stressed: [
      'classic sends',
      'push',
      'broadcasting',
      'start settings',
      'more queues',
      'topic made anew',
    ],
    mix: RARE,
  },
  {
    bug: 'a stopped broadcasting member misses what a retired broker group had',
    plant: forgetsStoppedBroadcasters,
    stressed: [...DESERTED, 'broadcasting'],
  },
  {
    bug: "a selector's key overtakes its backlog in a conversion",
    plant: ignoresClosedGroups,
    stressed: [...GROWING, 'orderly', 'conversion behind a backlog'],
    foundBy: 'outOfOrder',
  },
];

const replays = new Replays(import.meta.url);

for (const { bug, foundBy = 'unaccounted', mix, plant, stressed } of CANARIES) {
  test(`found: ${bug}`, async (t) => {
    // The broker's own assertion would stop it before the law sees the harm.
    if (plant === trustsItsCatalogue) t.mock.method(QueueFence.prototype, 'assertInSpan', () => {});
    // `apply` would refuse the removal.
    if (plant === keepsOnlyPolledTopics) t.mock.method(Needs.prototype, 'keeps', () => false);
    if (plant === dropsInDoubt) t.mock.method(SentReceipts.prototype, 'prove', async () => true);
    const hasSeveral = stressed.includes('several groups');
    const optionsOf = () => ({
      ...(mix ?? (hasSeveral ? RARE : SHORT)),
      only: allFeatures(hasSeveral),
      skipsDrain: WITHOUT_DRAIN.includes(foundBy),
      stressed,
      plant: plant(),
    });
    await replays.expectFound(t, optionsOf, ({ kind }) => kind === foundBy);
  });
}
