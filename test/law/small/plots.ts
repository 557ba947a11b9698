/** The plots without a disaster, and the list of all. */
import { POISON, SLOW_HEADS } from '../clients/application.ts';
import { DISASTER_PLOTS } from './disaster-plots.ts';
import { LOG_AGES } from './own-actions.ts';
import type { Plot } from './plot.ts';
import {
  ABSENCES,
  CLOSINGS,
  DUE_MS,
  ELECTIONS,
  GONE_MS,
  HELD_KINDS,
  LONG_MS,
  MEMBERS,
  MOVES,
  OUTAGES,
  REMOVALS,
  RESETS,
  RETRY_MS,
  REUSES,
  SILENCES,
  SPECIAL_KINDS,
  TIMEOUT_MS,
} from './roles.ts';

/** These write the position of the consumer group. */
const WRITERS = [...RESETS, 'reset to a message', 'member seeks back', 'member seeks back'];
const OTHER_RACERS = [...REUSES, ...MEMBERS, 'purge', 'replay', 'moves', 'conversions'];

const IN_ANY_CLUSTER: readonly Plot[] = [
  {
    name: 'reuse',
    weight: 18,
    severalShare: 1,
    fixedShare: 2,
    members: 'pulling',
    habits: [SLOW_HEADS],
    // A position, a name or a handle outlives a reset or a deletion.
    outline: (steps) => {
      steps.messages(1, 3);
      steps.mayAct(['moves']);
      steps.maySettle();
      if (steps.random.chance(1, 12)) return steps.act(['stale member']);
      const catchUp = steps.open([...ABSENCES, 'member pauses', 'member pauses', 'import']);
      steps.act(REUSES);
      steps.wait([0, 0, 3_200]);
      steps.messages(0, 1);
      steps.burst(3, 6);
      steps.mayAct(['member visits', 'member starts']);
      steps.mayAct(ELECTIONS, 3);
      steps.wait([0, 0, 0, 3_500]);
      catchUp();
      steps.wait(RETRY_MS);
    },
  },
  {
    name: 'late request',
    weight: 13,
    severalShare: 0,
    fixedShare: 0,
    members: 'pulling',
    // A request is checked against one topic or position, and carried out on the next.
    outline: (steps) => {
      const askers = [...MEMBERS, ...Array<string>(3).fill('member is replaced'), 'reset'];
      steps.messages(1, 2);
      steps.act([...MEMBERS, ...RESETS, 'leader steps down']);
      steps.settle();
      const release = steps.hold(askers, [
        'result',
        'result',
        'result',
        'call',
        'request',
        'proposal',
      ]);
      steps.act(REUSES);
      steps.burst(4, 6);
      release();
      steps.wait(RETRY_MS);
      steps.act([...MEMBERS, 'leader steps down']);
    },
  },
  {
    name: 'race',
    weight: 20,
    severalShare: 1,
    fixedShare: 2,
    members: 'sharing',
    // The leader decides, waits, and then acts on a state that has changed.
    outline: (steps) => {
      const racers = steps.random.chance(2, 3) ? WRITERS : [...RESETS, ...OTHER_RACERS];
      steps.messages(2, 4);
      steps.maySettle();
      const comeBack = steps.random.chance(1, 3) ? steps.open(ABSENCES) : null;
      steps.messages(0, 2);
      for (let round = 0; round < 2; round++) {
        steps.overlap(racers);
        if (steps.random.chance(1, 6)) steps.race([...racers, ...ELECTIONS]);
        steps.messages(0, 1);
        steps.maySettle();
      }
      comeBack?.();
    },
  },
  {
    name: 'remainder',
    weight: 6,
    severalShare: 1,
    fixedShare: 2,
    members: 'any',
    habits: ['failing listeners', POISON],
    // Retention carries forward what is owed. Then something acts on a queue whose oldest messages are copies.
    outline: (steps) => {
      steps.messages(1, 4);
      steps.mayAct(MOVES, 3);
      steps.maySettle();
      const comeBack = steps.open(['members are away', 'members are away', 'member pauses']);
      steps.messages(1, 4);
      const endAgeing = steps.open([LOG_AGES]);
      steps.wait([0, 4_000]);
      steps.messages(0, 2);
      steps.mayAct([...RESETS, ...REMOVALS, ...ELECTIONS, ...MOVES, 'replay', 'topic made anew']);
      steps.wait([0, 4_000]);
      steps.either(comeBack, () => {
        endAgeing();
        steps.messages(0, 2);
      });
    },
  },
  {
    name: 'hand-over',
    weight: 9,
    severalShare: 1,
    fixedShare: 2,
    members: 'mixed',
    habits: ['failing listeners', 'slow listeners'],
    // Pull and POP consumers take the queues from each other, while messages are in flight or wait for a retry.
    outline: (steps) => {
      const changes = [...WRITERS, 'reset to a message', 'replay', 'member pauses'];
      steps.messages(3, 4);
      steps.mayAct(changes);
      steps.act(['member is replaced', 'member is replaced', 'member starts']);
      steps.wait(LONG_MS);
      const release = steps.hold(changes);
      steps.mayAct(changes);
      release();
      steps.messages(0, 2);
      steps.mayAct(['member is replaced'], 3);
      steps.wait(RETRY_MS);
    },
  },
  {
    name: 'attempts',
    weight: 4,
    severalShare: 1,
    fixedShare: 2,
    members: 'receiving',
    habits: ['failing listeners', 'slow listeners', POISON],
    // A delivery, its acknowledgement or its failure loses its answer, and is repeated after a change.
    outline: (steps) => {
      const release = steps.hold(['grpc sends', 'classic sends']);
      steps.messages(1, 3);
      steps.act(['lost answers', 'member pauses', 'member is replaced', ...ELECTIONS]);
      steps.act([...REUSES, ...RESETS, 'replay', 'replay as a copy', ...ELECTIONS]);
      steps.messages(1, 2);
      release();
      steps.wait(RETRY_MS);
      steps.mayAct(['replay', 'replay as a copy']);
    },
  },
  {
    name: 'none',
    weight: 3,
    severalShare: 2,
    fixedShare: 2,
    members: 'any',
    outline: (steps) => steps.messages(3, 6),
  },
];

