/**
 * Copies the catalogue into this broker group's log. One entry has the commands for a page of items and the new position.
 *
 * Items are read as they are now, not as they were at a version, so taking one twice is harmless. Several reads may be
 * under way; an answer counts only if the position is still the one that it was asked from.
 */

import { assert } from '../../../../base/assert.ts';
import { sharedRuns } from '../../../../base/shared-runs.ts';
import type { Term } from '../../../../base/units.ts';
import { SETTING_KEYS } from '../../../../protocol/cluster-settings.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import type {
  CatalogueItem,
  CatalogueReadRequest,
} from '../../../../protocol/requests/catalogue.ts';
import {
  type CatalogueHead,
  catalogueItems,
  itemKey,
  STANDING,
  splitKey,
} from '../../../../store/state/features/catalogue/tables.ts';
import type { Command } from '../../../../store/state/features/commands.ts';
import { isReplaced } from '../../../../store/state/features/placement/histories.ts';
import { isLost } from '../../../../store/state/features/placement/lost-groups.ts';
import type { AnswerTo, BrokerError } from '../../../common/broker-api.ts';
import { commandRecord } from '../../core/leader/proposer.ts';
import { PERMISSION } from '../../core/metadata/metadata.ts';
import {
  type Occasion,
  provesDeletion,
  provesDeletionInWholeCopy,
  type Step,
  stepOf,
} from './copy-step.ts';
import { type Head, positionOf, type Surroundings } from './head.ts';
import { exists, itemOf, removalCommands } from './items.ts';
import { CATALOGUE } from './limits.ts';

type Page = AnswerTo<CatalogueReadRequest>;
type Items = Pick<Page, 'items' | 'readAt'>;
type Taken = Step & Pick<CatalogueItem, 'key' | 'id'>;

const OCCASIONS: Readonly<Record<string, Occasion>> = { new: 'new', used: 'first' };

/** Held while the head or the item rows are decided. Names of topics and consumer groups have no blank. */
export const HEAD_LOCK = 'catalogue: head';

export interface CopyTools {
  readonly sealKeys: () => readonly Uint8Array[];
  readonly deleteTopic: (topic: string) => Promise<unknown>;
}

/**
 * Invariant: `copiedAtMs` never decreases, and `hasCaughtUp` is set only after a read has reached the catalogue's
 * version.
 */
export class Copy {
  /** Set while the last answer of the catalogue said that it has another history. */
  refusal: BrokerError | null = null;
  /** The copy has had every change at least once under this leader. */
  hasCaughtUp = false;
  /** The copy has every change that the catalogue had at this time, or the catalogue has another history. */
  copiedAtMs = Number.NEGATIVE_INFINITY;
  readonly #context: Surroundings;
  readonly #head: Head;
  readonly #tools: CopyTools;

  constructor(context: Surroundings, head: Head, tools: CopyTools) {
    this.#context = context;
    this.#head = head;
    this.#tools = tools;
  }

  /**
   * Takes every change that the catalogue had at the call. Runs are shared: only one read per position counts.
   *
   * @throws BrokerError, LeadershipLost
   */
  readonly catchUp = sharedRuns(async (): Promise<void> => {
    const wanted = await this.advance(0);
    while (this.#head.row.phase !== 'following' || this.#head.row.version < wanted) {
      await this.advance(0);
    }
  });

