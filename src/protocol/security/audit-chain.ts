/**
 * Records of an audit trail, one JSON object per line. Each has the hash of its predecessor and ends with the hash of
 * its own text. Changing, removing or inserting a record thus changes the hash of the last one, which an operator can
 * keep elsewhere.
 */
import { createHash } from 'node:crypto';
import type { FailureReason } from '../failure-reason.ts';

export interface AuditFacts {
  /** 1, 2, ... on each node. */
  readonly number: number;
  readonly at: string;
  readonly kind: string;
  /** Empty: the caller gave no credentials. */
  readonly user: string;
  readonly from: string;
  readonly request: string;
  readonly about: string;
  readonly sentence: string;
  readonly reason?: FailureReason;
}

export interface AuditRecord extends AuditFacts {
  readonly hash: string;
  /** The record as it is in the file. */
  readonly text: string;
}

/** What the next record must chain to. */
export type AuditEnd = Pick<AuditRecord, 'number' | 'hash'>;

export const AUDIT_START: AuditEnd = { number: 0, hash: '' };

const TEXTS = ['at', 'kind', 'user', 'from', 'request', 'about', 'sentence'] as const;
const HASH_BEGINS = ',"hash":"';

/** @returns the record, whose text has no line ending */
export function chained(facts: Omit<AuditFacts, 'number'>, before: AuditEnd): AuditRecord {
  const record = { number: before.number + 1, ...facts, previous: before.hash };
  const hashed = JSON.stringify(record).slice(0, -1);
  const hash = hashOf(hashed);
  return { ...record, hash, text: `${hashed}${HASH_BEGINS}${hash}"}` };
}

/**
 * @param before null: earlier records are not kept any more
 * @returns a description of the fault if the record was altered or does not follow `before`
 */
export function readRecord(text: string, before: AuditEnd | null): AuditRecord | string {
  const record = parsed(text);
  if (record === null) return 'is no record';
  const { hash, number, previous } = record;
  if (hashOf(text.slice(0, text.lastIndexOf(HASH_BEGINS))) !== hash) return 'was changed';
  if (before === null || (number === before.number + 1 && previous === before.hash)) return record;
  return `does not follow record ${before.number}: records are missing or were inserted`;
}

function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('hex');
}

function parsed(text: string): (AuditRecord & { readonly previous: string }) | null {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    return null;
  }
  if (typeof value !== 'object' || value === null) return null;
  const fields = new Map<string, unknown>(Object.entries(value));
  const textOf = (name: string): string => String(fields.get(name) ?? '');
  const [at, kind, user, from, request, about, sentence] = TEXTS.map(textOf) as [
    string,
    string,
    string,
    string,
    string,
    string,
    string,
  ];
  const number = fields.get('number');
  if (typeof number !== 'number' || !fields.has('hash')) return null;
  const reason = fields.get('reason');
  const facts = {
    number,
    at,
    kind,
    user,
    from,
    request,
    about,
    sentence,
    ...(isReason(reason) && { reason }),
  };
  return { ...facts, previous: textOf('previous'), hash: textOf('hash'), text };
}

function isReason(given: unknown): given is FailureReason {
  if (typeof given !== 'object' || given === null || !('code' in given && 'values' in given))
    return false;
  const { code, values } = given;
  if (typeof code !== 'string' || typeof values !== 'object' || values === null) return false;
  return Object.values(values).every((value) => typeof value === 'string');
}
