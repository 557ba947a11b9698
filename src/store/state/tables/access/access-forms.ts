/** Users, and what they may do. Secrets are here as the broker has sealed them (broker/common/secret-seal.ts). */
import { defineTable, flagColumn, textColumn, u32Column, u64Column } from '../define-table.ts';

export const users = defineTable({
  prefix: 'u',
  name: 'users',
  since: 2,
  topicAt: null,
  keyColumns: { user: textColumn },
  valueColumns: {
    sealedSecret: textColumn,
    isSuper: flagColumn,
    isEnabled: flagColumn,
    createdAtMs: u64Column,
  },
});

/** Secrets that a rotation has replaced, and that are still accepted for a time. */
export const oldSecrets = defineTable({
  prefix: 'z',
  name: 'old secrets',
  since: 3,
  topicAt: null,
  keyColumns: { user: textColumn, number: u32Column },
  valueColumns: { sealedSecret: textColumn, validUntilMs: u64Column },
});

/** A user has one rule for the same resource, sources and effect, whose actions are put together. */
export const accessRules = defineTable({
  prefix: 'a',
  name: 'access rules',
  since: 2,
  topicAt: null,
  keyColumns: {
    user: textColumn,
    resource: u32Column,
    pattern: textColumn,
    isDenied: flagColumn,
    sources: textColumn,
  },
  valueColumns: { actions: u32Column },
});