  /** Reads once. @returns the version of the catalogue */
  async advance(waitMs: number): Promise<number> {
    const { clock, locks, proposer } = this.#context;
    const [term, head, askedAtMs] = [proposer.requireTerm(), this.#head.row, clock.monotonicMs()];
    // A new leader does not wait for a change: its group may be refusing users until this answer.
    const what = { waitMs: this.hasCaughtUp ? waitMs : 0 };
    const page = await this.#read(head, head.phase === 'copying' ? { from: head.next } : what);
    await locks.withLock(HEAD_LOCK, async () => {
      if (this.#head.row === head) await this.#takePage(term, head, page);
    });
    const now = this.#head.row;
    if (now.phase === 'following' && now.version >= page.readAt) {
      this.hasCaughtUp = true;
      this.copiedAtMs = Math.max(this.copiedAtMs, askedAtMs);
    }
    return page.readAt;
  }

  /** Decides about single items again, without moving the position. */
  async revisit(keys: readonly string[], occasion: 'compare' | 'settle'): Promise<void> {
    const { locks, proposer } = this.#context;
    const [term, asked] = [proposer.requireTerm(), this.#head.row];
    const page = await this.#read(asked, { keys });
    await locks.withLock(HEAD_LOCK, async () => {
      const head = this.#head.row;
      if (head.phase !== 'following' || head.catalogueId !== asked.catalogueId) return;
      await this.#write(term, head, this.#stepsOf(page, occasion), page.readAt);
    });
  }

  /** The catalogue's next change of the item is compared with this group's form, and does not replace or delete it. */
  async detach(key: string): Promise<void> {
    const { locks, proposer, state } = this.#context;
    const term = proposer.requireTerm();
    await locks.withLock(HEAD_LOCK, async () => {
      const row = state.rows(catalogueItems).get({ key });
      // A topic keeps its row, because it must go on following its placement.
      const isTopic = splitKey(key).kind === 'topic';
      if (row === null || (isTopic && row.standing !== STANDING.same)) return;
      const step = { key, id: row.id, standing: isTopic ? STANDING.kept : '', note: '' };
      await this.#write(term, this.#head.row, [{ ...step, commands: [] }], row.version);
    });
  }

  async #read(head: CatalogueHead, what: Partial<CatalogueReadRequest>): Promise<Page> {
    const { brokerGroups, groupId, state } = this.#context;
    if (head.phase !== 'copying' && head.phase !== 'following') {
      throw brokerError('catalogueNotJoined', { brokerGroup: groupId });
    }
    if (isLost(state.tables, head.home)) throw brokerError('catalogueLost', { home: head.home });
    const position = positionOf(head);
    const request = { kind: 'catalogueRead', position, waitMs: 0, keys: [], ...what } as const;
    const page = await brokerGroups().ask(head.home, request, CATALOGUE.callMs);
    if (isReplaced(state.tables, head.home, page.history)) {
      throw brokerError('formerNodeAnswered', { brokerGroup: head.home });
    }
    this.refusal = null;
    if (page.outcome !== 'parted') return page;
    this.copiedAtMs = this.#context.clock.monotonicMs();
    this.refusal = brokerError('catalogueParted', { home: head.home, brokerGroup: groupId });
    throw this.refusal;
  }

  async #takePage(term: Term, head: CatalogueHead, page: Page): Promise<void> {
    const { position, readAt, next } = page;
    if (page.outcome === 'tooOld') {
      return this.#write(term, { ...head, ...position, phase: 'copying', next: '' }, [], readAt);
    }
    if (head.phase === 'following') {
      if (position.version === head.version) return;
      assert(position.version > head.version, 'a copy follows the journal forwards');
      await this.#deleteTopics(page, provesDeletion);
      return this.#write(term, { ...head, ...position }, this.#stepsOf(page, 'journal'), readAt);
    }
    await this.#deleteTopics(page, provesDeletionInWholeCopy);
    const steps = this.#stepsOf(page, OCCASIONS[head.joining] ?? 'whole');
    await this.#write(term, { ...head, next: next || head.next }, steps, readAt);
    if (next !== '') return;
    while (await this.#sweep(term, readAt));
    if (head.joining === 'new') await this.#forgetOwnSettings(term, readAt);
    await this.#write(term, { ...head, phase: 'following', joining: '', next: '' }, [], readAt);
  }

  /** A new group in an upgraded cluster follows its files for the keys that the catalogue lacks, as the other groups do. */
  async #forgetOwnSettings(term: Term, readAt: number): Promise<void> {
    const steps = this.#settingRows()
      .filter(({ standing }) => standing === STANDING.own)
      .map(({ key }) => ({ key, id: 0, commands: removalCommands(key), standing: '', note: '' }));
    if (steps.length > 0) await this.#write(term, this.#head.row, steps, readAt);
  }

  /** Takes the settings that were copied below feature level 4, which could not store them. */
  async takeSkippedSettings(): Promise<void> {
    const { state } = this.#context;
    if (this.#head.row.phase !== 'following') return;
    const keys = this.#settingRows()
      .filter(({ key, standing }) => standing === STANDING.same && !exists(itemOf(state, key)))
      .map(({ key }) => key);
    if (keys.length > 0) await this.revisit(keys, 'settle');
  }

  #settingRows() {
    const rows = this.#context.state.rows(catalogueItems);
    return SETTING_KEYS.flatMap((name) => {
      const key = itemKey('setting', name);
      const row = rows.get({ key });
      return row === null ? [] : [{ ...row, key }];
    });
  }

  /** Each deletion has its own entry, since it waits for the topic's appends. It also removes the item's row. */
  async #deleteTopics(page: Page, isGone: typeof provesDeletion): Promise<void> {
    for (const item of this.#newsIn(page)) {
      const row = this.#context.state.rows(catalogueItems).get(item);
      if (isGone(row, item)) await this.#tools.deleteTopic(splitKey(item.key).name);
    }
  }

