/** What people ask about dead letters, and what is done with them. */
import { onGroup, onTopic } from '../security/access.ts';
import {
  field,
  flag,
  list,
  message,
  queueOffset,
  text,
  u32,
  u64,
  type ValueOf,
} from '../wire/record-fields.ts';
import { listOf, orNull, word } from './call-fields.ts';
import { contents } from './contents.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';

/**
 * Why a message died. `failed`: the consumer said so after the last attempt. `expired`: nobody acknowledged the last
 * one in time. `givenUp`: the consumer gave it up. `unwanted`: no member of the group asks for such messages any more.
 */
export const DEATH_REASONS = ['failed', 'expired', 'givenUp', 'unwanted'] as const;
export type DeathReason = (typeof DEATH_REASONS)[number];

const death = {
  /** Where the message lies. */
  topic: field(1, text),
  queueId: field(2, u32),
  queueOffset: field(3, queueOffset),
  attempts: field(4, u32),
  reason: field(5, word(DEATH_REASONS, 'expired')),
  /** Who had it last. */
  clientId: field(6, text),
};
export type Death = ValueOf<typeof death>;

/** The contents are those of the message that died, its topic as well. */
const deadLetter = {
  ...contents,
  /** In the dead-letter topic. */
  letterOffset: field(60, queueOffset),
  diedAtMs: field(61, u64),
  /** null: a letter of the first release, which says no more than the topic. */
  death: field(62, orNull(message(death))),
  replayedAtMs: field(63, orNull(u64)),
};
export type DeadLetter = ValueOf<typeof deadLetter>;

export const deadLetterList = defineRequest('deadLetterList', 40, {
  needs: ({ group }) => [onGroup(group, 'sub')],
  since: 2,
  fields: { group: field(1, text), from: field(2, queueOffset), countMax: field(3, u32) },
  answer: answer('deadLetters', 40, {
    letters: field(1, list(deadLetter)),
    /** Where the next page begins; `end` after the last one. */
    next: field(2, queueOffset),
    end: field(3, queueOffset),
  }),
  routeBy: 'namedGroup',
});

/**
 * `replayed`: the group has the message again, or its copy is stored. `before`: that was done by an earlier run.
 * `held`: the group has the message, or is still to get it. `originalGone`: retention has taken the message, and only
 * the letter is left. `gone`: so is the letter.
 */
export const REPLAY_OUTCOMES = ['replayed', 'before', 'held', 'originalGone', 'gone'] as const;
export type ReplayOutcome = (typeof REPLAY_OUTCOMES)[number];

/** A copy shows the letters to whoever reads its topic, so it takes the right to read them. */
export const deadLetterReplay = defineRequest('deadLetterReplay', 41, {
  needs: ({ group, copyTo }) => [
    onGroup(group, 'update'),
    ...(copyTo === null ? [] : [onTopic(copyTo, 'pub'), onGroup(group, 'sub')]),
  ],
  since: 2,
  fields: {
    group: field(1, text),
    /** Offsets of the letters in the dead-letter topic. */
    offsets: field(2, listOf(queueOffset)),
    /** A topic where every group gets a copy. null: the group gets the messages themselves. */
    copyTo: field(3, orNull(text)),
    /** Also what was replayed before. */
    isRepeated: field(4, flag),
    /** Identifies one run of the command, so that a repeated request replays nothing twice. */
    runId: field(5, text),
  },
  answer: answer('deadLettersReplayed', 41, {
    outcomes: field(1, listOf(word(REPLAY_OUTCOMES))),
  }),
  routeBy: 'namedGroup',
});

export type DeadLetterListRequest = RequestOf<typeof deadLetterList>;
export type DeadLetterReplayRequest = RequestOf<typeof deadLetterReplay>;
