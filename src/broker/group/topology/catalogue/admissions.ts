/** What the catalogue's own broker group takes in: other broker groups, topics, and items that another group has. */

import { mapBounded } from '../../../../base/map-bounded.ts';
import { GROUPS_AT_ONCE_MAX } from '../../../../client/limits.ts';
import type {
  CatalogueItem,
  CatalogueJoinRequest,
  CatalogueTakeRequest,
} from '../../../../protocol/requests/catalogue.ts';
import {
  isBaseless,
  overridesTextOf,
} from '../../../../store/state/features/catalogue/overrides.ts';
import {
  catalogueItems,
  itemKey,
  splitKey,
} from '../../../../store/state/features/catalogue/tables.ts';
import type { Command } from '../../../../store/state/features/commands.ts';
import { brokerGroups } from '../../../../store/state/features/placement/broker-groups.ts';
import { assertEpochsRise } from '../../../../store/state/features/placement/invariants.ts';
import { placementOf } from '../../../../store/state/features/placement/placements.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { isReservedKind, quoted } from '../../../common/names.ts';
import { commandRecord } from '../../core/leader/proposer.ts';
import { topicNotFound } from '../../core/metadata/metadata.ts';
import { isAdministrator, keepingSuperUser } from '../../core/metadata/super-users.ts';
import type { Deletions } from './deletions.ts';
import type { Surroundings } from './head.ts';
import { exists, itemOf, openPlacement, removalCommands, settingCommands } from './items.ts';
import { CATALOGUE } from './limits.ts';
import { differing, overrideCommands, settingsIn } from './overrides.ts';
import { activeMembers } from './topic-shares.ts';

/** Held while a broker group becomes a member. */
export const JOIN_LOCK = 'catalogue: join';

export class Admissions {
  readonly #context: Surroundings;
  readonly #deletions: Deletions;

  constructor(context: Surroundings, deletions: Deletions) {
    this.#context = context;
    this.#deletions = deletions;
  }

