/** What the catalogue's own broker group takes in: other broker groups, topics, and items that another group has. */

import { mapBounded } from '../../../base/map-bounded.ts';
import { GROUPS_AT_ONCE_MAX } from '../../../client/limits.ts';
import { LEVEL_OF } from '../../../protocol/level-of.ts';
import type {
  CatalogueItem,
  CatalogueJoinRequest,
  CatalogueTakeRequest,
} from '../../../protocol/requests/catalogue.ts';
import {
  catalogueItems,
  itemKey,
  splitKey,
} from '../../../store/state/features/catalogue/tables.ts';
import type { Command } from '../../../store/state/features/commands.ts';
import { brokerGroups } from '../../../store/state/features/placement/broker-groups.ts';
import { assertEpochsRise } from '../../../store/state/features/placement/invariants.ts';
import { placementOf } from '../../../store/state/features/placement/placements.ts';
import { BrokerError } from '../../common/broker-api.ts';
import { isReservedKind, quoted } from '../../common/names.ts';
import { commandRecord } from '../leader/proposer.ts';
import { topicNotFound } from '../metadata/metadata.ts';
import type { Surroundings } from './head.ts';
import { exists, itemOf, openPlacement, removalCommands, settingCommands } from './items.ts';
import { CATALOGUE } from './limits.ts';
import { haveLevel } from './override-writer.ts';
import { overrideCommands } from './overrides.ts';

export class Admissions {
  readonly #context: Surroundings;

  constructor(context: Surroundings) {
    this.#context = context;
  }

  /**
   * Existing topics are closed in the newcomer, because a classic producer with a queue selector would otherwise send
   * half of its keys to other queues. Its row comes last, so a repeated request goes on where this one ended.
   */
  join({ brokerGroup, topics, number: former }: CatalogueJoinRequest): Promise<void> {
    const { locks, state } = this.#context;
    return locks.withLock('catalogue: join', async () => {
      const members = this.#members();
      const known = members.find((member) => member.brokerGroup === brokerGroup);
      if (known?.heir === '') return;
      if (known !== undefined) {
        const message = `Broker group ${brokerGroup} was retired. Give the new one another group-id.`;
        throw new BrokerError('forbidden', message);
      }
      const active = members.flatMap((member) => (member.heir === '' ? member.brokerGroup : []));
      if (brokerGroup.includes('@') && !haveLevel(this.#context, active, LEVEL_OF.roomNames)) {
        const message = `Broker group ${brokerGroup} has an @ in its name, and joins when all others have feature level ${LEVEL_OF.roomNames}.`;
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

  /** Brings in a topic that a client has created in some broker groups. It is closed in the others. */
  async enterTopic(topic: string): Promise<void> {
    const { groupId, locks, state } = this.#context;
    const key = itemKey('topic', topic);
    if (isReservedKind(topic) || this.#has(key)) return;
    const forms = await mapBounded(this.#members(), GROUPS_AT_ONCE_MAX, async (member) => {
      const { brokerGroup, heir } = member;
      if (brokerGroup === groupId) return { brokerGroup, item: itemOf(state, key) };
      return { brokerGroup, item: heir === '' ? await this.#itemIn(brokerGroup, key) : null };
    });
    const held = forms.flatMap(({ item }) => (item !== null && exists(item) ? [item] : []));
    const [first] = held;
    if (first === undefined) throw topicNotFound(topic);
    const lacking = forms.filter(({ item }) => item === null || !exists(item));
    await locks.withLock(topic, async () => {
      if (this.#has(key)) return;
      const settings = state.topic(topic) === null ? settingCommands(state, first) : [];
      const closed = lacking.map(({ brokerGroup }) => brokerGroup);
      await this.#propose([...settings, ...this.#entering(topic, closed, 0)]);
    });
  }

  async take({ key, from, mayReplace }: CatalogueTakeRequest): Promise<void> {
    const { groupId: here, locks, state } = this.#context;
    const { kind, name } = splitKey(key);
    if (this.#has(key) && !mayReplace) return;
    if (!TAKEN_KINDS.includes(kind) || (kind === 'topic' && isReservedKind(name))) {
      throw new BrokerError(
        'badRequest',
        `The catalogue cannot take "${quoted(key)}" from a group.`,
      );
    }
    if (kind === 'topic') await this.enterTopic(name);
    if (kind === 'topic' && !mayReplace) return;
    const item = await this.#itemIn(from, key);
    await locks.withLock(kind === 'user' ? `user: ${name}` : name, async () => {
      if (this.#has(key) && !mayReplace) return;
      if (!exists(item)) return this.#propose(mayReplace ? removalCommands(key) : []);
      const { placement } = item;
      const isFixed = placement !== undefined && placement.fixedCount > 0;
      if (isFixed || (placementOf(state.tables, name)?.fixedCount ?? 0) > 0) this.#checkFixed(item);
      const placing = isFixed ? [{ kind: 'placementPut', ...placement, here } as const] : [];
      const settings = [...settingCommands(state, item), ...overrideCommands(state, key)];
      await this.#propose([...settings, ...placing]);
    });
  }

  /** A restored catalogue may take a later placement of the same topic, but never an earlier one or that of another. */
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
    return this.#context.state.rows(catalogueItems).get({ key }) !== null;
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
