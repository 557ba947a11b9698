/** Settings of consumer groups. */

import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { field, flag, text, u64 } from '../../../../protocol/wire/record-fields.ts';
import type { AccountKey } from '../../tables/account/group-accounts.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { broadcastOffsets, readers } from '../../tables/consumers/reader-tables.ts';
import { groupPolicyPutFormat, groupPutFormat } from '../../tables/groups/group-table.ts';
import type { Tables } from '../../tables/tables.ts';
import { accountTimeField, actorField } from '../account/reason.ts';
import { closeGroupAccounts, occasionOf } from '../account/unconsumed-removals.ts';
import { formerQueues } from '../consumers/former-queues.ts';
import { memberFilters } from '../consumers/member-filters.ts';
import { popModes } from '../consumers/pop-modes.ts';
import { epochMembers, pullEpochs } from '../consumers/pull-epochs.ts';
import { pullRewinds } from '../consumers/pull-rewinds.ts';
import { pulledQueues } from '../consumers/pulled-queues.ts';
import { queueLocks } from '../consumers/queue-locks.ts';
import { queueResets } from '../consumers/queue-resets.ts';
import { restorePoints } from '../consumers/restore-points.ts';
import { staleFiles } from '../consumers/stale-files.ts';
import { endLetterRun } from '../dead-letters/letter-runs.ts';
import { defineCommand } from '../define-command.ts';
import { assignGroupId, releaseGroupId } from '../ids/local-ids.ts';
import { abandonTopicsOf } from '../keeping/needs.ts';
import { exclusiveGroups } from '../lite/lite-choices.ts';
import { forgetLiteReader } from '../lite/lite-readers.ts';
import { spanReleases } from '../placement/span-releases.ts';

export interface GroupPutResult {
  readonly kind: 'groupPut';
  readonly created: boolean;
}

export const groupPut = defineCommand(groupPutFormat, {
  summary: 'creates a consumer group or replaces its settings',
  apply: (tables, command, { offset }): GroupPutResult => {
    const { created } = tables.groups.put(command);
    if (created) assignGroupId(tables, command.group, offset, command.atMs);
    return { kind: 'groupPut', created };
  },
  digest: (words, { created }) => words.u32(created ? 7 : 6),
});

export interface GroupPolicyPutResult {
  readonly kind: 'groupPolicyPut';
  readonly existed: boolean;
}

export const groupPolicyPut = defineCommand(groupPolicyPutFormat, {
  summary: 'sets the retry backoff and dead-letter topic of a group',
  apply: (tables, command): GroupPolicyPutResult => {
    return { kind: 'groupPolicyPut', existed: tables.groups.putPolicy(command) };
  },
  digest: (words, { existed }) => words.u32(existed ? 35 : 34),
});

const groupPausePutFormat = commandFormat(
  'groupPausePut',
  144,
  { group: field(1, text), isPaused: field(2, flag) },
  { since: LEVEL_OF.groupPause },
);

export const groupPausePut = defineCommand(groupPausePutFormat, {
  summary: 'pauses or resumes a consumer group',
  apply: (tables, { group, isPaused }): { readonly kind: 'groupPausePut' } => {
    tables.groups.putPause(group, isPaused);
    return { kind: 'groupPausePut' };
  },
  digest: (words) => words.u32(144),
});

const groupUseFormat = commandFormat(
  'groupUse',
  172,
  { group: field(1, text), atMs: field(2, u64) },
  { since: LEVEL_OF.groupUse },
);

export const groupUse = defineCommand(groupUseFormat, {
  summary: 'records that a consumer group that nobody has configured is still in use',
  apply: (tables, { group, atMs }): { readonly kind: 'groupUse' } => {
    tables.groups.markUse(group, atMs);
    return { kind: 'groupUse' };
  },
  digest: (words) => words.u32(172),
});

const groupDeleteFormat = commandFormat(
  'groupDelete',
  63,
  {
    group: field(1, text),
    /** false: a later consumer group of the same name continues at these offsets. */
    withOffsets: field(2, flag),
    atMs: accountTimeField(3),
    actor: actorField(4),
  },
  { since: 2 },
);

export interface GroupDeletedResult {
  readonly kind: 'groupDeleted';
  readonly existed: boolean;
}

export const groupDelete = defineCommand(groupDeleteFormat, {
  summary: 'deletes a consumer group, with or without its offsets',
  apply: (tables, command, place): GroupDeletedResult => {
    const { group, withOffsets } = command;
    const numbers = withOffsets ? [] : [...tables.consumerOffsets.topicNumbersOf(group)];
    const kept = new Set(numbers.filter((each) => !hasOnlyBroadcast(tables, group, each)));
    closeGroupAccounts(tables, { group, kept }, occasionOf(tables, command, 'groupDeleted', place));
    const existed = tables.groups.delete(group);
    if (existed) abandonTopicsOf(tables, group, place.offset);
    tables.of(exclusiveGroups).delete({ group });
    tables.subscribers.deleteGroup(group);
    forgetLiteReader(tables, group);
    endLetterRun(tables, group);
    if (withOffsets) tables.of(formerQueues).clear({ group });
    for (const { topicNumber } of [...tables.of(readers).rows({ group })]) {
      tables.of(restorePoints).clear({ topicNumber, group });
      tables.of(memberFilters).clear({ topicNumber, group });
      tables.of(broadcastOffsets).clear({ topicNumber, group });
    }
    tables.of(staleFiles).clear({ group });
    tables.of(readers).clear({ group });
    const [anyRelease] = tables.of(spanReleases).rows();
    for (const topicNumber of tables.consumerOffsets.topicNumbersOf(group)) {
      // Releases are cleared even if the offsets stay: an earlier owner of the queue may have dropped its own, and deliver again.
      if (anyRelease !== undefined) tables.of(spanReleases).clear({ topicNumber, group });
      if (!kept.has(topicNumber)) forgetOffsets(tables, { topicNumber, group });
    }
    releaseGroupId(tables, group);
    return { kind: 'groupDeleted', existed };
  },
  digest: (words, { existed }) => words.u32(existed ? 64 : 63),
});

/** The offsets of such a group only mark its queues as pulled. Without its subscription they would pass for a clustering group's. */
export function hasOnlyBroadcast(tables: Tables, group: string, topicNumber: number): boolean {
  if (tables.admin.featureLevel < LEVEL_OF.broadcastOffsets) return false;
  const topic = tables.topics.byNumber(topicNumber)?.config.topic;
  if (topic === undefined || !tables.subscribers.isBroadcasting(group, topic)) return false;
  return tables.of(readers).get({ group, topic, clientId: '' }) === null;
}

export function forgetOffsets(tables: Tables, key: AccountKey): void {
  tables.consumerOffsets.forgetGroup(key.group, key.topicNumber);
  tables.of(pulledQueues).clear(key);
  tables.of(queueLocks).clear(key);
  tables.of(queueResets).clear(key);
  tables.of(pullRewinds).clear(key);
  tables.of(pullEpochs).clear(key);
  tables.of(epochMembers).clear(key);
  tables.of(popModes).clear(key);
  tables.of(memberFilters).clear(key);
  endLetterRun(tables, key.group);
}
