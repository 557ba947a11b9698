/** Listing, replaying and discarding dead letters. */
import { LEVEL_OF } from '../level-of.ts';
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
import { listOf, optional, orNull, word } from './call-fields.ts';
import { contents } from './contents.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';
import { followerOption, unconfirmedMark } from './follower-reads.ts';

/**
 * Why a message died. `failed`: the consumer reported a failure on the last attempt. `expired`: the last attempt was not
 * acknowledged in time. `givenUp`: the consumer gave it up. `unwanted`: no member of the group asks for such messages any more.
 * `tooLarge`: the consumer's client cannot read a message of its size.
 */
export const DEATH_REASONS = ['failed', 'expired', 'givenUp', 'unwanted', 'tooLarge'] as const;
export type DeathReason = (typeof DEATH_REASONS)[number];

const death = {
  /** Where the original message is stored. */
  topic: field(1, text),
  queueId: field(2, u32),
  queueOffset: field(3, queueOffset),
  attempts: field(4, u32),
  reason: field(5, word(DEATH_REASONS, 'expired')),
  /** The consumer of the last delivery. */
  clientId: field(6, text),
  /** The beginning of the handler's error, if its client reports it. */
  error: field(7, optional(text)),
};
export type Death = ValueOf<typeof death>;

/** The contents, including the topic, are those of the original message. */
const deadLetter = {
  ...contents,
  /** The letter's offset in the dead-letter topic, as consumers of that topic see it. */
  letterOffset: field(60, queueOffset),
  diedAtMs: field(61, u64),
  /** null for a letter written by version 0.1.0, which recorded only the topic. */
  death: field(62, orNull(message(death))),
  /** Also set by a discard. */
  replayedAtMs: field(63, orNull(u64)),
  isDiscarded: field(64, optional(flag)),
  /** Later messages wait for this letter. */
  isHolding: field(65, optional(flag)),
};
export type DeadLetter = ValueOf<typeof deadLetter>;

export const deadLetterList = defineRequest('deadLetterList', 40, {
  needs: ({ group }) => [onGroup(group, 'sub')],
  since: 2,
  answeredBy: 'replica',
  fields: {
    group: field(1, text),
    from: field(2, queueOffset),
    countMax: field(3, u32),
    /** The page begins this many letters before `from`. A caller cannot subtract, because offsets jump at a failover. */
    backCount: field(4, optional(u64)),
    ...followerOption,
  },
  answer: answer('deadLetters', 40, {
    letters: field(1, list(deadLetter)),
    /** Where the next page begins; `end` after the last one. */
    next: field(2, queueOffset),
    end: field(3, queueOffset),
    ...unconfirmedMark,
  }),
  routeBy: 'namedGroup',
});

/**
 * `replayed`: the group has the message again, or its copy is stored. `before`: that was done by an earlier run.
 * `held`: the group has the message, or is still to get it. `originalGone`: retention has taken the message, and only
 * the letter is left. `gone`: the letter is gone too.
 */
export const REPLAY_OUTCOMES = ['replayed', 'before', 'held', 'originalGone', 'gone'] as const;
export type ReplayOutcome = (typeof REPLAY_OUTCOMES)[number];

/** A copy exposes the letters to the readers of its topic, so making one needs the right to read them. */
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
    /** A topic that gets copies. null: the messages are redelivered to the consumer group. */
    copyTo: field(3, orNull(text)),
    /** Includes letters that were replayed before. */
    isRepeated: field(4, flag),
    /** Identifies one run of the command, so that a repeated request replays nothing twice. */
    runId: field(5, text),
    /** Nothing is delivered: the letters count as replayed, and their holds end. */
    isDiscard: field(6, optional(flag), { since: LEVEL_OF.letterHolds }),
  },
  answer: answer('deadLettersReplayed', 41, {
    outcomes: field(1, listOf(word(REPLAY_OUTCOMES))),
  }),
  routeBy: 'namedGroup',
});

export type DeadLetterListRequest = RequestOf<typeof deadLetterList>;
export type DeadLetterReplayRequest = RequestOf<typeof deadLetterReplay>;
