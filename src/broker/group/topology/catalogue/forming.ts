/**
 * How broker groups come to have one catalogue, with nothing but stateless name servers between them.
 *
 * A group founds it only if every other group that it knows has promised, in its own log, to join this one. A group that
 * has promised founds none. So of two groups of which at least one knows the other, at most one founds a catalogue.
 */

import { mapBounded } from '../../../../base/map-bounded.ts';
import type { Term } from '../../../../base/units.ts';
import { GROUPS_AT_ONCE_MAX } from '../../../../client/limits.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { type Worded, worded } from '../../../../protocol/failures/reasons.ts';
import type { CatalogueStandingRequest } from '../../../../protocol/requests/catalogue.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { NO_BASE } from '../../../../store/state/features/catalogue/overrides.ts';
import {
  type CatalogueHead,
  catalogueItems,
  STANDING,
} from '../../../../store/state/features/catalogue/tables.ts';
import { brokerGroups } from '../../../../store/state/features/placement/broker-groups.ts';
import { movingTopics } from '../../../../store/state/features/placement/planned-moves.ts';
import { CATALOGUE_JOURNAL_MAX } from '../../../../store/state/limits.ts';
import { type AnswerTo, BrokerError } from '../../../common/broker-api.ts';
import { commandRecord } from '../../core/leader/proposer.ts';
import { HEAD_LOCK } from './copy.ts';
import { isTheCatalogues } from './copy-step.ts';
import { differs } from './differences.ts';
import { beginCommand, type Head, type Surroundings } from './head.ts';
import { itemOf } from './items.ts';
import { CATALOGUE } from './limits.ts';
import { overrideCommands, overridesOf } from './overrides.ts';
import { activeMembers } from './topic-shares.ts';

type Standing = Pick<AnswerTo<CatalogueStandingRequest>, 'home' | 'phase' | 'seniority'> & {
  readonly brokerGroup: string;
};

interface Survey {
  readonly standings: readonly Standing[];
  /** Why some group, which may have the catalogue, has not answered; null if all have. */
  readonly silence: Worded | null;
}

export function seniorityOf(state: DerivedState): number {
  if (state.topicCount() > 0) return 2;
  return state.access.users().length > 0 ? 1 : 0;
}

export class Forming {
  readonly #context: Surroundings;
  readonly #head: Head;

  constructor(context: Surroundings, head: Head) {
    this.#context = context;
    this.#head = head;
  }

