/** The plots in which a standby or a backup falls behind, and later takes over. */
import { POISON } from '../clients/application.ts';
import { RESTORED } from '../restores/restore.ts';
import { LONE_LOSS, SITE_LOST } from '../sites/disaster.ts';
import { GROUP_LOST } from '../sites/lost-group.ts';
import type { Choice, Outline } from './outline.ts';
import type { Plot } from './plot.ts';
import { CLOSINGS, DUE_MS, HELD_KINDS, RETRY_MS, SPECIAL_KINDS } from './roles.ts';

const CHANGES = ['moves', 'replay', 'reset'];

/** What happens in each part of a disaster, beside messages. */
interface Parts {
  /** The disaster undoes it. */
  lost(): void;
  /** Before the loss is reconciled, or after the restore. */
  after(): void;
}

function disaster(steps: Outline, name: string, { after, lost }: Parts): void {
  const { random } = steps;
  const assorted = () => steps.assorted();
  const comeBack = steps.isLate || random.chance(3, 4) ? steps.open(['members are away']) : null;
  if (random.chance(5, 6)) steps.burst(2, 4);
  const next = steps.open([name]);
  comeBack?.();
  steps.either(assorted, lost);
  steps.settle();
  const wake = random.chance(name === RESTORED ? 5 : 1, 8) ? steps.open(['member pauses']) : null;
  next();
  // Sends wait while a restored broker group is not resumed.
  if (name === RESTORED && random.chance(1, 4)) assorted();
  if (name === RESTORED) next();
  steps.either(assorted, after);
  if (name !== RESTORED) next();
  if (wake !== null) steps.burst(3, 5);
  wake?.();
  // For a second disaster.
  next();
  steps.messages(0, 1);
  steps.wait(RETRY_MS);
}

function sometimes(steps: Outline, choice: Choice): () => void {
  return () => steps.mayAct(choice, 3);
}

export const DISASTER_PLOTS: readonly Plot[] = [
  {
    name: 'reconcile',
    weight: 8,
    severalShare: 1,
    fixedShare: 2,
    lateShare: 2,
    members: 'failing',
    messages: [...SPECIAL_KINDS, 'the same object', 'classic sends', 'grpc sends'],
    habits: ['failing listeners', POISON],
    disasters: [SITE_LOST, SITE_LOST, SITE_LOST, GROUP_LOST],
    // `site reconcile` interprets a lost log in a cluster that has changed since.
    outline: (steps, name) =>
      disaster(steps, name, { lost: sometimes(steps, CHANGES), after: sometimes(steps, CHANGES) }),
  },
  {
    name: 'lost passing',
    weight: 1,
    severalShare: 4,
    fixedShare: 4,
    members: 'any',
    messages: [...HELD_KINDS, 'the same delayed object', 'the same delayed object'],
    habits: [LONE_LOSS],
    disasters: [SITE_LOST, SITE_LOST, SITE_LOST, RESTORED, GROUP_LOST],
    // A broker group forgets what it has passed to another, or what it has got from one.
    outline: (steps, name) =>
      disaster(steps, name, {
        lost: () => {
          steps.assorted();
          steps.assorted();
          steps.act(['moves']);
          steps.wait(DUE_MS);
        },
        after: sometimes(steps, ['moves']),
      }),
  },
  {
    name: 'lost closing',
    weight: 5,
    severalShare: 4,
    fixedShare: 0,
    members: 'failing',
    habits: [POISON, LONE_LOSS],
    disasters: [SITE_LOST, RESTORED, RESTORED],
    // A broker group forgets that a topic has become fixed, and what was finished before that.
    outline: (steps, name) =>
      disaster(steps, name, { lost: () => steps.act(['conversions']), after: () => {} }),
  },
  {
    name: 'late closing',
    weight: 3,
    severalShare: 4,
    fixedShare: 0,
    members: 'any',
    messages: SPECIAL_KINDS,
    disasters: [SITE_LOST, SITE_LOST, SITE_LOST, GROUP_LOST],
    // A topic becomes fixed before its lost messages are sent again.
    outline: (steps, name) =>
      disaster(steps, name, { lost: () => {}, after: () => steps.act(['conversions']) }),
  },
  {
    name: 'restore',
    weight: 4,
    severalShare: 1,
    fixedShare: 3,
    lateShare: 1,
    members: 'pulling',
    messages: [...HELD_KINDS, ...HELD_KINDS, 'classic sends', 'grpc sends'],
    disasters: [RESTORED],
    // A restore uses offsets again, also in the next owner of a queue.
    outline: (steps, name) => {
      if (steps.random.chance(3, 4)) steps.act(['moves']);
      disaster(steps, name, {
        lost: () => steps.burst(0, 1),
        after: () => steps.act([...CLOSINGS, 'retirement', 'moves', 'reset']),
      });
    },
  },
];
