/**
 * The operator's requests to move, rebalance and retire. They check and record a plan; mover.ts and retirer.ts carry it
 * out, so it outlives the command and any leader.
 */
import { joined, verbatim, worded } from '../../../protocol/failures/reasons.ts';
import type {
  Move,
  MoveBeginRequest,
  MoveCancelRequest,
  MovePlan,
  MoveProgress,
  Wait,
  Wish,
} from '../../../protocol/requests/moves.ts';
import { brokerGroups } from '../../../store/state/features/placement/broker-groups.ts';
import {
  movingTopics,
  plannedMoveOf,
  retirements,
} from '../../../store/state/features/placement/planned-moves.ts';
import { BrokerError } from '../../common/broker-api.ts';
import { METADATA_LIMITS } from '../../common/limits/metadata.ts';
import { checkTopicName, isReservedKind, quoted } from '../../common/names.ts';
import type { GroupContext, LeaderTask } from '../context.ts';
import { type Handlers, read } from '../leader/handlers.ts';
import { topicNotFound } from '../metadata/metadata.ts';
import { handOverHandlers } from '../placement/hand-over.ts';
import { recordAcceptance, tellAcceptance } from './accepted-skips.ts';
import { cancelMoves, topicsOf } from './cancel.ts';
import { checkPage, holdingHandlers } from './holdings.ts';
import { MOVES } from './limits.ts';
import { MoveLog, otherMove } from './move-log.ts';
import { Mover } from './mover.ts';
import { type Aim, covers, planMove, plannedOf, queueCountOf, refusal } from './plan-move.ts';
import { planRebalance, requireAll } from './plan-rebalance.ts';
import { conversionWarnings, importWarnings, periodWarnings, refuseHarm } from './plan-warnings.ts';
import { cannotRetire, Retirer } from './retirer.ts';
import { SealReporter } from './seal-reporter.ts';
import { factsOf, pagesOf, type TopicFacts } from './survey.ts';

type Kind = 'movePlan' | 'moveBegin' | 'moveProgress' | 'moveCancel' | 'moveFinish' | 'skipsAccept';
const NOTHING = { moves: [], unlistedCount: 0, waits: [], loads: [] } as const;

export class Moves {
  readonly tasks: readonly LeaderTask[];
  readonly #context: GroupContext;
  readonly #mover: Mover;
  readonly #retirer: Retirer;
  readonly #seals: SealReporter;

