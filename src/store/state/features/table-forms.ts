/**
 * All tables of derived state, in the order in which snapshots carry them. A new one gets a line at the end, with
 * its declaration in the folder of its feature; the tables of the first release encode their rows by hand.
 */

import { TABLE } from '../kv/key-codec.ts';
import { accessRules, oldSecrets, users } from '../tables/access/access-forms.ts';
import {
  dayRules,
  groupAccounts,
  lossDetails,
  losses,
  lossNumbers,
  periods,
  topicAccounts,
} from '../tables/account/forms.ts';
import { queueFloors } from '../tables/consumers/queue-floors.ts';
import { broadcastOffsets, readers } from '../tables/consumers/reader-tables.ts';
import { subscribedTopics } from '../tables/consumers/subscriber-table.ts';
import { waitingMessages } from '../tables/consumers/waiting-messages.ts';
import type { TableForm } from '../tables/define-table.ts';
import { TableSet } from '../tables/define-table.ts';
import {
  groupOptions,
  groupPolicies,
  holdingGroups,
  pausedGroups,
} from '../tables/groups/group-table.ts';
import { heldMessages, holdCounts, holdsByTime, movedHolds } from '../tables/holds/hold-forms.ts';
import {
  liteClients,
  liteCounts,
  liteGroups,
  liteOwners,
  liteSubscriptions,
  liteTopics,
} from '../tables/lite/lite-topics.ts';
import { carriedMessages } from '../tables/messages/carried-messages.ts';
import { hashedFrom, hashRuns } from '../tables/messages/hash-runs.ts';
import { oncePrints } from '../tables/messages/once-keys.ts';
import { quotaRows } from '../tables/quotas/quota-table.ts';
import { priorityQueues, topicTypes } from '../tables/topics/topic-table.ts';
import { inheritedAccounts } from './account/inherited.ts';
import { keyRepeats } from './account/key-repeats.ts';
import { archiveKeyFile, archiveMark } from './archive/archive-mark.ts';
import { catalogueOverrides } from './catalogue/overrides.ts';
import { catalogueHead, catalogueItems, catalogueJournal } from './catalogue/tables.ts';
import { formerEnds } from './consumers/former-ends.ts';
import { formerQueues } from './consumers/former-queues.ts';
import { memberFilters } from './consumers/member-filters.ts';
import { popModes } from './consumers/pop-modes.ts';
import { epochMembers, pullEpochs } from './consumers/pull-epochs.ts';
import { pullRewinds } from './consumers/pull-rewinds.ts';
import { pulledQueues } from './consumers/pulled-queues.ts';
import { queueLocks } from './consumers/queue-locks.ts';
import { queueResets } from './consumers/queue-resets.ts';
import { restorePoints } from './consumers/restore-points.ts';
import { staleFiles } from './consumers/stale-files.ts';
import { letterHolds } from './dead-letters/letter-holds.ts';
import { letterRuns } from './dead-letters/letter-runs.ts';
import { replays } from './dead-letters/replay-table.ts';
import { exportProgress } from './exports/export-progress.ts';
import { seats } from './forks/seats.ts';
import { incarnationEnds, queueEnds } from './forks/tables.ts';
import { inboundProgress } from './holds/outbound.ts';
import { groupIds } from './ids/local-ids.ts';
import { importProgress } from './imports/import-progress.ts';
import { deadOriginals, keepingTopics } from './keeping/tables.ts';
import { exclusiveGroups, liteExpiries } from './lite/lite-choices.ts';
import { liteReaders } from './lite/lite-readers.ts';
import { onceTimes } from './messages/once-times.ts';
import { brokerGroups } from './placement/broker-groups.ts';
import { histories } from './placement/histories.ts';
import { inheritedNames } from './placement/inherited-names.ts';
import { knownCounts, lostGroups } from './placement/lost-groups.ts';
import { ownSpans } from './placement/own-spans.ts';
import { closedGroups, placedSpans, placements, stoppedGroups } from './placement/placements.ts';
import { formerlyOpen, queueMoves, retirements, topicMoves } from './placement/planned-moves.ts';
import { reservations } from './placement/reservations.ts';
import { spanReleases } from './placement/span-releases.ts';
import { resentRanges } from './reconcile/resent-ranges.ts';
import { strandedMembers } from './reconcile/stranded-members.ts';
import { termRuns } from './reconcile/term-runs.ts';
import { settingRows } from './settings/settings.ts';
import { standbyMarks } from './standbys/standby-marks.ts';
import { orderedTopics } from './topics/ordered-topics.ts';
import { maxRetentions } from './topics/topic-start.ts';

