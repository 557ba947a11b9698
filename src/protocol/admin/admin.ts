/**
 * What an operator can ask a group (`mqraft.Admin/Call` on the port for peers). Any node can be asked. Changes
 * (admin-changes.ts) are decided by the leader, through the log.
 */

import { ADMIN_FAILURES, AdminError, type AdminFailureCode } from '../admin-error.ts';
import { CallCodec, type CallOf, type ReplyOf } from '../requests/call-codec.ts';
import { leftMs, listOf, optional, orNull, word } from '../requests/call-fields.ts';
import {
  type AnswerOf,
  answerWith,
  defineRequest,
  type MessageOf,
  type RequestForm,
  type RequestOf,
} from '../requests/define-request.ts';
import { onCluster } from '../security/access.ts';
import {
  field,
  flag,
  logIndex,
  message,
  text,
  u32,
  u64,
  type ValueOf,
} from '../wire/record-fields.ts';
import { aboutNode, CHANGES, type changed } from './admin-changes.ts';
import { type grant, join, type ticket } from './admin-join.ts';
import { ALLOWANCES } from './admin-plan.ts';
import {
  catchupReport,
  checkReport,
  eventsReport,
  featuresReport,
  membersReport,
  nodeHealth,
} from './admin-report.ts';

export { ADMIN_FAILURES, AdminError, type AdminFailureCode };

const members = defineRequest('members', 10, {
  needs: 'anyUser',
  fields: {},
  answer: answerWith('members', 10, 'report', membersReport),
  routeBy: 'namedGroup',
});
/** Reports the health of the asked node only. */
const health = defineRequest('health', 11, {
  needs: [onCluster('get')],
  fields: {},
  answer: answerWith('health', 11, 'health', nodeHealth),
  answeredBy: 'askedNode',
  routeBy: 'namedGroup',
});
const check = defineRequest('check', 12, {
  needs: [onCluster('get')],
  fields: {},
  answer: answerWith('check', 12, 'report', checkReport),
  routeBy: 'namedGroup',
});
const events = defineRequest('events', 13, {
  needs: [onCluster('get')],
  fields: { afterSequence: field(1, u64), countMax: field(2, u32) },
  answer: answerWith('events', 13, 'report', eventsReport),
  routeBy: 'namedGroup',
});
const catchup = defineRequest('catchup', 14, {
  needs: [onCluster('get')],
  fields: aboutNode,
  answer: answerWith('catchup', 14, 'report', catchupReport),
  routeBy: 'namedGroup',
});
const features = defineRequest('features', 15, {
  needs: [onCluster('get')],
  fields: {},
  answer: answerWith('features', 15, 'report', featuresReport),
  routeBy: 'namedGroup',
});

const QUESTIONS = [members, health, check, events, catchup, features] as const;

const options = {
  /**
   * The name that the caller gives itself: `alice@bastion`. This name owns the lock, so operators who share a user
   * are told apart.
   */
  actor: field(1, text),
  /** Answers the plan and all checks, and changes nothing. */
  dryRun: field(2, flag),
  /** Refuse unless this config entry is in force. null: any. */
  ifConfig: field(3, orNull(logIndex)),
  /** Refuse unless the plan would have this hash. null: any. */
  ifPlan: field(4, orNull(text)),
  /** Take the operator lock from its holder. */
  steal: field(5, flag),
  allow: field(6, listOf(word(ALLOWANCES))),
  /** The authenticated user, set by the asked node. Events name it instead of `actor`. */
  user: field(7, optional(text)),
};

export type ChangeOptions = ValueOf<typeof options>;

export const NO_OPTIONS: ChangeOptions = {
  actor: '',
  dryRun: false,
  ifConfig: null,
  ifPlan: null,
  steal: false,
  allow: [],
};

type Form = (typeof QUESTIONS)[number] | (typeof CHANGES)[number] | typeof join;
export type AdminQuestion = RequestOf<(typeof QUESTIONS)[number]>;
export type AdminChange = RequestOf<(typeof CHANGES)[number]>;
export type JoinRequest = RequestOf<typeof join>;
export type AdminRequest = RequestOf<Form>;
export type AdminResponse = AnswerOf<Form>;
export type ChangedResponse = MessageOf<typeof changed>;
export type JoinTicket = ValueOf<typeof ticket>;
export type JoinGrant = ValueOf<typeof grant>;
/** The declaration of each request, by kind. */
export type AdminForms = { readonly [F in Form as F['kind']]: F };

const envelope = {
  /** What is left of the caller's time. Relative: clocks of two nodes are never compared. */
  remainingMs: field(1, leftMs),
  /** How often the call was forwarded; a forwarded call is never forwarded again. */
  hops: field(2, u32),
  /** Answer from what the asked node knows, leader or not: `members`, `events`, `features`, `catchup`. */
  stale: field(3, flag),
  /** Only changes use these options. */
  options: field(4, { ...message(options), absent: NO_OPTIONS }),
};

export type AdminCall = CallOf<typeof envelope, AdminRequest>;
export type AdminReply = ReplyOf<AdminResponse, AdminFailureCode>;

const REQUESTS: readonly RequestForm<AdminRequest, AdminResponse>[] = [
  ...QUESTIONS,
  ...CHANGES,
  join,
];

export const ADMIN_CALLS = new CallCodec<
  AdminRequest,
  AdminResponse,
  typeof envelope,
  AdminFailureCode
>({
  service: 'mqraft.Admin',
  requests: REQUESTS,
  envelope,
  failureCodes: ADMIN_FAILURES,
  otherFailure: 'internal',
});

export type AdminAnswerTo<R extends AdminRequest> = AnswerOf<AdminForms[R['kind']]>;

/** Whether the answer's kind belongs to the request. Answers from other nodes are not trusted. */
export function isAdminAnswerTo<R extends AdminRequest>(
  request: R,
  response: AdminResponse,
): response is AdminAnswerTo<R> {
  return ADMIN_CALLS.isAnswerTo(request, response);
}

const CHANGE_KINDS: ReadonlySet<string> = new Set(CHANGES.map(({ kind }) => kind));

export function isChange(request: AdminRequest): request is AdminChange {
  return CHANGE_KINDS.has(request.kind);
}