  constructor(context: GroupContext) {
    this.#context = context;
    this.#mover = new Mover(context);
    this.#retirer = new Retirer(context, this.#mover);
    this.#seals = new SealReporter(context);
    this.tasks = [this.#mover.rounds, this.#retirer.rounds, this.#seals];
  }

  handlers(): Handlers<Kind | 'queueSeal' | 'queueAdopt'> & ReturnType<typeof holdingHandlers> {
    const atHome = <R, A>(act: (request: R, signal: AbortSignal) => Promise<A> | A) =>
      read(async (request: R, { signal }) => {
        await this.#context.catalogue.requireHere();
        return act(request, signal);
      });
    return {
      ...holdingHandlers(this.#context),
      ...handOverHandlers(this.#context, (topic) => this.#seals.watch(topic)),
      movePlan: atHome(async (wish, signal) => ({
        kind: 'movePlanned',
        ...(await this.#plan(wish, signal)),
      })),
      moveBegin: atHome(async (request, signal) => {
        await this.#context.catalogue.requireSole();
        await this.#accept(request, signal);
        await this.#begin(request, signal).finally(() => this.wake());
        return { kind: 'moveBegun' };
      }),
      skipsAccept: read(async (request) => {
        await recordAcceptance(this.#context, request);
        return { kind: 'skipsAccepted' };
      }),
      moveProgress: atHome((wish) => ({ kind: 'moveProgress', ...this.#progress(wish) })),
      moveCancel: atHome(async (request) => ({
        kind: 'moveCancelled',
        wasUnderWay: await this.#cancel(request).finally(() => this.wake()),
      })),
      moveFinish: atHome(async ({ topics }) => {
        checkPage(topics);
        for (const { topic } of topics) checkTopicName(topic);
        await this.#mover.finish(topics);
        return { kind: 'moveFinishing' };
      }),
    };
  }

  wake(): void {
    this.#mover.rounds.wake();
    this.#retirer.rounds.wake();
  }

  /** @param isShown false: a retirement has only the warnings that need a confirmation */
  async #plan(wish: Wish, signal: AbortSignal, isShown = true): Promise<MovePlan> {
    const { tables } = this.#context.state;
    if (wish.action === 'retire') {
      const { isLeaving, heir } = this.#retiring(wish.brokerGroup);
      if (heir !== '') return { ...NOTHING, state: 'alreadySo' };
      const { obstacles, ...look } = await this.#retirer.look(wish.brokerGroup, {
        allowsDuplicates: wish.allowsDuplicates,
        signal,
      });
      if (!isLeaving && obstacles.length > 0) throw cannotRetire(wish.brokerGroup, obstacles);
      const warnings = [...(look.warnings ?? []), ...(isShown ? (look.importWarnings ?? []) : [])];
      return {
        ...NOTHING,
        ...look,
        ...(warnings.length > 0 && { warnings }),
        state: isLeaving ? 'underWay' : 'new',
      };
    }
    if (wish.action === 'rebalance' && movingTopics(tables).length > 0) {
      return { ...NOTHING, waits: this.#progress(wish).waits, state: 'underWay' };
    }
    const plan =
      wish.action === 'move' ? await this.#planMove(wish) : await planRebalance(this.#context);
    const isUnderWay = wish.action === 'move' && plannedMoveOf(tables, wish.topic) !== null;
    const state = isUnderWay ? 'underWay' : plan.moves.length > 0 ? 'new' : 'alreadySo';
    const warnings = await this.#warningsOf(plan, (facts, moves) => [
      ...conversionWarnings(facts, moves),
      ...importWarnings(facts, moves),
      ...periodWarnings(facts, moves),
    ]);
    const loads = 'loads' in plan ? plan.loads : [];
    return {
      ...NOTHING,
      moves: plan.moves,
      loads,
      state,
      ...(warnings.length > 0 && { warnings }),
    };
  }

  /** @param plan has no `facts` if it is a rebalance */
  async #warningsOf(
    { facts: known, moves }: { readonly moves: readonly Move[]; readonly facts?: TopicFacts },
    warningsOf = conversionWarnings,
  ) {
    if (known !== undefined) return warningsOf(known, moves);
    const warnings: string[] = [];
    for (const page of pagesOf([...new Set(moves.map(({ topic }) => topic))])) {
      for (const facts of await factsOf(this.#context, page, false)) {
        requireAll(facts.survey);
        warnings.push(
          ...warningsOf(
            facts,
            moves.filter(({ topic }) => topic === facts.topic),
          ),
        );
      }
    }
    return warnings.slice(0, MOVES.waitsMax);
  }

  async #planMove({ topic, to, queueIds, makesFixed }: Wish) {
    checkTopicName(topic);
    if (to.length === 0 || to.length > MOVES.movesMax || new Set(to).size < to.length) {
      throw new BrokerError('badRequest', 'A move must not name a broker group twice.');
    }
    for (const group of to) this.#member(group);
    const [facts] = await factsOf(this.#context, [topic], false);
    if (facts === undefined) throw topicNotFound(topic);
    const places = new Map(queueIds.map((queueId, at) => [queueId, at]));
    const targetOf = (queueId: number): string | undefined => {
      const at = queueIds.length === 0 ? queueId : places.get(queueId);
      return at === undefined ? undefined : to[at % to.length];
    };
    const moves = this.#checked(facts, queueIds, {
      to,
      targetOf,
      fixing: makesFixed ? 'always' : 'ifNeeded',
    });
    const staysSpread =
      facts.placement.fixedCount === 0 && !moves.some((move) => move.becomesFixed);
    if (queueIds.length > 0 && staysSpread) {
      throw refusal(
        topic,
        'it is spread, so each broker group has all its queues. Leave out --queues, or add --fixed',
      );
    }
    return { facts, moves };
  }

  /** @throws BrokerError unless the topic can move there now */
  #checked(facts: TopicFacts, queueIds: readonly number[], aim: Aim): readonly Move[] {
    const { topic, placement, held, survey } = facts;
    const recorded = plannedMoveOf(this.#context.state.tables, topic);
    if (isReservedKind(topic)) throw refusal(topic, 'each broker group keeps its own');
    if (placement.fixedCount === 0) requireAll(survey);
    if (held.size === 0 && !facts.isListed) throw topicNotFound(topic);
    const queueCount = queueCountOf(facts);
    const odd = queueIds.find((queueId) => queueId >= queueCount);
    if (odd !== undefined) {
      throw new BrokerError(
        'badRequest',
        `Topic "${topic}" has no queue ${odd}: valid ids are 0 to ${queueCount - 1}.`,
      );
    }
    const moves = planMove(facts, aim);
    if (recorded !== null) {
      // A spread topic has its new placement before every group knows it.
      if (moves.length === 0 && recorded.openIn.join() === aim.to.toSorted().join()) return moves;
      const isElsewhere = recorded.queues.some(
        ({ queueId, to }) => (aim.targetOf(queueId, to) ?? to) !== to,
      );
      if (isElsewhere || !covers(recorded, plannedOf(facts, moves, ''))) throw otherMove(topic);
      return moves;
    }
    for (const group of new Set(moves.flatMap(({ to }) => to))) {
      if (!survey.heard.has(group)) requireAll(survey);
      const error = this.#member(group).isLeaving ? 'is leaving' : survey.heard.get(group)?.trouble;
      if (error !== '') throw refusal(topic, `broker group ${group} ${error}`);
    }
    return moves;
  }

  /** Also applies to a move under way, which may be waiting for a consumer group that has begun to pull meanwhile. */
  async #accept(request: MoveBeginRequest, signal: AbortSignal): Promise<void> {
    const { acceptsSkips: groups, action, brokerGroup: retiring, topic } = request;
    if (groups === undefined) return;
    const { moves } = action === 'retire' ? await this.#plan(request, signal) : request;
    const converted = moves.flatMap((move) => (move.becomesFixed ? move.topic : []));
    const topics =
      action === 'move' ? [topic] : [...converted, ...movingTopics(this.#context.state.tables)];
    await tellAcceptance(this.#context, { groups, retiring, topics: [...new Set(topics)] });
  }

  async #begin(request: MoveBeginRequest, signal: AbortSignal): Promise<void> {
    const log = new MoveLog(this.#context);
    const actor = shortened(request.actor) || 'unknown';
    const note = (action: string, moves: readonly Move[]) => {
      const whole = joined(
        'clauses',
        moves.map((move) => {
          const [from, to, count] = [move.from.join(), move.to.join(), move.queueIds.length];
          return count === 0
            ? worded('allQueuesMove', { from, to })
            : worded('queuesMove', { count, from, to });
        }),
      );
      const text = shortened(whole.message);
      const details = text === whole.message ? whole : verbatim(text);
      return log.note({
        actor,
        action,
        phase: 'begin',
        planHash: shortened(request.planHash),
        details,
      });
    };
    const record = async (facts: TopicFacts, moves: readonly Move[]): Promise<void> => {
      if (moves.length === 0) return;
      const action = `${request.action === 'move' ? 'topic move' : 'rebalance'} ${facts.topic}`;
      await log.exclusively(() =>
        log.begin(facts, plannedOf(facts, moves, actor), [note(action, moves)]),
      );
    };
    if (request.action === 'retire') {
      const { state, warnings = [] } = await this.#plan(request, signal, false);
      if (state === 'new') refuseHarm(warnings);
      return log.exclusively(() => this.#beginRetire(log, request, actor));
    }
    if (request.action === 'move') {
      const { facts, moves } = await this.#planMove(request);
      if (plannedMoveOf(this.#context.state.tables, facts.topic) === null)
        refuseHarm(conversionWarnings(facts, moves));
      return record(facts, moves);
    }
    const confirmed = await this.#confirmed(request.moves);
    refuseHarm(await this.#warningsOf({ moves: [...confirmed.values()].flat() }));
    for (const [facts, moves] of confirmed) await record(facts, moves);
  }

  /** Checks all moves of a rebalance before the first is recorded. */
  async #confirmed(asked: readonly Move[]): Promise<ReadonlyMap<TopicFacts, readonly Move[]>> {
    const isOdd = ({ to, queueIds }: Move) =>
      to.length !== 1 || queueIds.length > METADATA_LIMITS.queueCountMax;
    if (asked.length > MOVES.movesMax || asked.some(isOdd)) {
      throw new BrokerError('badRequest', 'These are not the moves of a rebalance.');
    }
    for (const { topic, to } of asked) {
      checkTopicName(topic);
      for (const group of to) this.#member(group);
    }
    const checked = new Map<TopicFacts, readonly Move[]>();
    for (const page of pagesOf([...new Set(asked.map(({ topic }) => topic))])) {
      for (const facts of await factsOf(this.#context, page, false)) {
        const own = asked.filter(({ topic }) => topic === facts.topic);
        const targets = new Map(
          own.flatMap(({ queueIds, to }) => queueIds.map((id) => [id, to[0]] as const)),
        );
        const aim = {
          to: [],
          targetOf: (id: number) => targets.get(id),
          fixing: 'always',
        } as const;
        // Only what later steps read is kept: the answers of all groups would add up.
        const kept = { ...facts, held: new Map(), survey: { heard: new Map(), silences: [] } };
        checked.set(kept, this.#checked(facts, [...targets.keys()], aim));
      }
    }
    return checked;
  }

  async #beginRetire(log: MoveLog, request: MoveBeginRequest, actor: string): Promise<void> {
    const { state } = this.#context;
    const { brokerGroup } = request;
    const row = this.#retiring(brokerGroup);
    const wasAllowed =
      row.isLeaving && state.rows(retirements).get({ brokerGroup })?.allowsDuplicates === true;
    const allowsDuplicates = request.allowsDuplicates || wasAllowed;
    if (row.heir !== '' || (row.isLeaving && allowsDuplicates === wasAllowed)) return;
    const details = allowsDuplicates ? worded('allowsDuplicates') : undefined;
    const planHash = shortened(request.planHash);
    await log.write([
      { kind: 'brokerGroupPut', brokerGroup, ...row, isLeaving: true },
      { kind: 'retirementPut', brokerGroup, allowsDuplicates, actor },
      log.note({ actor, action: `retire ${brokerGroup}`, phase: 'begin', planHash, details }),
    ]);
  }

  #retiring(brokerGroup: string) {
    const { groupId, state } = this.#context;
    const row = this.#member(brokerGroup);
    if (brokerGroup === groupId) {
      throw new BrokerError(
        'forbidden',
        `Broker group ${groupId} has the catalogue, and cannot retire.`,
      );
    }
    const arriving = row.isLeaving
      ? undefined
      : movingTopics(state.tables).find((topic) => {
          const { openIn = [], queues = [] } = plannedMoveOf(state.tables, topic) ?? {};
          return openIn.includes(brokerGroup) || queues.some(({ to }) => to === brokerGroup);
        });
    if (arriving === undefined) return row;
    const message = `Topic "${arriving}" is moving to ${brokerGroup}. Wait, or end that with: mq-raft topic move ${arriving} --cancel`;
    throw new BrokerError('forbidden', message);
  }

  #member(brokerGroup: string) {
    const rows = [...this.#context.state.rows(brokerGroups).rows()];
    const row = rows.find((each) => each.brokerGroup === brokerGroup);
    if (row !== undefined) return { number: row.number, isLeaving: row.isLeaving, heir: row.heir };
    const names = rows.flatMap((each) => (each.heir === '' ? [each.brokerGroup] : [])).join(', ');
    throw new BrokerError(
      'groupNotFound',
      `There is no broker group "${quoted(brokerGroup)}". The cluster has ${names}.`,
    );
  }

  #progress(wish: Wish): MoveProgress {
    const topics = topicsOf(this.#context, wish);
    const topicCount = topics.length;
    if (wish.action !== 'retire') {
      const waits = distinct(topics.flatMap((topic) => this.#mover.waitsOf(topic)));
      return { isDone: topicCount === 0, topicCount, waits, heir: '' };
    }
    const { isLeaving, heir } = this.#member(wish.brokerGroup);
    if (!isLeaving)
      throw new BrokerError('forbidden', `Broker group ${wish.brokerGroup} is not being retired.`);
    const waits = heir === '' ? this.#retirer.waitsOf(wish.brokerGroup) : [];
    return { isDone: heir !== '', topicCount, waits, heir };
  }

  #cancel(request: MoveCancelRequest): Promise<boolean> {
    const { action, brokerGroup, topic } = request;
    const log = new MoveLog(this.#context);
    const note = (subject: string) =>
      log.note({ actor: shortened(request.actor), action: subject, phase: 'cancelled' });
    return log.exclusively(async () => {
      if (action !== 'retire') {
        const wasUnderWay = await cancelMoves(this.#context, log, request);
        if (wasUnderWay)
          await log.write([note(action === 'move' ? `topic move ${topic}` : action)]);
        return wasUnderWay;
      }
      const row = this.#member(brokerGroup);
      if (row.heir !== '') {
        throw new BrokerError('forbidden', `Broker group ${brokerGroup} has retired already.`);
      }
      if (!row.isLeaving) return false;
      this.#retirer.cancelCount++;
      // The group's row comes last, so that an interrupted cancel can be repeated.
      await cancelMoves(this.#context, log, request);
      const stays = { kind: 'brokerGroupPut', brokerGroup, ...row, isLeaving: false } as const;
      await log.write([stays, note(`retire ${brokerGroup}`)]);
      return true;
    });
  }
}

function shortened(text: string): string {
  return text.slice(0, MOVES.textLengthMax).replace(/[\p{Cc}\p{Cs}]/gu, '?');
}

function distinct(waits: readonly Wait[]): readonly Wait[] {
  return [...new Map(waits.map((wait) => [wait.what, wait])).values()].slice(0, MOVES.waitsMax);
}