const FIRST_TABLES: readonly TableForm[] = [
  {
    prefix: TABLE.admin,
    name: 'administration',
    since: 1,
    snapshot: 'state',
    isCompared: false,
    topicAt: null,
    key: 'a second letter, see below',
    value: 'see below',
  },
  {
    prefix: TABLE.checkpoint,
    name: 'checkpoints',
    since: 1,
    snapshot: 'state',
    isCompared: false,
    topicAt: null,
    key: 'index u64',
    value:
      'index u64, own digest 8 bytes, claimed u8; if claimed: header CRC u32, digest 8 bytes, first index u64, SHA-256 32 bytes; the last 16',
  },
  {
    prefix: TABLE.deletedTopic,
    name: 'deleted topics',
    since: 1,
    snapshot: 'state',
    isCompared: true,
    topicAt: null,
    key: 'topic u32',
    value:
      'text topic, physical offsets of the commands that created and deleted it, u64 each; as long as the log reaches back before the deletion',
  },
  {
    prefix: TABLE.repeat,
    name: 'repeats',
    since: 1,
    snapshot: 'state',
    isCompared: false,
    topicAt: null,
    key: 'physical offset u64',
    value: '`01`: the id was already in the window when the message was stored',
  },
  {
    prefix: TABLE.group,
    name: 'groups',
    since: 1,
    snapshot: 'state',
    isCompared: true,
    topicAt: null,
    key: 'text group',
    value:
      'text group, max attempts u32, fifo u8, created at u64; since level 3, omitted for a configured group: last mark of use u64, u8 1 if created automatically',
  },
  {
    prefix: TABLE.messageListMeta,
    name: 'journal',
    since: 1,
    snapshot: 'state',
    isCompared: false,
    topicAt: null,
    key: '-',
    value:
      'next u64, newest store time u64, first message at or after the start of the log u64, highest store time before it u64',
  },
  {
    prefix: TABLE.meta,
    name: 'meta',
    since: 1,
    snapshot: 'state',
    isCompared: false,
    topicAt: null,
    key: '-',
    value:
      'version u32 (3), applied index u64, applied term u64, next topic number u32, digest 8 bytes, index and physical offset of the first entry that is kept, u64 each',
  },
  {
    prefix: TABLE.topic,
    name: 'topics',
    since: 1,
    snapshot: 'state',
    isCompared: true,
    topicAt: null,
    key: 'text topic',
    value:
      'number u32, text topic, queue count u32, permission u32, created at u64, minimum retention in ms u64, physical offset of the command that created it u64, count u8, message types u32 each',
  },
  {
    prefix: TABLE.windowMeta,
    name: 'window',
    since: 1,
    snapshot: 'state',
    isCompared: false,
    topicAt: null,
    key: '-',
    value: 'number of its first message u64',
  },
  {
    prefix: TABLE.inFlight,
    name: 'in flight',
    since: 1,
    snapshot: 'state',
    isCompared: true,
    topicAt: 'first',
    key: 'topic u32, text group, queue u32, queue offset u64',
    value:
      'text delivery id, attempt u32, invisible until u64, text client, auto-renew u8, text attempt id, first delivered at u64; since level 2, omitted when unset: text boot id of the relaying node, then u8 flags (1: suspended; since level 5, 2: suspect, 4: attempts in doubt follow, each as text client, text delivery id, invisible until u64); since level 5, without flag 4: for each lower offset that shares the row, its distance u8 from the offset in the key',
  },
  {
    prefix: TABLE.progress,
    name: 'progress',
    since: 1,
    snapshot: 'state',
    isCompared: true,
    topicAt: 'first',
    key: 'topic u32, text group, queue u32',
    value: 'next offset u64',
  },
  {
    prefix: TABLE.queueRange,
    name: 'queue ranges',
    since: 1,
    snapshot: 'state',
    isCompared: false,
    topicAt: 'first',
    key: 'topic u32, queue u32',
    value: 'first offset u64, next offset u64',
  },
  {
    prefix: TABLE.subscription,
    name: 'subscriptions',
    since: 1,
    snapshot: 'state',
    isCompared: true,
    topicAt: 'last',
    key: 'text group, topic u32',
    value: '`01`',
  },
  {
    prefix: TABLE.messageListChunk,
    name: 'journal chunks',
    since: 1,
    snapshot: 'part',
    isCompared: false,
    topicAt: null,
    key: 'chunk u64',
    value: 'up to 64 journal units',
  },
  {
    prefix: TABLE.uniqueKey,
    name: 'message ids',
    since: 1,
    snapshot: 'part',
    isCompared: false,
    topicAt: 'first',
    key: 'topic u32, indexed id',
    value: 'queue u32, queue offset u64, physical offset u64, store time u64',
  },
  {
    prefix: TABLE.key,
    name: 'keys',
    since: 1,
    snapshot: 'derived',
    isCompared: false,
    topicAt: 'first',
    key: 'topic u32, indexed key, physical offset ~u64',
    value: '`01`',
  },
  {
    prefix: TABLE.queueChunk,
    name: 'consume queue chunks',
    since: 1,
    snapshot: 'derived',
    isCompared: false,
    topicAt: 'first',
    key: 'topic u32, queue u32, chunk u64',
    value: 'up to 64 units; zeros below the first offset',
  },
  {
    prefix: TABLE.purge,
    name: 'purge',
    since: 1,
    snapshot: 'derived',
    isCompared: false,
    topicAt: null,
    key: 'topic u32',
    value: '`01`, while rows of the deleted topic are left',
  },
  {
    prefix: TABLE.trim,
    name: 'trim',
    since: 1,
    snapshot: 'derived',
    isCompared: false,
    topicAt: null,
    key: '-',
    value:
      'numbers of the first messages whose id and journal (u64), and whose keys and units (u64), have not been removed',
  },
];