const IN_SEVERAL_GROUPS: readonly Plot[] = [
  {
    name: 'spans',
    weight: 6,
    severalShare: 4,
    fixedShare: 4,
    members: 'pulling',
    // Each owner of a fixed queue has its own part of a consumer group's progress.
    outline: (steps) => {
      steps.messages(0, 1);
      steps.mayAct(['moves'], 3);
      const comeBack = steps.open(['members are away', ...ABSENCES]);
      steps.messages(1, 2);
      steps.act(MOVES);
      steps.messages(1, 2);
      steps.act([...REMOVALS, ...REMOVALS, ...RESETS, 'moves']);
      steps.messages(1, 1);
      const recover = steps.open([...SILENCES, ...OUTAGES]);
      comeBack();
      steps.wait(TIMEOUT_MS);
      recover();
      steps.messages(0, 1);
    },
  },
  {
    name: 'behind',
    weight: 2,
    severalShare: 4,
    fixedShare: 3,
    members: 'pulling',
    // A node or a broker group answers from an old copy of the catalogue.
    outline: (steps) => {
      steps.messages(1, 3);
      steps.act(['moves']);
      steps.maySettle();
      const catchUp = steps.open(['follower reads', 'follower reads', 'stale catalogue']);
      const comeBack = steps.open(ABSENCES);
      steps.act(['topic made anew', 'topic made anew', 'conversions', 'moves']);
      steps.burst(2, 4);
      comeBack();
      steps.wait(TIMEOUT_MS);
      catchUp();
    },
  },
  {
    name: 'closing',
    weight: 6,
    severalShare: 4,
    fixedShare: 0,
    members: 'failing',
    habits: [POISON],
    // A spread topic becomes fixed, or a broker group retires, while messages are stored in it in every way.
    outline: (steps) => {
      const writers = ['replay', 'replay as a copy', 'replay as a copy', 'import', 'put back'];
      steps.burst(3, 6);
      steps.settle();
      const catchUp = steps.open([...ABSENCES, ...ABSENCES, ...SILENCES]);
      steps.burst(2, 4);
      if (steps.random.chance(2, 3)) steps.act(CLOSINGS);
      else steps.overlap(CLOSINGS, [...MEMBERS, ...REUSES]);
      for (let count = 0; count < 3; count++) steps.act(writers);
      steps.wait(GONE_MS);
      catchUp();
      steps.messages(0, 2);
    },
  },
  {
    name: 'passing',
    weight: 2,
    severalShare: 4,
    fixedShare: 2,
    members: 'any',
    messages: [...HELD_KINDS, ...SPECIAL_KINDS],
    habits: ['failing listeners'],
    // A message waits outside the queues while its queue moves or ends, and is then passed to another broker group.
    outline: (steps) => {
      steps.assorted();
      steps.act([...MOVES, ...CLOSINGS]);
      const recover = steps.random.chance(1, 2) ? steps.open(SILENCES) : steps.hold(['moves']);
      steps.wait(DUE_MS);
      steps.mayAct([...MOVES, ...REUSES, ...ELECTIONS]);
      recover();
      steps.messages(0, 2);
    },
  },
];

export const PLOTS: readonly Plot[] = [...IN_ANY_CLUSTER, ...IN_SEVERAL_GROUPS, ...DISASTER_PLOTS];