  /**
   * Existing topics are closed in the new broker group, because a classic producer with a queue selector would
   * otherwise send half of its keys to other queues. The group's row is written last, so that a repeated request
   * resumes an interrupted one.
   */
  join({ brokerGroup, topics, number: former }: CatalogueJoinRequest): Promise<void> {
    const { locks, state } = this.#context;
    return locks.withLock(JOIN_LOCK, async () => {
      const members = this.#members();
      const known = members.find((member) => member.brokerGroup === brokerGroup);
      if (known?.heir === '') return;
      if (known !== undefined) {
        const message = `Broker group ${brokerGroup} was retired. Give the new one another group-id.`;
        throw new BrokerError('forbidden', message);
      }
      const numbers = members.map((member) => member.number);
      const number = former > 0 && !numbers.includes(former) ? former : Math.max(...numbers) + 1;
      if (number > CATALOGUE.brokerGroupNumberMax) {
        const message = `Including retired ones, a cluster can have at most ${CATALOGUE.brokerGroupNumberMax} broker groups.`;
        throw new BrokerError('forbidden', message);
      }
      const has = new Set(topics);
      const lacked = state
        .topics()
        .map(({ topic }) => topic)
        .filter((topic) => !has.has(topic) && this.#isOpenIn(topic, brokerGroup));
      for (let at = 0; at < lacked.length; at += CATALOGUE.topicsPerEntryMax) {
        const some = lacked.slice(at, at + CATALOGUE.topicsPerEntryMax);
        await this.#propose([{ kind: 'catalogueClose', brokerGroup, topics: some }]);
      }
      const row = { brokerGroup, number, isLeaving: false, heir: '' };
      await this.#propose([{ kind: 'brokerGroupPut', ...row }]);
    });
  }

  /**
   * Runs after `topic create`: opens the topic in the groups that have joined since the previous `topic create`, but not
   * in those that the topic was moved from.
   */
  extend(topic: string): Promise<void> {
    const { locks, state } = this.#context;
    return locks.withLock(topic, async () => {
      const members = this.#members();
      const extendedUpTo = Math.max(...members.map(({ number }) => number));
      const row = state.rows(catalogueItems).get({ key: itemKey('topic', topic) });
      if (state.topic(topic) === null || row?.extendedUpTo === extendedUpTo) return;
      const { closed } = placementOf(state.tables, topic) ?? openPlacement(topic);
      const stillClosed = members.filter(({ brokerGroup, number, isLeaving }) => {
        if (row === null) return isLeaving;
        return closed.includes(brokerGroup) && (isLeaving || number <= row.extendedUpTo);
      });
      const names = stillClosed.map(({ brokerGroup }) => brokerGroup);
      await this.#propose(this.#entering(topic, names, extendedUpTo));
    });
  }

  /**
   * Adds a topic that a client or a tool has created in some broker groups to the catalogue. It is closed in the
   * others.
   * @param scoped every broker group keeps its own settings. The topic stays open in a silent group if clients may have
   * created it there
   */
  async enterTopic(topic: string, scoped?: CatalogueTakeRequest['scoped']): Promise<void> {
    const { groupId, locks, state } = this.#context;
    const key = itemKey('topic', topic);
    if (isReservedKind(topic) || this.#has(key)) return;
    // Otherwise the survey would find a deleted topic in a broker group that is behind, and bring it back.
    await this.#deletions.requireCopied(topic, CATALOGUE.questionMs);
    const { held, silent } = await this.survey(key, scoped !== undefined);
    const [first] = held.values();
    if (first === undefined) throw topicNotFound(topic);
    const open = [...held.keys(), ...(scoped === 'created' && held.size === 1 ? [] : silent)];
    const closed = this.#members()
      .map(({ brokerGroup }) => brokerGroup)
      .filter((name) => !open.includes(name));
    await locks.withLock(topic, async () => {
      if (this.#has(key)) return;
      const own = itemOf(state, key);
      const base = exists(own) ? own : first;
      const pairs = [...held]
        .map(([name, item]) => [name, differing(settingsIn(item), base)] as const)
        .filter(
          ([name, override]) => scoped && name !== groupId && Object.keys(override).length > 0,
        );
      await this.#propose([
        ...settingCommands(state, base),
        ...this.#entering(topic, closed, 0),
        ...overrideCommands(state, key, pairs.length > 0 ? JSON.stringify(pairs) : ''),
      ]);
    });
  }

  /** The item in each broker group that has it. */
  async survey(key: string, allowsSilence: boolean) {
    const { groupId, state } = this.#context;
    const silent: string[] = [];
    const found = await mapBounded(
      activeMembers(this.#context),
      GROUPS_AT_ONCE_MAX,
      async (name) => {
        try {
          const item = name === groupId ? itemOf(state, key) : await this.#itemIn(name, key);
          return exists(item) ? [[name, item] as const] : [];
        } catch (error) {
          if (!allowsSilence || !(error instanceof BrokerError)) throw error;
          silent.push(name);
          return [];
        }
      },
    );
    return { held: new Map(found.flat()), silent };
  }

  async take({ key, from, mayReplace, scoped }: CatalogueTakeRequest): Promise<void> {
    const { groupId: here, locks, state } = this.#context;
    const { kind, name } = splitKey(key);
    if (this.#has(key) && !mayReplace) return;
    if (!TAKEN_KINDS.includes(kind) || (kind === 'topic' && isReservedKind(name))) {
      throw new BrokerError(
        'badRequest',
        `The catalogue cannot take "${quoted(key)}" from a broker group.`,
      );
    }
    if (kind === 'topic') await this.enterTopic(name, scoped);
    if (kind === 'topic' && !mayReplace) return;
    const item = await this.#itemIn(from, key);
    const take = () =>
      locks.withLock(kind === 'user' ? `user: ${name}` : name, async () => {
        if (this.#has(key) && !mayReplace) return;
        if (!exists(item)) return this.#propose(mayReplace ? removalCommands(key) : []);
        const { placement } = item;
        const isFixed = placement !== undefined && placement.fixedCount > 0;
        if (isFixed || (placementOf(state.tables, name)?.fixedCount ?? 0) > 0)
          this.#checkFixed(item);
        const placing = isFixed ? [{ kind: 'placementPut', ...placement, here } as const] : [];
        const ending = mayReplace ? overrideCommands(state, key) : [];
        await this.#propose([...settingCommands(state, item), ...ending, ...placing]);
      });
    const isDemotion = kind === 'user' && mayReplace && !isAdministrator(item.user);
    await (isDemotion ? keepingSuperUser(this.#context, name, take) : take());
  }

  /**
   * A restored catalogue may adopt a later placement of the same topic, but never an earlier one, nor that of another
   * topic with this name.
   */
  #checkFixed({ key, topic, placement: theirs }: CatalogueItem): void {
    const { name } = splitKey(key);
    const own = placementOf(this.#context.state.tables, name);
    if (topic === undefined || own === null || own.fixedCount === 0) return;
    const epochs = new Map(theirs?.spans.map(({ queueId, epoch }) => [queueId, epoch]));
    const isBehind = own.spans.some(({ queueId, epoch }) => epoch > (epochs.get(queueId) ?? -1));
    if (theirs?.topicId === own.topicId && !isBehind) return;
    const message = `The fixed topic "${name}" in the catalogue is another one, or has moved since.`;
    throw new BrokerError('forbidden', message);
  }

  #entering(topic: string, closed: readonly string[], extendedUpTo: number): readonly Command[] {
    const { groupId: here, state } = this.#context;
    const before = placementOf(state.tables, topic) ?? openPlacement(topic);
    const enter: Command = { kind: 'catalogueEnter', topic, extendedUpTo };
    const sorted = closed.toSorted();
    if (before.fixedCount > 0 || sorted.join() === before.closed.join()) return [enter];
    const stopped = before.stopped.filter(({ brokerGroup }) => closed.includes(brokerGroup));
    return [{ kind: 'placementPut', ...before, closed: sorted, stopped, here }, enter];
  }

  async #itemIn(brokerGroup: string, key: string): Promise<CatalogueItem> {
    const request = { kind: 'catalogueOwn', keys: [key] } as const;
    const groups = this.#context.brokerGroups();
    const [item] = (await groups.ask(brokerGroup, request, CATALOGUE.questionMs)).items;
    return item?.key === key ? item : { key, id: 0, createdAtMs: 0 };
  }

  #isOpenIn(topic: string, brokerGroup: string): boolean {
    if (!this.#has(itemKey('topic', topic))) return false;
    const placement = placementOf(this.#context.state.tables, topic) ?? openPlacement(topic);
    return placement.fixedCount === 0 && !placement.closed.includes(brokerGroup);
  }

  #has(key: string): boolean {
    const { state } = this.#context;
    return (
      state.rows(catalogueItems).get({ key }) !== null &&
      !isBaseless(overridesTextOf(state.tables, key))
    );
  }

  #members() {
    return [...this.#context.state.rows(brokerGroups).rows()];
  }

  async #propose(commands: readonly Command[]): Promise<void> {
    const { proposer, state } = this.#context;
    for (const command of commands) {
      if (command.kind !== 'placementPut') continue;
      assertEpochsRise(placementOf(state.tables, command.topic), command);
    }
    if (commands.length > 0)
      await proposer.propose(proposer.requireTerm(), commands.map(commandRecord));
  }
}

const TAKEN_KINDS = ['topic', 'group', 'user', 'quota', 'setting'];