export const TABLE_FORMS: readonly TableForm[] = [
  ...FIRST_TABLES,
  topicTypes,
  heldMessages,
  holdsByTime,
  movedHolds,
  holdCounts,
  waitingMessages,
  orderedTopics,
  priorityQueues,
  pulledQueues,
  queueLocks,
  queueResets,
  groupPolicies,
  pausedGroups,
  groupOptions,
  replays,
  popModes,
  liteTopics,
  liteCounts,
  liteSubscriptions,
  liteClients,
  maxRetentions,
  keepingTopics,
  deadOriginals,
  holdingGroups,
  letterHolds,
  quotaRows,
  settingRows,
  importProgress,
  standbyMarks,
  users,
  accessRules,
  oldSecrets,
  liteGroups,
  liteOwners,
  exclusiveGroups,
  liteExpiries,
  hashedFrom,
  hashRuns,
  oncePrints,
  onceTimes,
  formerQueues,
  formerEnds,
  subscribedTopics,
  placements,
  placedSpans,
  closedGroups,
  stoppedGroups,
  ownSpans,
  spanReleases,
  inheritedNames,
  inboundProgress,
  brokerGroups,
  topicMoves,
  queueMoves,
  formerlyOpen,
  retirements,
  lostGroups,
  knownCounts,
  keyRepeats,
  catalogueOverrides,
  reservations,
  catalogueHead,
  catalogueItems,
  catalogueJournal,
  termRuns,
  resentRanges,
  strandedMembers,
  histories,
  incarnationEnds,
  queueEnds,
  periods,
  topicAccounts,
  groupAccounts,
  losses,
  lossNumbers,
  inheritedAccounts,
  seats,
  pullRewinds,
  pullEpochs,
  epochMembers,
  readers,
  restorePoints,
  exportProgress,
  queueFloors,
  letterRuns,
  liteReaders,
  groupIds,
  archiveMark,
  archiveKeyFile,
  lossDetails,
  dayRules,
  staleFiles,
  carriedMessages,
  memberFilters,
  broadcastOffsets,
];

export const TABLES = new TableSet(TABLE_FORMS);
