/**
 * Empties the broker groups that are leaving, and retires each when nothing is left in it. Runs in the catalogue's leader.
 *
 * Invariant: a group gets its successor only after two checks in a row have found nothing, each begun with every group's
 * copy of the catalogue up to date. The second check sees what was under way during the first.
 */

import { worded } from '../../../../protocol/failures/reasons.ts';
import type { Move, Wait } from '../../../../protocol/requests/moves.ts';
import { brokerGroups } from '../../../../store/state/features/placement/broker-groups.ts';
import { placements } from '../../../../store/state/features/placement/placements.ts';
import {
  plannedMoveOf,
  retirements,
} from '../../../../store/state/features/placement/planned-moves.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { isReservedKind } from '../../../common/names.ts';
import { requireCaller } from '../../../common/slices.ts';
import type { GroupContext } from '../../core/context.ts';
import { inheritAccount } from '../../messaging/account/inherited.ts';
import { leftoversIn, minutesText, word } from './holdings-text.ts';
import { MOVES } from './limits.ts';
import { MoveLog } from './move-log.ts';
import type { Mover } from './mover.ts';
import { obstacleOf, planMove, plannedOf } from './plan-move.ts';
import { conversionWarnings, importWarnings, namelessWarning, remedyFor } from './plan-warnings.ts';
import { Rounds } from './rounds.ts';
import {
  askEach,
  askMembers,
  factsOf,
  fitGroups,
  membersOf,
  orderHomeOf,
  pagesOf,
  stayingOf,
  type TopicFacts,
} from './survey.ts';

export interface Look {
  /** `moves` has at most `movesMax` items, and `waits` at most `waitsMax`. */
  readonly moves: readonly Move[];
  /** Topics whose moves are not in `moves`. */
  readonly unlistedCount: number;
  readonly waits: readonly Wait[];
  /** The waits for topics that cannot move. They never end by themselves. */
  readonly obstacles: readonly Wait[];
  readonly warnings?: readonly string[];
  readonly importWarnings?: readonly string[];
}

const CLEAR: Look = { moves: [], unlistedCount: 0, waits: [], obstacles: [] };

export function cannotRetire(brokerGroup: string, obstacles: readonly Wait[]): BrokerError {
  const lines = obstacles.map(({ what, remedy }) => `${what} To go on, ${remedy}.`);
  return new BrokerError(
    'forbidden',
    `Broker group ${brokerGroup} cannot retire. ${lines.join(' ')}`,
  );
}

type OnMoves = (facts: TopicFacts, moves: readonly Move[]) => Promise<void>;

/** The moves of a page begin together. One by one, each would cost a round with every broker group. */
interface Starter {
  readonly page: <T>(act: () => Promise<T>) => Promise<T>;
  /** Must be called within `page`. */
  readonly begin: OnMoves;
}

interface LookOptions {
  readonly allowsDuplicates: boolean;
  readonly starter?: Starter;
  readonly signal?: AbortSignal;
}

export class Retirer {
  readonly rounds: Rounds;
  /**
   * Invalidates a check during which a retirement was cancelled: the group may have taken a queue before it began to
   * leave again.
   */
  cancelCount = 0;
  readonly #context: GroupContext;
  readonly #mover: Mover;
  /** What each broker group waits for, as of the last round. */
  #waits = new Map<string, readonly Wait[]>();
  #begunCount = 0;

