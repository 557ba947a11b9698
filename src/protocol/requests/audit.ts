/** Reading the audit trail of a running node. */
import { field, flag, list, text, u64, type ValueOf } from '../wire/record-fields.ts';
import { failureReason } from './call-fields.ts';
import { answer, defineRequest } from './define-request.ts';

export const AUDIT_KINDS = ['operated', 'refused', 'tolerated'] as const;
/** The most records in one answer. */
export const AUDIT_RECORDS_MAX = 100;

const query = {
  /** Text that the record contains, in any case; empty matches all. */
  find: field(1, text),
  /** One of AUDIT_KINDS; empty matches all. */
  only: field(2, text),
};

const record = {
  number: field(1, u64),
  at: field(2, text),
  kind: field(3, text),
  user: field(4, text),
  from: field(5, text),
  request: field(6, text),
  about: field(7, text),
  sentence: field(8, text),
  hash: field(9, text),
  /** The reason code of `sentence`, if that is a refusal or a failure. */
  reason: field(10, failureReason),
};

const search = {
  /** Newest first. */
  records: field(1, list(record)),
  /** The search stopped at a limit before it reached the oldest record. */
  hasOlder: field(2, flag),
  /** Matching lines whose own hash is wrong; they are not returned. */
  damagedCount: field(3, u64),
};

export const auditSearch = defineRequest('auditSearch', 79, {
  since: 2,
  answeredBy: 'askedNode',
  needs: 'operator',
  fields: query,
  answer: answer('auditFound', 79, search),
  routeBy: 'askedGroup',
});

export type AuditQuery = ValueOf<typeof query>;
export type AuditEntry = ValueOf<typeof record>;
export type AuditSearch = ValueOf<typeof search>;
