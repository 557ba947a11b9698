/** What `mq-raft site reconcile` asks the broker group that survived a failover. */

import { MIB } from '../../base/sizes.ts';
import { LEVEL_OF } from '../level-of.ts';
import {
  field,
  fixed32,
  flag,
  list,
  logIndex,
  message,
  physicalOffset,
  text,
  u32List,
  u64,
  type ValueOf,
} from '../wire/record-fields.ts';
import { body, listOf, optional, term, word } from './call-fields.ts';
import { type AnswerOf, answer, defineRequest, type RequestOf } from './define-request.ts';

export const RECONCILE_LIMITS = {
  /** The extent of this many terms before a failover is recorded. An old directory diverges in one of the last terms. */
  termsMax: 64,
  messagesMax: 256,
  /** The total size of the records of one request, unless it has only one. */
  sizeBytesMax: MIB,
  /** A lost message is compared with at most this many stored messages that have its id. */
  sameIdMax: 16,
  /** The timeout for a request to another broker group. */
  callMs: 10_000,
} as const;

/** The entries of one term, as far as the log had them when it was read. */
export const termRun = {
  term: field(1, term),
  firstIndex: field(2, logIndex),
  lastIndex: field(3, logIndex),
  /** Header CRCs of those two entries. */
  firstCrc: field(4, fixed32),
  lastCrc: field(5, fixed32),
  /** What the last entry proves committed. */
  committedIndex: field(6, logIndex),
};

/** The request is about this broker group, which was declared lost. Its heir answers. */
function lostGroupField(number: number) {
  return field(number, optional(text), { since: LEVEL_OF.lostGroups });
}

export const termHistory = defineRequest('termHistory', 1095, {
  needs: 'operator',
  since: LEVEL_OF.reconcile,
  fields: { lostGroup: lostGroupField(1) },
  answer: answer('termHistory', 1095, {
    clusterId: field(1, text),
    groupId: field(2, text),
    /** The runs, ascending. Retention may have left gaps between them. Empty: the group has never failed over. */
    runs: field(3, list(termRun)),
    /** The broker group was declared lost, so nothing of its log is kept. */
    isLost: field(4, optional(flag)),
    /** The members with committed entries that the group lacks, and the newest terms of its log. Absent if there never was one. */
    stranded: field(
      5,
      optional(
        message({
          members: field(1, list({ nodeId: field(1, text), isSettled: field(2, flag) })),
          runs: field(2, list(termRun)),
        }),
      ),
    ),
  }),
  routeBy: 'namedGroup',
});

const lostMessage = {
  /** The record as the lost log has it. */
  record: field(1, body),
  /** The lost log has no other message of a client from this offset up to the record. */
  coveredFrom: field(2, physicalOffset),
  /** `committed`: a half message whose commit was lost too. `withdrawn`: one that was rolled back or recalled. */
  form: field(3, word(['plain', 'delayed', 'half', 'committed', 'withdrawn'])),
  /** When a delayed message falls due. */
  dueMs: field(4, u64),
  /** The lost log has the same message more than once, so one copy here cannot stand for all of them. */
  hasEquals: field(5, flag),
  /** This and `isRecent` let versions before 0.6.0 take another classic try for the message. Later ones set and read neither. */
  isUncommitted: field(6, flag),
  /** A missing directory may hold a recall of the message, so the message is refused. */
  mayBeRecalled: field(7, flag),
  isRecent: field(8, flag),
  /** With `hasEquals`: those are other tries, so a copy of this try stands for it. */
  isOnlyOfTry: field(9, optional(flag)),
};

/** Stores messages of a lost log, each in one entry with a record that marks it as stored. The request may be repeated. */
export const lostResend = defineRequest('lostResend', 1096, {
  needs: 'operator',
  since: LEVEL_OF.reconcile,
  fields: {
    /** The term of the entries that held the messages. */
    lostTerm: field(1, term),
    /** Where the lost log diverges from this one. */
    forkOffset: field(2, physicalOffset),
    /** The messages, in the order of the lost log. */
    messages: field(3, list(lostMessage)),
    isDryRun: field(4, flag),
    /** Allows topics that were created after the fork. */
    allowsNewTopics: field(5, flag),
    /** The broker groups that have passed the messages on. The first has lost them, and records that they are stored. */
    passedBy: field(6, optional(listOf(text)), { since: LEVEL_OF.passedResends }),
    lostGroup: lostGroupField(20),
  },
  answer: answer('lostResent', 1096, {
    /** One for each message. `present`: the cluster has an equal one. `lacking`: only in a dry run. */
    outcomes: field(
      1,
      list({
        outcome: field(
          1,
          word(['lacking', 'resent', 'resentBefore', 'present', 'refused', 'withdrawn']),
        ),
        reason: field(2, text),
      }),
    ),
  }),
  routeBy: 'namedGroup',
});

/** The broker group that lost the messages asks another one whether it has copies. */
export const lostCopies = defineRequest('lostCopies', 1093, {
  needs: 'operator',
  since: LEVEL_OF.reconcile,
  fields: { messages: field(1, list(lostMessage)) },
  answer: answer('lostCopies', 1093, {
    /** The positions in `messages` of those that the asked group has. */
    places: field(1, u32List),
  }),
  routeBy: 'namedGroup',
});

/** Nothing more will be sent again of what these incarnations have lost. A retirement waits for that. */
export const lostReconciled = defineRequest('lostReconciled', 2084, {
  needs: 'operator',
  since: LEVEL_OF.lostGroups,
  /** `isAll`: the operator gives up the rest. */
  fields: {
    incarnations: field(1, u32List),
    isAll: field(2, flag),
    /** The same for the logs of these stranded members. */
    nodeIds: field(3, optional(listOf(text)), { since: LEVEL_OF.strandedMembers }),
    /** Where those logs part from this one. Pull consumers go back there. */
    forkOffset: field(4, optional(physicalOffset), { since: LEVEL_OF.strandedMembers }),
  },
  answer: answer('lostReconciled', 2084, {}),
  routeBy: 'namedGroup',
});

export type TermRun = ValueOf<typeof termRun>;
export type TermHistory = AnswerOf<typeof termHistory>;
export type LostResendRequest = RequestOf<typeof lostResend>;
export type ResentMessage = ValueOf<typeof lostMessage>;
export type ResendOutcome = AnswerOf<typeof lostResend>['outcomes'][number];