  constructor(context: GroupContext, mover: Mover) {
    this.#context = context;
    this.#mover = mover;
    this.rounds = new Rounds(context.clock, () => this.#round());
  }

  waitsOf(brokerGroup: string): readonly Wait[] {
    return this.#waits.get(brokerGroup) ?? [];
  }

  /** Finds what has to move, and what is left after that. Writes only through `starter`; without one, it only plans. */
  async look(leaving: string, { allowsDuplicates, starter, signal }: LookOptions): Promise<Look> {
    const context = this.#context;
    const { brokerGroups: groups, catalogue } = context;
    const copies = await askEach(membersOf(context), (group) => catalogue.reached(group));
    if (copies.silences.length > 0) return { ...CLEAR, waits: copies.silences };
    const inUse = await askEach([leaving], (group) =>
      groups().ask(group, { kind: 'topicsInUse' }, MOVES.scanMs),
    );
    const [moves, waits, obstacles]: [Move[], Wait[], Wait[]] = [[], [...inUse.silences], []];
    const rotation = { count: 0 };
    const [warnings, ofImports]: [string[], string[]] = [[], []];
    const { topics = [], orderedCount = 0 } = inUse.heard.get(leaving) ?? {};
    // A plan has to find every obstacle, and only an ordered topic can be one.
    const seenCount =
      starter === undefined ? Math.max(orderedCount, MOVES.movesMax) : topics.length;
    let unlistedCount = topics.length;
    for (const page of pagesOf(topics.slice(0, seenCount))) {
      requireCaller(signal);
      const all = await factsOf(context, page, true);
      const silences = all[0]?.survey.silences ?? [];
      if (silences.length > 0) return { moves, unlistedCount, waits: silences, obstacles };
      const lookAt = async (facts: TopicFacts) => {
        return { facts, found: await this.#lookAt(facts, leaving, rotation, starter?.begin) };
      };
      const lookAtAll = () => Promise.all(all.map(lookAt));
      for (const { facts, found } of await (starter?.page(lookAtAll) ?? lookAtAll())) {
        if (moves.length < MOVES.movesMax) unlistedCount--;
        moves.push(...found.moves.slice(0, MOVES.movesMax - moves.length));
        waits.push(...found.waits.slice(0, Math.max(0, MOVES.waitsMax - waits.length)));
        if (obstacles.length < MOVES.waitsMax) obstacles.push(...found.obstacles);
        if (warnings.length < MOVES.waitsMax)
          warnings.push(...conversionWarnings(facts, found.moves));
        if (ofImports.length < MOVES.waitsMax)
          ofImports.push(...importWarnings(facts, found.moves));
      }
    }
    const mayBecomeHome = moves.some(({ becomesFixed }) => becomesFixed);
    const last = await this.#groupWaits(leaving, allowsDuplicates, mayBecomeHome);
    warnings.push(...last.warnings);
    const all = [...obstacles, ...waits, ...last.waits];
    return {
      moves,
      unlistedCount,
      waits: all,
      obstacles,
      ...(ofImports.length > 0 && { importWarnings: ofImports }),
      ...(warnings.length > 0 && { warnings }),
    };
  }

  async #lookAt(
    facts: TopicFacts,
    leaving: string,
    rotation: { count: number },
    onMoves?: OnMoves,
  ): Promise<Look> {
    const { topic } = facts;
    const leftovers = leftoversIn(facts, leaving);
    if (isReservedKind(topic) || !facts.held.has(leaving)) return { ...CLEAR, waits: leftovers };
    if (plannedMoveOf(this.#context.state.tables, topic) !== null) {
      const waits = this.#mover.waitsOf(topic);
      return {
        ...CLEAR,
        waits: waits.length > 0 ? waits : [{ what: `the move of ${topic}`, remedy: '' }],
      };
    }
    try {
      const moves = this.#movesOf(facts, leaving, rotation);
      if (moves.length > 0) await onMoves?.(facts, moves);
      const { topicId, isClosed } = facts.held.get(leaving) ?? {};
      const isFixed = facts.placement.fixedCount > 0;
      const follows = isFixed ? topicId === facts.placement.topicId : isClosed && topicId === '';
      if (moves.length > 0 || follows) return { ...CLEAR, moves, waits: leftovers };
      const what = `${topic}, which differs in ${leaving} from the catalogue`;
      return { ...CLEAR, waits: [{ what, remedy: 'mq-raft catalogue show' }] };
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      if (
        facts.placement.fixedCount === 0 &&
        error.code === 'forbidden' &&
        obstacleOf(facts) !== null
      ) {
        const remedy = `let its consumers finish, run \`mq-raft topic delete ${word(topic)}\`, and create it again once the retirement has begun`;
        return { ...CLEAR, obstacles: [{ what: error.message, remedy }] };
      }
      return { ...CLEAR, waits: [{ what: `${topic} (${error.message})`, remedy: '' }] };
    }
  }

  #movesOf(facts: TopicFacts, leaving: string, rotation: { count: number }): readonly Move[] {
    const isFixed = facts.placement.fixedCount > 0;
    const orderHome = orderHomeOf(facts);
    if (!isFixed && !facts.open.includes(leaving) && orderHome !== leaving) return [];
    const fit = fitGroups(this.#context, facts.survey).filter((group) => group !== leaving);
    const next = (): string => {
      const group = fit[rotation.count++ % fit.length];
      if (group === undefined) throw new BrokerError('busy', 'No broker group can take it now.');
      return group;
    };
    const staying = stayingOf(this.#context);
    const rest = facts.open.filter((group) => group !== leaving && staying.includes(group));
    const to = isFixed || rest.length > 0 ? rest : [next()];
    if (
      !isFixed &&
      orderHome !== undefined &&
      staying.includes(orderHome) &&
      orderHome !== leaving
    ) {
      // The topic's ordered messages stay where they are.
      const openIn = [...new Set([...rest, orderHome])].sort();
      return [
        { topic: facts.topic, from: facts.open, to: openIn, queueIds: [], becomesFixed: false },
      ];
    }
    let sole: string | undefined;
    const targetOf = (_: number, owner: string) => {
      if (owner !== leaving) return undefined;
      if (facts.onceMs) sole ??= next();
      return sole ?? next();
    };
    return planMove(facts, { to, targetOf, fixing: facts.isListed ? 'ifNeeded' : 'ifOrdered' });
  }

  async #groupWaits(leaving: string, allowsDuplicates: boolean, mayBecomeHome: boolean) {
    const isHome = [...this.#context.state.rows(placements).rows()].some(
      ({ home }) => home === leaving,
    );
    const request = { kind: 'topicHoldings', topics: [], withBacklog: false } as const;
    const asked = { ...request, ...((isHome || mayBecomeHome) && { withNamelessPullers: true }) };
    const { heard, silences } = await askMembers(this.#context, asked);
    const waits = [...silences];
    const { knownNamelessPullers = [], namelessPullers = [] } = heard.get(leaving) ?? {};
    const warnings = knownNamelessPullers.map((group) => namelessWarning(group, leaving));
    // A home's name passes to its successor, which could not tell these consumers' offsets from those of its own queues.
    for (const group of new Set(isHome ? [...namelessPullers, ...knownNamelessPullers] : [])) {
      waits.push({
        what: `the consumers of ${group}, whose client does not send the broker name, to stop pulling from ${leaving}`,
        remedy: knownNamelessPullers.includes(group)
          ? remedyFor(group)
          : 'stop them until the broker group has retired, or upgrade their client',
      });
    }
    for (const [group, { owedTo }] of heard) {
      if (group === leaving ? owedTo.length === 0 : !owedTo.includes(leaving)) continue;
      waits.push({ what: `broker group ${group} to pass on messages that fell due`, remedy: '' });
    }
    if (heard.get(leaving)?.awaitsArchive)
      waits.push({
        what: `the archive to have the whole log of ${leaving}`,
        remedy: 'mq-raft check',
      });
    if (heard.get(leaving)?.awaitsReconcile)
      waits.push({
        what: `the messages that a site failover of ${leaving} has lost`,
        remedy: `mq-raft site reconcile DIRECTORY... --resend, or abandon them: mq-raft cluster retire ${leaving} --without-reconcile`,
      });
    if (heard.get(leaving)?.awaitsConsumers)
      waits.push({
        what: `the pull consumers from before the restore of ${leaving}`,
        remedy: 'once all of them have run again: mq-raft resume --consumers-back',
      });
    const windowLeftMs = heard.get(leaving)?.windowLeftMs ?? 0;
    if (windowLeftMs === 0 || allowsDuplicates) return { waits, warnings };
    const what = `the de-duplication window of ${leaving}, ${minutesText(windowLeftMs)} more`;
    const remedy = `wait, or let late retries be stored twice: mq-raft cluster retire ${leaving} --allow-duplicates`;
    return { waits: [...waits, { what, remedy }], warnings };
  }

  async #round(): Promise<number> {
    const { awaitsRejoin, catalogue, clock, state } = this.#context;
    const leaving = [...state.rows(brokerGroups).rows()].filter(
      (row) => row.isLeaving && row.heir === '',
    );
    if (!catalogue.isHere || awaitsRejoin() || leaving.length === 0) return MOVES.sweepPeriodMs;
    const log = new MoveLog(this.#context);
    const [startMs, begunCount] = [clock.monotonicMs(), this.#begunCount];
    const waits = new Map<string, readonly Wait[]>();
    for (const { brokerGroup } of leaving)
      waits.set(brokerGroup, await this.#advance(log, brokerGroup));
    this.#waits = waits;
    if (this.#begunCount > begunCount) return MOVES.retirePauseMs;
    const spentMs = clock.monotonicMs() - startMs;
    return Math.max(MOVES.retirePauseMs, spentMs / MOVES.busyShareMax - spentMs);
  }

  /** @returns what the retirement waits for; null once the counts and losses are safe */
  async #takeAccount(brokerGroup: string): Promise<Wait | null> {
    try {
      await inheritAccount(this.#context, brokerGroup, MOVES.scanMs);
      return null;
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      return { what: `the account of ${brokerGroup} (${error.message})`, remedy: '' };
    }
  }

  async #advance(log: MoveLog, brokerGroup: string): Promise<readonly Wait[]> {
    const { groupId: heir, state } = this.#context;
    const rowOf = () => state.rows(brokerGroups).get({ brokerGroup });
    const { allowsDuplicates = false, actor = '' } =
      state.rows(retirements).get({ brokerGroup }) ?? {};
    const starter: Starter = {
      page: async (act) => {
        const begunCount = this.#begunCount;
        const result = await log.exclusively(act);
        if (this.#begunCount > begunCount) this.#mover.rounds.wake();
        return result;
      },
      begin: async (facts, moves) => {
        if (!rowOf()?.isLeaving) return;
        await log.begin(facts, plannedOf(facts, moves, ''), []);
        this.#begunCount++;
      },
    };
    const cancelCount = this.cancelCount;
    for (const _ of ['first', 'second']) {
      const { moves, waits } = await this.look(brokerGroup, { allowsDuplicates, starter });
      if (moves.length > 0 || waits.length > 0) return waits;
    }
    const unread = await this.#takeAccount(brokerGroup);
    if (unread !== null) return [unread];
    await log.exclusively(async () => {
      const row = rowOf();
      if (!row?.isLeaving || cancelCount !== this.cancelCount) return;
      const note = {
        actor,
        action: `retire ${brokerGroup}`,
        phase: 'done',
        details: worded('heir', { heir }),
      };
      // The catalogue's group cannot retire, so a successor never needs one itself.
      await log.write([{ kind: 'brokerGroupPut', brokerGroup, ...row, heir }, log.note(note)]);
    });
    return [];
  }
}
