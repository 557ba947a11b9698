/** All commands of the log. A new one gets a line here; the rest of it is in the folder of its feature. */

import {
  accessRulePut,
  accessRuleTake,
  userDelete,
  userPut,
  userSecretPut,
  userSecretReseal,
  userSecretRotate,
} from './access/commands.ts';
import { sentBack } from './account/commands.ts';
import { dayRulesPut } from './account/day-rules.ts';
import { accountInherit } from './account/inherited.ts';
import { repeatsAdd } from './account/key-repeats.ts';
import { lossesMend } from './account/purged-places.ts';
import { admin } from './admin/commands.ts';
import { archiveAdvance } from './archive/archive-mark.ts';
import {
  catalogueAdvance,
  catalogueBegin,
  catalogueClose,
  catalogueEnter,
} from './catalogue/commands.ts';
import { overridesPut } from './catalogue/overrides.ts';
import { checkpoint, checkpointClaim } from './checkpoints/commands.ts';
import { CommandSet } from './command-set.ts';
import { broadcastersForget, broadcastOffsetsPut } from './consumers/broadcast-offsets.ts';
import { acknowledge, changeInvisible, deliver, offsetSave } from './consumers/commands.ts';
import { filtersPut } from './consumers/member-filters.ts';
import { popModePut } from './consumers/pop-modes.ts';
import { epochEnter } from './consumers/pull-epochs.ts';
import { pullSwitch } from './consumers/pulled-queues.ts';
import { queueLock } from './consumers/queue-locks.ts';
import { queueReset } from './consumers/queue-resets.ts';
import { readerPut } from './consumers/readers.ts';
import { broadcastRewind } from './consumers/restore-points.ts';
import { staleFilePut } from './consumers/stale-files.ts';
import { subscriptionPut } from './consumers/subscribed-topics.ts';
import { deadLetterCopied, redeliver } from './dead-letters/commands.ts';
import { letterEnd } from './dead-letters/letter-holds.ts';
import type { CommandDeclaration } from './define-command.ts';
import { exportAdvance } from './exports/export-progress.ts';
import { FEATURE_LEVEL_MAX } from './feature-levels.ts';
import { historyPut } from './forks/history-put.ts';
import {
  groupDelete,
  groupPausePut,
  groupPolicyPut,
  groupPut,
  groupUse,
} from './groups/commands.ts';
import { hold, holdEnd, holdMove, holdPark, holdPostpone } from './holds/commands.ts';
import { holdOutbound, inboundAdvance } from './holds/outbound.ts';
import { idCheck } from './ids/local-ids.ts';
import { importAdvance } from './imports/import-progress.ts';
import { keepDefaultPut, originalNote, topicKeepPut } from './keeping/commands.ts';
import { liteBegin, liteForget, liteMove, liteSubscribe } from './lite/commands.ts';
import { groupExclusivePut, topicExpiryPut } from './lite/lite-choices.ts';
import { liteReaderPut } from './lite/lite-readers.ts';
import { advanceLogStart } from './log-start/commands.ts';
import { brokerGroupPut } from './placement/broker-groups.ts';
import { nameInherit } from './placement/inherited-names.ts';
import { countsPut, lossPut } from './placement/lost-groups.ts';
import { queueAdopt, queueSeal } from './placement/own-spans.ts';
import { placementPut } from './placement/placements.ts';
import { retirementPut, topicMoveEnd, topicMovePut } from './placement/planned-moves.ts';
import { reservationPut } from './placement/reservations.ts';
import { spanRelease, spanReset } from './placement/span-releases.ts';
import { quotaPut } from './quotas/commands.ts';
import { resendAdvance } from './reconcile/resent-ranges.ts';
import { strandedPut } from './reconcile/stranded-members.ts';
import { termRunsPut } from './reconcile/term-runs.ts';
import { messagesCarry, queueThin } from './remainder/commands.ts';
import { settingPut } from './settings/settings.ts';
import { standbyMarksPut } from './standbys/standby-marks.ts';
import { groupLeave, topicLeave } from './stepwise/detach-steps.ts';
import { floorRaise } from './stepwise/floor-raise.ts';
import {
  priorityBegin,
  topicDelete,
  topicPut,
  topicRetentionPut,
  topicTypesPut,
} from './topics/commands.ts';
import { orderBegin } from './topics/ordered-topics.ts';
import { topicMaxRetentionPut, topicPurge } from './topics/topic-start.ts';

const DECLARATIONS = [
  topicPut,
  topicDelete,
  groupPut,
  deliver,
  acknowledge,
  changeInvisible,
  offsetSave,
  advanceLogStart,
  topicRetentionPut,
  admin,
  checkpoint,
  checkpointClaim,
  topicTypesPut,
  hold,
  holdMove,
  holdPostpone,
  holdPark,
  holdEnd,
  orderBegin,
  priorityBegin,
  pullSwitch,
  queueLock,
  queueReset,
  popModePut,
  subscriptionPut,
  readerPut,
  liteReaderPut,
  broadcastRewind,
  staleFilePut,
  filtersPut,
  broadcastOffsetsPut,
  broadcastersForget,
  epochEnter,
  groupPolicyPut,
  groupDelete,
  groupUse,
  redeliver,
  deadLetterCopied,
  liteBegin,
  liteSubscribe,
  liteMove,
  liteForget,
  groupExclusivePut,
  topicExpiryPut,
  topicPurge,
  floorRaise,
  topicLeave,
  groupLeave,
  topicMaxRetentionPut,
  topicKeepPut,
  keepDefaultPut,
  originalNote,
  letterEnd,
  messagesCarry,
  queueThin,
  quotaPut,
  settingPut,
  groupPausePut,
  importAdvance,
  exportAdvance,
  archiveAdvance,
  lossesMend,
  dayRulesPut,
  standbyMarksPut,
  termRunsPut,
  strandedPut,
  resendAdvance,
  userPut,
  userSecretPut,
  userSecretReseal,
  userSecretRotate,
  userDelete,
  accessRulePut,
  accessRuleTake,
  placementPut,
  queueSeal,
  queueAdopt,
  spanRelease,
  spanReset,
  nameInherit,
  holdOutbound,
  inboundAdvance,
  brokerGroupPut,
  topicMovePut,
  topicMoveEnd,
  retirementPut,
  lossPut,
  countsPut,
  overridesPut,
  reservationPut,
  catalogueBegin,
  catalogueEnter,
  catalogueClose,
  catalogueAdvance,
  historyPut,
  sentBack,
  repeatsAdd,
  accountInherit,
  idCheck,
] as const;

type Declaration = (typeof DECLARATIONS)[number];
export type Command = Declaration extends infer D
  ? D extends CommandDeclaration<infer C, infer _R>
    ? C
    : never
  : never;
/** What applying a command did. */
export type CommandResult = Declaration extends infer D
  ? D extends CommandDeclaration<infer _C, infer R>
    ? R
    : never
  : never;

export const COMMANDS = new CommandSet<Command, CommandResult>(DECLARATIONS, FEATURE_LEVEL_MAX);

export function encodeCommandRecord(command: Command): Uint8Array {
  return COMMANDS.encode(command);
}

/**
 * @throws CorruptionError when the bytes at `at` are no command
 * @throws NewerRecord when a newer program wrote them
 */
export function decodeCommandRecord(bytes: Uint8Array, at = 0): Command {
  return COMMANDS.decode(bytes, at);
}