  /** Chooses a home and joins it, unless this group is alone or the one that the others choose. @throws BrokerError */
  async seek(): Promise<void> {
    const { groupId, proposer, state } = this.#context;
    if (this.#others().length === 0) return;
    const [term, before] = [proposer.requireTerm(), this.#head.row];
    if (before.phase !== 'none' && before.phase !== 'promised') return;
    const home = this.#choose(before, await this.#survey());
    if (home !== (before.home || groupId)) {
      const promise = home === groupId ? {} : this.#promiseTo(home);
      if (!(await this.#replace(term, before, promise))) return;
    }
    if (home === groupId) return;
    // Write the promise again, to wait for topics that were proposed meanwhile. A topic missing from the list would be
    // closed here.
    if (before.phase === 'none' && this.#head.row.phase === 'promised')
      await this.#replace(term, this.#head.row, this.#promiseTo(home));
    const promised = this.#head.row;
    const topics = state.topics().map(({ topic }) => topic);
    const number = state.rows(brokerGroups).get({ brokerGroup: groupId })?.number ?? 0;
    const join = { kind: 'catalogueJoin', brokerGroup: groupId, topics, number } as const;
    const { position } = await this.#context.brokerGroups().ask(home, join, CATALOGUE.callMs);
    const joining = this.#joining();
    await this.#replace(term, promised, { home, phase: 'copying', joining, ...position });
  }

  /**
   * A new group that applied a change on its own would keep it, such as a spread topic with the name of a fixed one. So
   * the group first needs the answers of the others.
   * @throws BrokerError
   */
  async seekIfNew(): Promise<void> {
    if (this.#joining() !== 'new' || this.#others().length === 0) return;
    const { silence, standings } = await this.#survey();
    // A group that has served founds the catalogue when this group joins. That group's users must reach this one too.
    const hasElder = standings.some(({ seniority }) => seniority > 0);
    const hasHome = standings.some(({ phase }) => phase === 'home' || hasJoined(phase));
    if (hasHome || hasElder) await this.seek();
    else if (silence !== null) throw notYet(silence);
  }

  /** Does nothing if this group has the catalogue. @throws BrokerError if the group may not found one */
  async found(): Promise<void> {
    const { groupId, locks, proposer, state, time } = this.#context;
    await locks.withLock(HEAD_LOCK, async () => {
      const [term, { phase, home }] = [proposer.requireTerm(), this.#head.row];
      if (phase === 'home') return;
      if (phase !== 'none') throw notYet(worded('hasChosenHome', { brokerGroup: groupId, home }));
      if ((await this.#context.brokerGroups().refresh?.()) === false) {
        throw notYet(worded('groupsUnlisted'));
      }
      const { standings, silence } = await this.#survey();
      if (silence !== null) throw notYet(silence);
      const other = standings.find((each) => each.phase !== 'promised' || each.home !== groupId);
      if (other !== undefined)
        throw notYet(worded('hasNotChosenHome', { brokerGroup: other.brokerGroup, home: groupId }));
      const catalogueId = `${groupId}.${Math.floor(time.nowMs())}`;
      const begin = beginCommand({ home: groupId, phase: 'home', catalogueId, version: 1 });
      const number = state.rows(brokerGroups).get({ brokerGroup: groupId })?.number ?? 1;
      const first = { brokerGroup: groupId, number, isLeaving: false, heir: '' };
      const commands = [begin, { kind: 'brokerGroupPut', ...first } as const];
      await proposer.propose(term, commands.map(commandRecord));
    });
  }

  /** Another broker group that has a catalogue. Asks only the groups that this catalogue does not list, so usually none. */
  async rival(): Promise<string | null> {
    const rows = this.#context.state.rows(brokerGroups);
    const strangers = this.#others().filter((brokerGroup) => rows.get({ brokerGroup }) === null);
    const { standings } = await this.#survey(strangers);
    return standings.find(({ phase }) => phase === 'home')?.brokerGroup ?? null;
  }

  /** Goes back to the promise, from which the next `seek` joins again. */
  async leave(): Promise<void> {
    const { groupId, proposer, state } = this.#context;
    const [term, before] = [proposer.requireTerm(), this.#head.row];
    if (before.phase === 'none' || before.phase === 'promised') return;
    let { home } = before;
    if (before.phase === 'home') {
      const rival = await this.rival();
      if (rival === null) {
        throw new BrokerError('badRequest', `Broker group ${groupId} has the catalogue itself.`);
      }
      const isRetiring = [...state.rows(brokerGroups).rows()].some(
        ({ isLeaving, heir }) => isLeaving && heir === '',
      );
      if (isRetiring || movingTopics(state.tables).length > 0) {
        throw new BrokerError(
          'forbidden',
          `The catalogue in ${groupId} is carrying out a move or a retirement. Wait for it, or cancel it.`,
        );
      }
      home = rival;
    }
    if (await this.#replace(term, before, { home, phase: 'promised', joining: 'used' })) return;
    throw new BrokerError('busy', 'The catalogue has changed meanwhile. Try again.');
  }

  /**
   * Goes on from this group's position at another home. Naming the same home only voids the reads that are under way.
   */
  follow(home: string): Promise<void> {
    const { locks, proposer } = this.#context;
    return locks.withLock(HEAD_LOCK, async () => {
      const [term, head] = [proposer.requireTerm(), this.#head.row];
      if (!hasJoined(head.phase)) return;
      await proposer.proposeCommand(term, { kind: 'catalogueAdvance', ...head, home, rows: [] });
    });
  }

  /**
   * Makes this group's copy the catalogue, with the same ids. The version moves past every copy's, as in recovery.ts, so
   * each takes a whole copy. An item stays in the catalogue only if this group has it, and then in this group's form.
   */
  takeOver(): Promise<void> {
    const { groupId: home, locks, proposer, state } = this.#context;
    return locks.withLock(HEAD_LOCK, async () => {
      const [term, head] = [proposer.requireTerm(), this.#head.row];
      if (head.phase === 'home') return;
      const rows = [...state.rows(catalogueItems).rows()].filter(differs).map((row) => ({
        ...row,
        standing: isTheCatalogues(row) ? STANDING.same : '',
        note: '',
      }));
      const version = head.version + CATALOGUE_JOURNAL_MAX;
      const here = { ...head, home, phase: 'home', version, joining: '', next: '' } as const;
      const left = rows.flatMap(({ key, standing }) =>
        standing === '' ? this.#leftToOthers(key) : [],
      );
      const advance = { kind: 'catalogueAdvance', ...here, rows } as const;
      await proposer.propose(term, [advance, ...left].map(commandRecord));
    });
  }

  /** The other broker groups keep a consumer group that only this one has deleted. */
  #leftToOthers(key: string) {
    const { groupId, state } = this.#context;
    const had = overridesOf(itemOf(state, key));
    if (!had.get(groupId)?.isDeleted) return overrideCommands(state, key);
    const keepers = activeMembers(this.#context).filter((name) => !had.get(name)?.isDeleted);
    const pairs = keepers.map((name) => [name, had.get(name) ?? {}]);
    return overrideCommands(state, key, JSON.stringify([NO_BASE, ...pairs]));
  }

  #choose(own: CatalogueHead, { standings, silence }: Survey): string {
    const { groupId, state } = this.#context;
    const living =
      standings.find(({ phase }) => phase === 'home')?.brokerGroup ??
      standings.find(({ phase, home }) => hasJoined(phase) && home !== groupId)?.home;
    if (living !== undefined) return living;
    if (silence !== null) throw notYet(silence);
    const self = { brokerGroup: groupId, ...own, seniority: seniorityOf(state) };
    const all = [self, ...standings].sort((a, b) => (a.brokerGroup < b.brokerGroup ? -1 : 1));
    const free = all.filter(({ phase }) => phase === 'none');
    if (free.some(({ brokerGroup }) => brokerGroup === own.home)) return own.home;
    // If the promises form a cycle, the first broker group by name withdraws its promise.
    if (free.length === 0) return all[0] === self ? groupId : own.home;
    return free.reduce((a, b) => (b.seniority > a.seniority ? b : a)).brokerGroup;
  }

  #promiseTo(home: string): Partial<CatalogueHead> {
    return { home, phase: 'promised', joining: this.#joining() };
  }

  #joining(): 'new' | 'used' {
    const { state } = this.#context;
    return state.topicCount() + state.groupCount() === 0 ? 'new' : 'used';
  }

  /** @returns false if the row has changed since it was read */
  #replace(term: Term, before: CatalogueHead, head: Partial<CatalogueHead>): Promise<boolean> {
    const { locks, proposer } = this.#context;
    return locks.withLock(HEAD_LOCK, async () => {
      if (this.#head.row !== before) return false;
      await proposer.proposeCommand(term, beginCommand(head));
      return true;
    });
  }

  #others(): readonly string[] {
    const { brokerGroups, groupId } = this.#context;
    const known = new Set([...brokerGroups().groups, this.#head.row.home]);
    return [...known].filter((brokerGroup) => brokerGroup !== groupId && brokerGroup !== '');
  }

  async #survey(others = this.#others()): Promise<Survey> {
    const request = { kind: 'catalogueStanding', withDifferences: false } as const;
    const answers = await mapBounded(others, GROUPS_AT_ONCE_MAX, async (brokerGroup) => {
      try {
        const groups = this.#context.brokerGroups();
        return { ...(await groups.ask(brokerGroup, request, CATALOGUE.questionMs)), brokerGroup };
      } catch (error) {
        if (!(error instanceof BrokerError)) throw error;
        return worded('labelled', { label: brokerGroup, detail: error });
      }
    });
    return {
      standings: answers.filter((answer) => 'brokerGroup' in answer),
      silence: answers.find((answer) => 'message' in answer) ?? null,
    };
  }
}

export function hasJoined(phase: CatalogueHead['phase']): boolean {
  return phase === 'copying' || phase === 'following';
}

function notYet(why: Worded): BrokerError {
  return brokerError('noCatalogueYet', { why });
}
