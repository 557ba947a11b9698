/**
 * Numbers the changes of the catalogue. The state machine shows it every command, so a change and its line in the
 * journal are always in one entry, whichever service proposed it.
 */

import type { Listed } from '../../../base/assert.ts';
import { crc32 } from '../../../base/crc32.ts';
import { LEVEL_OF } from '../../../protocol/level-of.ts';
import { securityText } from '../../../protocol/requests/security.ts';
import { CATALOGUE_JOURNAL_MAX } from '../limits.ts';
import type { Tables } from '../tables/tables.ts';
import { dropOverrides, isBaseless, NOWHERE, overridesTextOf } from './catalogue/overrides.ts';
import {
  catalogueHead,
  catalogueHeadOf,
  catalogueItems,
  catalogueJournal,
  itemKey,
  REQUIREMENT_KEY,
  STANDING,
} from './catalogue/tables.ts';
import type { Command } from './commands.ts';

/** `enters`: the item is in the catalogue from now on. `changes`: the touch counts only if the item is already there. */
interface Touch {
  readonly keys: readonly string[];
  readonly effect: 'enters' | 'changes' | 'leaves';
}

/** null: the command concerns no item. */
export function touchOf(tables: Tables, command: Command): Touch | null {
  const touch = (effect: Touch['effect'], key: string): Touch => ({ effect, keys: [key] });
  switch (command.kind) {
    case 'topicPut':
    case 'topicRetentionPut':
    case 'topicMaxRetentionPut':
    case 'topicKeepPut':
    case 'topicExpiryPut':
    case 'topicTypesPut':
      return touch('changes', itemKey('topic', command.topic));
    case 'placementPut':
      return tables.topics.get(command.topic) && touch('enters', itemKey('topic', command.topic));
    case 'topicDelete':
      return touch('leaves', itemKey('topic', command.topic));
    case 'groupPut':
      return command.isAutomatic ? null : touch('enters', itemKey('group', command.group));
    case 'groupPolicyPut':
    case 'groupExclusivePut':
    case 'groupPausePut':
      return touch('changes', itemKey('group', command.group));
    case 'groupDelete': {
      const key = itemKey('group', command.group);
      return isBaseless(overridesTextOf(tables, key)) ? null : touch('leaves', key);
    }
    case 'userPut':
      return touch('enters', itemKey('user', command.user));
    case 'userSecretPut':
    case 'userSecretReseal':
    case 'userSecretRotate':
    case 'accessRulePut':
    case 'accessRuleTake':
      return touch('changes', itemKey('user', command.user));
    case 'userDelete':
      return touch('leaves', itemKey('user', command.user));
    case 'quotaPut': {
      const key = itemKey('quota', command.scope, command.name, command.measure);
      return touch(command.limit === 0 ? 'leaves' : 'enters', key);
    }
    case 'settingPut':
      if (command.topic !== '') return touch('changes', itemKey('topic', command.topic));
      return touch(command.value === '' ? 'leaves' : 'enters', itemKey('setting', command.key));
    case 'brokerGroupPut':
      return touch('enters', itemKey('broker-group', command.brokerGroup));
    case 'admin':
      if (command.deed.kind === 'setFeatureLevel' && command.deed.level >= LEVEL_OF.keepOwed)
        return touch('changes', itemKey('setting', 'keep-unconsumed'));
      return command.deed.kind === 'require' ? touch('enters', REQUIREMENT_KEY) : null;
    case 'catalogueEnter':
      return tables.topics.get(command.topic) && touch('enters', itemKey('topic', command.topic));
    case 'overridesPut':
      if (command.json === NOWHERE) return touch('leaves', command.key);
      return touch(isBaseless(command.json) ? 'enters' : 'changes', command.key);
    case 'catalogueClose':
      return { effect: 'changes', keys: command.topics.map((topic) => itemKey('topic', topic)) };
    default:
      command.kind satisfies OutsideCatalogue;
      return null;
  }
}

/**
 * In a copy, a deleted item loses its row in the same entry. So a deletion that is copied again after a failover does
 * not hit a later topic of that name.
 *
 * @param recordCrc the command's checksum, so that two histories have different marks
 */
export function noteTouch(tables: Tables, { keys, effect }: Touch, recordCrc: number): void {
  let head = catalogueHeadOf(tables);
  if (head === null) return;
  const [items, journal] = [tables.of(catalogueItems), tables.of(catalogueJournal)];
  if (head.phase !== 'home' && keys[0] === REQUIREMENT_KEY) compareRequirement(tables);
  for (const key of keys) {
    const row = items.get({ key });
    if (effect === 'leaves') dropOverrides(tables, key);
    if (row === null && effect !== 'enters') continue;
    if (effect === 'leaves') items.delete({ key });
    if (head.phase !== 'home') continue;
    head = { ...head, version: head.version + 1, mark: crc32(`${recordCrc} ${key}`, head.mark) };
    const { version, mark } = head;
    if (effect !== 'leaves') {
      const [id, extendedUpTo] = [row?.id || version, row?.extendedUpTo ?? 0];
      items.put({ key, id, version, standing: STANDING.same, note: '', extendedUpTo });
    }
    journal.put({ version, key, mark });
    if (version > CATALOGUE_JOURNAL_MAX) {
      journal.delete({ version: version - CATALOGUE_JOURNAL_MAX });
    }
    tables.of(catalogueHead).put(head);
  }
}

/** In a copy, the row's note is what the catalogue requires. */
function compareRequirement(tables: Tables): void {
  const [items, key, { required }] = [tables.of(catalogueItems), REQUIREMENT_KEY, tables.admin];
  const row = items.get({ key }) ?? { id: 0, version: 0, note: '', extendedUpTo: 0 };
  const differing = row.id === 0 ? STANDING.own : STANDING.kept;
  const isSame = required !== null && securityText(required) === row.note;
  items.put({ ...row, key, standing: isSame ? STANDING.same : differing });
}

/** Commands that change no item of the catalogue. */
type OutsideCatalogue = Listed<`
  accountInherit acknowledge advanceLogStart archiveAdvance broadcastRewind catalogueAdvance catalogueBegin
  changeInvisible checkpoint checkpointClaim dayRulesPut deadLetterCopied deliver epochEnter exportAdvance
  floorRaise groupLeave groupUse historyPut hold holdEnd holdMove holdOutbound holdPark holdPostpone idCheck
  importAdvance inboundAdvance keepDefaultPut liteBegin liteForget liteMove liteSubscribe nameInherit
  offsetSave orderBegin originalNote letterEnd popModePut priorityBegin pullSwitch queueAdopt queueLock queueReset
  queueSeal readerPut redeliver resendAdvance retirementPut sentBack spanRelease spanReset standbyMarksPut
  subscriptionPut strandedPut termRunsPut topicLeave topicMoveEnd topicMovePut topicPurge
  countsPut liteReaderPut lossesMend repeatsAdd lossPut reservationPut staleFilePut
  messagesCarry queueThin filtersPut broadcastOffsetsPut broadcastersForget
`>;
