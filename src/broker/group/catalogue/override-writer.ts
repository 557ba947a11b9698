/** The catalogue's group changes the overrides of an item (overrides.ts). No other broker group has to answer. */

import { brokerError } from '../../../protocol/failures/errors.ts';
import { LEVEL_OF } from '../../../protocol/level-of.ts';
import type { CatalogueOverrideRequest } from '../../../protocol/requests/catalogue.ts';
import type { Command } from '../../../store/state/features/commands.ts';
import { readingOf } from '../../../store/state/features/placement/lost-groups.ts';
import { METADATA_LIMITS } from '../../common/limits/metadata.ts';
import { checkTopicName } from '../../common/names.ts';
import { commandRecord } from '../leader/proposer.ts';
import type { Surroundings } from './head.ts';
import { itemOf } from './items.ts';
import {
  checkTakesDeadLetters,
  differing,
  OVERRIDABLE,
  type Override,
  overrideCommands,
  overridesOf,
  picked,
  settingsIn,
  sparedCommands,
} from './overrides.ts';
import { activeMembers } from './topic-shares.ts';

/** Whether this broker group and those are known to have the feature level. */
export function canStoreOverrides(context: Surroundings, names: readonly string[]): boolean {
  return haveLevel(context, names, LEVEL_OF.overrides);
}

/** Whether this broker group and the named ones are known to have the feature level. */
export function haveLevel(
  { groupId, state }: Surroundings,
  names: readonly string[],
  level: number,
): boolean {
  const levelOf = (name: string) =>
    name === groupId ? state.featureLevel : (readingOf(state.tables, name)?.featureLevel ?? 0);
  return [groupId, ...names].every((name) => levelOf(name) >= level);
}

export class OverrideWriter {
  readonly #context: Surroundings;

  constructor(context: Surroundings) {
    this.#context = context;
  }

  /** @returns false: the item has left the catalogue since the broker group copied it */
  put(request: CatalogueOverrideRequest): Promise<boolean> {
    const { brokerGroup, form, id, isDeleted, key, names } = request;
    const wanted = picked(picked(settingsIn(form), names), OVERRIDABLE);
    checkOverride(wanted);
    const { locks, state } = this.#context;
    const topics = wanted.deadLetterTopic ? [wanted.deadLetterTopic] : [];
    const put = async () => {
      for (const topic of topics) checkTakesDeadLetters(state, topic);
      const item = itemOf(state, key);
      const isMeant = isDeleted ? item.group !== undefined : item.id === id;
      if (!isMeant || item.id === 0 || (item.topic ?? item.group) === undefined) return false;
      const given = picked(wanted, Object.keys(settingsIn(item)));
      await this.#write(key, (had, name) => {
        if (name !== brokerGroup) return had;
        if (isDeleted) return { isDeleted };
        return names.length === 0 ? {} : { ...without(had, ['isDeleted']), ...given };
      });
      return true;
    };
    return this.#exclusively(key, () => locks.withLocks(topics, put));
  }

  /** A change of the named settings for all broker groups ends their overrides, and gives the item to those that lack it. */
  everywhere<T>(key: string, named: Override, change: () => Promise<T>): Promise<T> {
    return this.#exclusively(key, async () => {
      const answer = await change();
      await this.#write(key, (had) => without(had, [...Object.keys(named), 'isDeleted']));
      return answer;
    });
  }

  /** The catalogue's settings are those of its own group. So the others first get the present values as overrides. */
  onlyHere<T>(key: string, named: Override, change: () => Promise<T>): Promise<T> {
    return this.#exclusively(key, async () => {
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

  /** Whenever these broker groups copy the creation or deletion of the consumer group, they keep their own. */
  sparing<T>(key: string, names: readonly string[], change: () => Promise<T>): Promise<T> {
    return this.#exclusively(key, async () => {
      await this.spare(key, names);
      return change();
    });
  }

  spare(key: string, names: readonly string[]): Promise<void> {
    return this.#propose(sparedCommands(this.#context.state, key, names));
  }

  /** Drops what equals the catalogue's value, and the overrides of broker groups that have left. @param pinned kept all the same */
  async #write(
    key: string,
    edit: (had: Override, brokerGroup: string) => Override,
    pinned: Override = {},
  ): Promise<void> {
    const { groupId, state } = this.#context;
    const item = itemOf(state, key);
    const before = overridesOf(item);
    const after = activeMembers(this.#context).flatMap((name) => {
      const override = { ...pinned, ...differing(edit(before.get(name) ?? {}, name), item) };
      return name === groupId || Object.keys(override).length === 0 ? [] : [[name, override]];
    });
    const json = after.length === 0 || item.id === 0 ? '' : JSON.stringify(after);
    await this.#propose(overrideCommands(state, key, json));
  }

  async #propose(commands: readonly Command[]): Promise<void> {
    const { proposer } = this.#context;
    if (commands.length > 0)
      await proposer.propose(proposer.requireTerm(), commands.map(commandRecord));
  }

  #exclusively<T>(key: string, work: () => Promise<T>): Promise<T> {
    return this.#context.locks.withLock(`overrides: ${key}`, work);
  }
}

function without(override: Override, names: readonly string[]): Override {
  return Object.fromEntries(Object.entries(override).filter(([name]) => !names.includes(name)));
}

/** The broker group has made the checks of the change. These keep another caller from breaking its copy. */
function checkOverride({ deadLetterTopic = '', queueCount: count = 1 }: Override): void {
  const countMax = METADATA_LIMITS.queueCountMax;
  if (count < 1 || count > countMax) throw brokerError('queueCount', { count, countMax });
  if (deadLetterTopic !== '') checkTopicName(deadLetterTopic);
}
