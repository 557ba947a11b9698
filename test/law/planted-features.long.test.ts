/** The law finds a planted bug in each kind of message, with all features on. */
import { test } from 'node:test';
import type { Violation } from './model/facts.ts';
import {
  asksAgain,
  commitsAlways,
  deliversEarly,
  deliversTwice,
  dropsPutBacks,
  forgetsOlderReplays,
  forgetsPauses,
  givesToAnybody,
  givesUpWhatWaits,
  hearsTheDead,
  hidesPurgedPlaces,
  ignoresIds,
  inReplica,
  overlooksWaiting,
  recallsAtOnce,
  renewsUnasked,
  seesNothingInFlight,
  takesDraftsForNew,
} from './planted-features.ts';
import { expectFound, SHORT } from './sample.ts';
import { allFeatures } from './script.ts';
import type { Plant } from './world/broker-node.ts';

interface Canary {
  readonly bug: string;
  readonly plant: () => Plant;
  readonly stressed: readonly string[];
  readonly foundBy: Violation['kind'];
}

const CANARIES: readonly Canary[] = [
  {
    bug: 'a message does not wait for the one before it in its message group',
    plant: inReplica(seesNothingInFlight),
    stressed: ['message groups', 'grpc push', 'failing listeners'],
    foundBy: 'outOfOrder',
  },
  {
    bug: 'a message of a lite topic goes to any member of a group that has a subscriber',
    plant: inReplica(givesToAnybody),
    stressed: ['lite topics', 'grpc lite'],
    foundBy: 'unwanted',
  },
  {
    bug: 'a message is delivered although its transaction was rolled back',
    plant: commitsAlways,
    stressed: ['grpc transactions', 'classic transactions'],
    foundBy: 'unwanted',
  },
  {
    bug: 'a late repeat of a deletion takes the next topic of that name',
    plant: ignoresIds,
    stressed: ['topic made anew', 'late repeats'],
    foundBy: 'removed',
  },
  {
    bug: 'a paused consumer group gets messages',
    plant: forgetsPauses,
    stressed: ['group paused'],
    foundBy: 'paused',
  },
  {
    bug: 'a producer is asked about a transaction that has its decision',
    plant: asksAgain,
    stressed: ['grpc transactions', 'classic transactions'],
    foundBy: 'notHalf',
  },
  {
    bug: 'a message is delivered before its time',
    plant: inReplica(deliversEarly),
    stressed: ['grpc delays'],
    foundBy: 'early',
  },
  {
    bug: 'a leader delivers a delayed message twice',
    plant: inReplica(deliversTwice),
    stressed: ['grpc delays'],
    foundBy: 'twice',
  },
  {
    bug: 'a recall is answered with OK whatever the log decides',
    plant: recallsAtOnce,
    stressed: ['grpc delays', 'classic delays'],
    foundBy: 'unwanted',
  },
  {
    bug: 'a new leader does not know what was replayed before it',
    plant: inReplica(forgetsOlderReplays),
    stressed: ['classic sends', 'push', 'failing listeners', 'replay', 'leader steps down'],
    foundBy: 'twice',
  },
  {
    bug: 'the leader stores a draft whose id the log already has',
    plant: inReplica(takesDraftsForNew),
    stressed: ['classic sends', 'grpc sends', 'lost answers'],
    foundBy: 'twice',
  },
  {
    bug: 'retention does not wait for open transactions and delayed messages',
    plant: inReplica(givesUpWhatWaits),
    stressed: ['grpc transactions', 'grpc delays'],
    foundBy: 'unaccounted',
  },
  {
    bug: 'the death of a consumer uses an attempt of every message that it held',
    plant: hearsTheDead,
    stressed: ['lethal messages', 'grpc simple', 'grpc sends'],
    foundBy: 'neighbour',
  },
  {
    bug: 'the leader renews a delivery that no node holds',
    plant: renewsUnasked,
    stressed: ['answers lost at followers', 'grpc push'],
    foundBy: 'unheld',
  },
  {
    bug: 'a message that is put back is not stored',
    plant: dropsPutBacks,
    stressed: ['put back'],
    foundBy: 'unaccounted',
  },
  {
    bug: 'a purge cannot be undone',
    plant: hidesPurgedPlaces,
    stressed: ['purge undone'],
    foundBy: 'miscounted',
  },
  {
    bug: 'an offset id does not find a delayed message',
    plant: overlooksWaiting,
    stressed: ['offset ids'],
    foundBy: 'notFound',
  },
];

for (const { bug, foundBy, plant, stressed } of CANARIES) {
  test(`found: ${bug}`, async (t) => {
    const optionsOf = () => ({ ...SHORT, only: allFeatures(false), stressed, plant: plant() });
    const { finding } = await expectFound(optionsOf, ({ kind }) => kind === foundBy);
    t.diagnostic(finding);
  });
}
