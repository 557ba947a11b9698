/** The catalogue's group changes the overrides of an item (overrides.ts). No other broker group has to answer. */

import { brokerError } from '../../../../protocol/failures/errors.ts';
import type {
  CatalogueItem,
  CatalogueOverrideRequest,
} from '../../../../protocol/requests/catalogue.ts';
import { NO_BASE } from '../../../../store/state/features/catalogue/overrides.ts';
import { splitKey } from '../../../../store/state/features/catalogue/tables.ts';
import type { Command } from '../../../../store/state/features/commands.ts';
import { METADATA_LIMITS } from '../../../common/limits/metadata.ts';
import { checkGroupName, checkTopicName } from '../../../common/names.ts';
import { commandRecord } from '../../core/leader/proposer.ts';
import type { Surroundings } from './head.ts';
import { exists, itemOf } from './items.ts';
import {
  checkTakesDeadLetters,
  DEFAULT_GROUP,
  differing,
  hasBase,
  type Override,
  type Overrides,
  overrideCommands,
  overridesOf,
  picked,
  settingsIn,
} from './overrides.ts';
import { activeMembers } from './topic-shares.ts';

type Edit = (had: Override, brokerGroup: string) => Override;

export class OverrideWriter {
  readonly #context: Surroundings;

  constructor(context: Surroundings) {
    this.#context = context;
  }

  /** @returns false: the item has left the catalogue since the broker group copied it */
  put(request: CatalogueOverrideRequest): Promise<boolean> {
    const { brokerGroup, form, id, isDeleted, key, names } = request;
    const wanted = picked(settingsIn(form), names);
    checkOverride(wanted);
    const isGroup = splitKey(key).kind === 'group';
    if (isGroup) checkGroupName(splitKey(key).name);
    const { locks, state } = this.#context;
    const topics = wanted.deadLetterTopic ? [wanted.deadLetterTopic] : [];
    const put = async () => {
      for (const topic of topics) checkTakesDeadLetters(state, topic);
      const item = itemOf(state, key);
      if (id === 0 ? !isGroup : item.id !== id) return false;
      if (!isGroup && (item.topic === undefined || isDeleted)) return false;
      const given = picked(
        wanted,
        Object.keys(settingsIn(isGroup ? { group: DEFAULT_GROUP } : item)),
      );
      const edit = (had: Override, name: string): Override => {
        if (name !== brokerGroup) return had;
        if (isDeleted) return { isDeleted };
        return names.length === 0 ? {} : { ...without(had, ['isDeleted']), ...given };
      };
      await (hasBase(item) ? this.#write(key, edit) : this.#writeBaseless(key, edit));
      return true;
    };
    return this.exclusively(key, () => locks.withLocks(topics, put));
  }

  /**
   * Changes the named settings for all broker groups. That removes their overrides, and restores the item in groups
   * that had deleted it.
   */
  everywhere<T>(key: string, named: Override, change: () => Promise<T>): Promise<T> {
    return this.exclusively(key, async () => {
      const answer = await change();
      await this.#write(key, (had) => without(had, [...Object.keys(named), 'isDeleted']));
      return answer;
    });
  }

  /**
   * Changes the settings in the catalogue's own broker group only. Its values are the base for all, so the others first
   * get the current values as overrides.
   */
  onlyHere<T>(key: string, named: Override, change: () => Promise<T>): Promise<T> {
    return this.exclusively(key, async () => {
      const item = itemOf(this.#context.state, key);
      const present = picked(settingsIn(item), Object.keys(differing(named, item)));
      await this.#write(key, (had) => had, present);
      try {
        return await change();
      } finally {
        await this.#write(key, (had) => had);
      }
    });
  }

  /**
   * The catalogue's group creates a consumer group for itself. Those that lack it take it.
   * @param forms the consumer group in the broker groups where clients have created it, or may have
   */
  createHere<T>(key: string, forms: Overrides, create: () => Promise<T>): Promise<T | null> {
    return this.exclusively(key, async () => {
      if (hasBase(itemOf(this.#context.state, key))) return null;
      await this.#writeBaseless(key, (had, name) => ({ ...forms.get(name), ...had }));
      const answer = await create();
      await this.#write(key, (had) => had);
      return answer;
    });
  }

  /** The catalogue's group deletes a consumer group for itself. The others first get all its settings as overrides. */
  deleteHere<T>(key: string, remove: () => Promise<T>): Promise<T> {
    const { state } = this.#context;
    return this.exclusively(key, async () => {
      const item = itemOf(state, key);
      const whole = (had: Override) => (had.isDeleted ? {} : { ...settingsIn(item), ...had });
      if (!hasBase(item) || this.#edited(item, whole).length === 0) return remove();
      await this.#writeBaseless(key, whole);
      try {
        return await remove();
      } finally {
        if (exists(itemOf(state, key)))
          await this.#propose(overrideCommands(state, key, item.overrides));
      }
    });
  }

  /** Drops overrides that equal the catalogue's value. @param pinned settings that are kept even if they are equal */
  async #write(key: string, edit: Edit, pinned: Override = {}): Promise<void> {
    const { state } = this.#context;
    const item = itemOf(state, key);
    const after = this.#edited(item, (had, name) => ({
      ...pinned,
      ...differing(edit(had, name), item),
    }));
    const json = after.length === 0 || item.id === 0 ? '' : JSON.stringify(after);
    await this.#propose(overrideCommands(state, key, json));
  }

  async #writeBaseless(key: string, edit: Edit): Promise<void> {
    const { state } = this.#context;
    const item = itemOf(state, key);
    const after = this.#edited(item, (had, name) => without(edit(had, name), ['isDeleted']));
    if (after.length === 0 && item.id === 0) return;
    await this.#propose(overrideCommands(state, key, JSON.stringify([NO_BASE, ...after])));
  }

  /** Leaves out empty overrides, and those of broker groups that have left. */
  #edited(item: CatalogueItem, edit: Edit): readonly (readonly [string, Override])[] {
    const before = overridesOf(item);
    return activeMembers(this.#context)
      .filter((name) => name !== this.#context.groupId)
      .map((name) => [name, edit(before.get(name) ?? {}, name)] as const)
      .filter(([, override]) => Object.keys(override).length > 0);
  }

  async #propose(commands: readonly Command[]): Promise<void> {
    const { proposer } = this.#context;
    if (commands.length > 0)
      await proposer.propose(proposer.requireTerm(), commands.map(commandRecord));
  }

  exclusively<T>(key: string, work: () => Promise<T>): Promise<T> {
    return this.#context.locks.withLock(`overrides: ${key}`, work);
  }
}

function without(override: Override, names: readonly string[]): Override {
  return Object.fromEntries(Object.entries(override).filter(([name]) => !names.includes(name)));
}

/**
 * The broker group has already validated the change. This only keeps another caller from storing an override that would
 * break the group's copy.
 */
function checkOverride({ deadLetterTopic = '', queueCount: count = 1 }: Override): void {
  const countMax = METADATA_LIMITS.queueCountMax;
  if (count < 1 || count > countMax) throw brokerError('queueCount', { count, countMax });
  if (deadLetterTopic !== '') checkTopicName(deadLetterTopic);
}
