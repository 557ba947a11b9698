/**
 * Brings a restored catalogue up to the newest copy that another broker group has (ADR-24). No group can read the
 * catalogue meanwhile, so the copies stand still.
 *
 * The last step moves the version past all of them, after which each takes a whole copy. Until then their positions are
 * not in the journal, so an interrupted recovery begins again.
 */

import type {
  CatalogueItem,
  CatalogueStandingRequest,
} from '../../../../protocol/requests/catalogue.ts';
import { securityText } from '../../../../protocol/requests/security.ts';
import { isBaseless } from '../../../../store/state/features/catalogue/overrides.ts';
import {
  catalogueItems,
  catalogueJournal,
  splitKey,
} from '../../../../store/state/features/catalogue/tables.ts';
import type { Command } from '../../../../store/state/features/commands.ts';
import { CATALOGUE_JOURNAL_MAX } from '../../../../store/state/limits.ts';
import { type AnswerTo, BrokerError } from '../../../common/broker-api.ts';
import { commandRecord } from '../../core/leader/proposer.ts';
import type { CopyTools } from './copy.ts';
import { hasJoined } from './forming.ts';
import { beginCommand, type Head, type Surroundings } from './head.ts';
import { itemOf, removalCommands, settingCommands } from './items.ts';
import { CATALOGUE } from './limits.ts';
import { overrideCommands, overridesOf, picked, settingsIn, withOverride } from './overrides.ts';

export type Standings = ReadonlyMap<string, AnswerTo<CatalogueStandingRequest>>;

interface Source {
  readonly brokerGroup: string;
  readonly version: number;
}

export class Recovery {
  readonly #context: Surroundings;
  readonly #head: Head;
  readonly #tools: CopyTools;
  readonly #term;
  readonly #notes: string[] = [];

  constructor(context: Surroundings, head: Head, tools: CopyTools) {
    this.#context = context;
    this.#head = head;
    this.#tools = tools;
    this.#term = context.proposer.requireTerm();
  }

  /** @param standings those of all other broker groups @returns sentences for the operator @throws BrokerError */
  async run(standings: Standings): Promise<readonly string[]> {
    const { groupId } = this.#context;
    const copies = [...standings]
      .filter(([, { home, phase }]) => home === groupId && hasJoined(phase))
      .map(([brokerGroup, { phase, position }]) => ({ brokerGroup, phase, ...position }))
      .sort((a, b) => b.version - a.version);
    const [newest] = copies;
    if (newest === undefined) return [];
    if (this.#head.row.phase !== 'home') {
      // This group's own items get an id above every copy's, so none of them counts as deleted.
      const position = { catalogueId: newest.catalogueId, version: newest.version + 1 };
      await this.#write([
        beginCommand({ home: groupId, phase: 'home', joining: 'used', ...position }),
      ]);
    }
    const ahead = copies.filter((copy) => this.#isAhead(copy));
    if (ahead.length === 0) return [];
    const source = ahead.find(({ phase }) => phase === 'following');
    if (source !== undefined) await this.#take(source);
    const head = this.#head.row;
    // A copy reads items in their current form, which can be up to one journal length ahead of its position.
    const version = Math.max(head.version, newest.version) + CATALOGUE_JOURNAL_MAX;
    await this.#write([{ kind: 'catalogueAdvance', ...head, version, joining: '', rows: [] }]);
    return this.#notes;
  }

  #isAhead(position: { catalogueId: string; version: number; mark: number }): boolean {
    const head = this.#head.row;
    if (position.catalogueId !== head.catalogueId) return false;
    const line = this.#context.state.rows(catalogueJournal).get(position);
    const isUnknown = line === null ? position.version > head.version : line.mark !== position.mark;
    return isUnknown || head.joining !== '';
  }

  async #take(source: Source): Promise<void> {
    const { brokerGroups, state } = this.#context;
    const { brokerGroup, version } = source;
    this.#notes.push(`The catalogue has taken its later changes from ${brokerGroup}`);
    const listed = new Set<string>();
    let from = '';
    do {
      const request = { kind: 'catalogueCopyRead', from } as const;
      const page = await brokerGroups().ask(brokerGroup, request, CATALOGUE.callMs);
      if (page.position.version !== version) {
        throw new BrokerError('busy', `The copy in ${brokerGroup} is still changing. Try again.`);
      }
      for (const key of page.differingKeys) listed.add(key);
      for (const item of page.items) {
        listed.add(item.key);
        const id = state.rows(catalogueItems).get(item)?.id ?? item.id;
        if (item.topic !== undefined && id < item.id) await this.#remove(item.key);
      }
      await this.#write(
        page.items.flatMap((item) => [
          ...this.#commandsOf(this.#withoutOverride(item, brokerGroup)),
          ...overrideCommands(state, item.key, item.overrides),
        ]),
      );
      from = page.next;
    } while (from !== '');
    // A copy has a row for every item that the catalogue had at its version.
    const gone = [...state.rows(catalogueItems).rows()].filter(
      ({ key, id }) => id <= version && !listed.has(key),
    );
    for (const { key } of gone) await this.#remove(key);
  }

  /** The copy does not know the catalogue's value of a setting that it overrides, so the restored one stays. */
  #withoutOverride(item: CatalogueItem, brokerGroup: string): CatalogueItem {
    const override = overridesOf(item).get(brokerGroup);
    const own = settingsIn(itemOf(this.#context.state, item.key));
    return withOverride(item, override && picked(own, Object.keys(override)));
  }

  #commandsOf(item: CatalogueItem): readonly Command[] {
    const { groupId: here, state } = this.#context;
    if (isBaseless(item.overrides)) return [];
    const own = itemOf(state, item.key);
    const { id, placement, required, topic } = item;
    if (required !== undefined) {
      // A requirement comes into force only with the checks of `cluster require`.
      const text = securityText(required);
      if (own.required === undefined || securityText(own.required) !== text) {
        this.#notes.push(`The cluster required "${text}": repeat \`mq-raft cluster require\``);
      }
      return [];
    }
    if (topic === undefined)
      return contentsOf(own) === contentsOf(item) ? [] : settingCommands(state, item);
    if (own.id === id && contentsOf(own) === contentsOf(item)) return [];
    const extendedUpTo = state.rows(catalogueItems).get(item)?.extendedUpTo ?? 0;
    // A conversion that was about to happen is announced again, if its plan has survived.
    const home = placement?.fixedCount ? placement.home : '';
    return [
      ...settingCommands(state, item),
      ...(placement === undefined
        ? []
        : [{ kind: 'placementPut', ...placement, home, here } as const]),
      { kind: 'catalogueEnter', topic: splitKey(item.key).name, extendedUpTo, id },
    ];
  }

  async #remove(key: string): Promise<void> {
    const { kind, name } = splitKey(key);
    if (kind === 'topic') await this.#tools.deleteTopic(name);
    else
      await this.#write([...overrideCommands(this.#context.state, key), ...removalCommands(key)]);
  }

  async #write(commands: readonly Command[]): Promise<void> {
    if (commands.length === 0) return;
    await this.#context.proposer.propose(this.#term, commands.map(commandRecord));
  }
}

/** Gives the same text for an item that was read here and one that was decoded. */
function contentsOf(item: CatalogueItem): string {
  const sorted = (_: string, value: unknown) =>
    value instanceof Object && !Array.isArray(value)
      ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
      : value;
  return JSON.stringify({ ...item, id: 0, createdAtMs: 0 }, sorted);
}