  /** Deals with some of the items that a whole copy did not bring. @returns whether there were any */
  async #sweep(term: Term, readAt: number): Promise<boolean> {
    const { state } = this.#context;
    const head = this.#head.row;
    const rows = [];
    for (const row of state.rows(catalogueItems).rows()) {
      if (row.version >= head.version || row.standing === STANDING.own) continue;
      if (rows.push(row) >= CATALOGUE.itemsPerPageMax) break;
    }
    const keys = rows.map(({ key }) => key).filter((key) => splitKey(key).kind === 'topic');
    if (keys.length > 0)
      await this.#deleteTopics(await this.#read(head, { keys }), provesDeletionInWholeCopy);
    const items = rows.map(({ key }) => ({ key, id: 0, createdAtMs: 0 }));
    const steps = this.#stepsOf({ items, readAt }, 'whole');
    if (steps.length > 0) await this.#write(term, head, steps, readAt);
    return steps.length > 0;
  }

  /** `revisit` may have taken a later form of an item. */
  #newsIn({ items, readAt }: Items): readonly CatalogueItem[] {
    const rows = this.#context.state.rows(catalogueItems);
    return items.filter((item) => (rows.get(item)?.version ?? 0) <= readAt);
  }

  #stepsOf(page: Items, occasion: Occasion): readonly Taken[] {
    const { state, groupId: here, time } = this.#context;
    const copier = { state, here, nowMs: time.nowMs(), sealKeys: this.#tools.sealKeys() };
    return this.#newsIn(page).map((item) => ({
      ...stepOf(copier, item, occasion),
      key: item.key,
      id: item.id,
    }));
  }

  async #write(
    term: Term,
    head: CatalogueHead,
    steps: readonly Taken[],
    version: number,
  ): Promise<void> {
    const { proposer, refusePolls, wakePulls } = this.#context;
    const rows = steps.map(({ key, id, standing, note }) => ({ key, id, version, standing, note }));
    const commands: readonly Command[] = [
      ...steps.flatMap((step) => step.commands),
      { kind: 'catalogueAdvance', ...head, rows },
    ];
    await proposer.propose(term, commands.map(commandRecord));
    for (const command of commands) {
      if (command.kind !== 'topicPut' || (command.permission & PERMISSION.read) !== 0) continue;
      refusePolls(command.topic);
      wakePulls(command.topic);
    }
  }
}
