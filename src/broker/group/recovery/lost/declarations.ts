/**
 * The operator's requests to declare broker groups lost. They check, choose the heir and record the loss there;
 * loss-settler.ts does the rest.
 *
 * The heir is the catalogue's group. If that is lost, all others are fenced first, so that their copies stop changing. The
 * one with the newest copy then takes the catalogue over, and every broker group makes the same choice.
 */

import type {
  LossDeclareRequest,
  LossPlan,
  LostGroupKind,
  LostTopic,
} from '../../../../protocol/requests/lost-groups.ts';
import {
  isLost,
  lostGroups,
  readingOf,
} from '../../../../store/state/features/placement/lost-groups.ts';
import { type AnswerTo, BrokerError, type BrokerRequest } from '../../../common/broker-api.ts';
import { isReservedKind } from '../../../common/names.ts';
import { requireCaller } from '../../../common/slices.ts';
import type { GroupContext, LeaderTask } from '../../core/context.ts';
import { type Handlers, read, type ServeContext } from '../../core/leader/handlers.ts';
import { differencesIn } from '../../topology/catalogue/differences.ts';
import { hasJoined } from '../../topology/catalogue/forming.ts';
import type { Standings } from '../../topology/catalogue/recovery.ts';
import { MOVES } from '../../topology/moves/limits.ts';
import { askEach } from '../../topology/moves/survey.ts';
import { askOther, standingsOfOthers } from '../rejoin/required-groups.ts';
import { checkLost, fence } from './fence.ts';
import { CountsKeeper, knownTopicsOf, readCounts } from './known-counts.ts';
import { LOST_GROUPS } from './limits.ts';
import { LossSettler } from './loss-settler.ts';
import { unconsumedOf } from './lost-account.ts';

const STANDING = { kind: 'catalogueStanding', withDifferences: false } as const;
const NEEDED = 'Every remaining broker group must answer';

/**
 * Invariant: a loss is recorded in the log before it is settled. `#silentAtMs` only spares a repeated request the wait.
 */
export class Declarations {
  readonly tasks: readonly LeaderTask[];
  readonly #context: GroupContext;
  readonly #settler: LossSettler;
  /** When a broker group was last found silent. The wait for that can outlast the caller's attempt. */
  readonly #silentAtMs = new Map<string, number>();

  /** @param wakeMoves runs when a loss is settled */
  constructor(context: GroupContext, wakeMoves: () => void) {
    this.#context = context;
    this.#settler = new LossSettler(context, wakeMoves);
    this.tasks = [this.#settler.rounds, new CountsKeeper(context).rounds];
  }

  handlers(): Handlers<LostGroupKind> {
    const context = this.#context;
    return {
      lossPlan: read(async (request, call) => {
        checkLost(context, request.brokerGroups);
        const heir = heirAmong(await this.#survey(request.brokerGroups));
        if (heir !== context.groupId) return this.#pass(heir, request, call);
        await this.#requireSilent(request.brokerGroups);
        return { kind: 'lossPlanned', ...planOf(context, request.brokerGroups) };
      }),
      lossDeclare: read((request, call) => this.#declare(request, call)),
      lossFence: read((request) => fence(context, request)),
      countsRead: read((request, { signal }) => readCounts(context, request, signal)),
    };
  }

  async #declare(request: LossDeclareRequest, call: ServeContext) {
    const context = this.#context;
    const { catalogue, groupId, state, time } = context;
    const { actor, brokerGroups: names } = request;
    checkLost(context, names, actor);
    if (!catalogue.isHere || !names.every((name) => isLost(state.tables, name))) {
      const standings = await this.#survey(names);
      const home = [...standings].find(([, { phase }]) => phase === 'home')?.[0];

      if (home !== undefined && home !== groupId) return this.#pass(home, request, call);
      await this.#requireSilent(names);
      requireCaller(call.signal);
      const loss = { atMs: time.nowMs(), actor, incarnationMax: 0 };
      const losses = names.map((brokerGroup) => ({ brokerGroup, ...loss }));
      const fencing = { kind: 'lossFence', losses, home: '' } as const;
      for (const each of catalogue.isHere ? [groupId] : standings.keys())
        await askOther(context, each, fencing, NEEDED);
      const heir = catalogue.isHere ? groupId : heirAmong(await this.#survey(names));
      if (heir !== groupId) return this.#pass(heir, request, call);
      await catalogue.takeOver();
      this.#settler.rounds.wake();
    }
    const isSettled = (brokerGroup: string) =>
      state.rows(lostGroups).get({ brokerGroup })?.isSettled;
    const isDone = names.every(isSettled);
    const waits = isDone ? [] : this.#settler.waits;
    return { kind: 'lossDeclared', heir: groupId, isDone, waits } as const;
  }

  /** The catalogue standings of all surviving broker groups, including this one. @throws BrokerError */
  async #survey(names: readonly string[]): Promise<Standings> {
    const context = this.#context;
    const { brokerGroups, groupId, state } = context;
    const own = await askOther(context, groupId, STANDING, NEEDED);
    const standings = new Map([
      ...(await standingsOfOthers(context, names, NEEDED)),
      [groupId, own],
    ]);
    const rows = [...standings.values()].flatMap((each) => each.brokerGroups);
    for (const name of names.filter((each) => !isLost(state.tables, each))) {
      const listed = rows.filter(({ brokerGroup }) => brokerGroup === name);
      if (listed.length === 0 && !brokerGroups().groups.includes(name))
        throw new BrokerError('groupNotFound', `There is no broker group "${name}".`);
      if (state.listedGroup(name)?.heir)
        throw new BrokerError(
          'forbidden',
          `Broker group ${name} has retired, and had nothing left to lose.`,
        );
    }
    return standings;
  }

  /** A broker group that is fenced already may still answer, until its nodes learn of the fence. */
  async #requireSilent(names: readonly string[]): Promise<void> {
    const { brokerGroups, clock, state } = this.#context;
    const sinceMs = clock.monotonicMs() - LOST_GROUPS.silenceValidMs;
    const asked = names.filter(
      (name) => !isLost(state.tables, name) && (this.#silentAtMs.get(name) ?? sinceMs) <= sinceMs,
    );
    const { heard } = await askEach(asked, (name) =>
      brokerGroups().ask(name, STANDING, LOST_GROUPS.silenceMs),
    );
    for (const name of asked) if (!heard.has(name)) this.#silentAtMs.set(name, clock.monotonicMs());
    for (const name of heard.keys()) {
      const message = `Broker group ${name} has a leader, so it is not lost. To remove it without a loss, run: mq-raft cluster retire ${name}`;
      throw new BrokerError('forbidden', message);
    }
  }

  #pass<R extends BrokerRequest>(
    heir: string,
    request: R,
    call: ServeContext,
  ): Promise<AnswerTo<R>> {
    const timeoutMs = Math.max(MOVES.callMs, call.remainingMs);
    return this.#context.brokerGroups().ask(heir, request, timeoutMs, call.signal);
  }
}

/** @throws BrokerError if no surviving broker group has a catalogue or a copy of it */
function heirAmong(standings: Standings): string {
  const all = [...standings]
    .map(([name, standing]) => ({ name, ...standing }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const home = all.find(({ phase }) => phase === 'home');
  if (home !== undefined) return home.name;
  const copies = all.filter(
    ({ brokerGroups, name, phase }) =>
      hasJoined(phase) && brokerGroups.some((row) => row.brokerGroup === name),
  );
  // A failover may have undone this group's takeover of the catalogue.
  const followed = copies.find(({ name }) => copies.some((each) => each.home === name));
  const isLeaving = ({ brokerGroups, name }: (typeof all)[number]) =>
    brokerGroups.some((row) => row.brokerGroup === name && row.isLeaving);
  const [newest] = copies.sort(
    (a, b) =>
      Number(b.phase === 'following') - Number(a.phase === 'following') ||
      b.position.version - a.position.version ||
      Number(isLeaving(a)) - Number(isLeaving(b)),
  );
  const heir = followed ?? newest;
  if (heir !== undefined) return heir.name;
  throw new BrokerError(
    'forbidden',
    'No remaining broker group has ever copied a catalogue, so none depends on the lost one. Restart their nodes to make them forget it.',
  );
}

function planOf(context: GroupContext, names: readonly string[]): LossPlan {
  const { catalogue, groupId, state } = context;
  const topics = names
    .flatMap((brokerGroup) => topicsIn(context, brokerGroup))
    .sort((a, b) => b.unconsumedCount + b.heldCount - (a.unconsumedCount + a.heldCount));
  return {
    heir: groupId,
    movesCatalogue: !catalogue.isHere,
    differenceCount: catalogue.isHere ? 0 : differencesIn(state).length,
    groups: names.map((brokerGroup) => ({
      brokerGroup,
      countedAtMs: readingOf(state.tables, brokerGroup)?.atMs ?? null,
    })),
    topics: topics.slice(0, LOST_GROUPS.listedTopicsMax),
    unlistedCount: Math.max(0, topics.length - LOST_GROUPS.listedTopicsMax),
    isDeclared: catalogue.isHere && names.every((name) => isLost(state.tables, name)),
  };
}

/** The topics that the broker group is known to have stored, or that are placed there. */
function topicsIn({ state }: GroupContext, brokerGroup: string): readonly LostTopic[] {
  const known = knownTopicsOf(state, brokerGroup);
  const names = new Set([...known.keys(), ...state.topics().map(({ topic }) => topic)]);
  return [...names].sort().flatMap((topic) => {
    const { placement, queues = [] } = state.layout(topic) ?? {};
    const queueIds = queues.flatMap(({ open, owner }, id) =>
      open === null && owner === brokerGroup ? id : [],
    );
    const isSpreadThere =
      queues.length === 0 &&
      !isReservedKind(topic) &&
      placement?.closed.includes(brokerGroup) !== true;
    const last = known.get(topic);
    if (last === undefined && queueIds.length === 0 && !isSpreadThere) return [];
    const { retained = 0, delayed = 0, undecided = 0 } = last?.counts ?? {};
    return {
      brokerGroup,
      topic,
      queueIds,
      retainedCount: retained,
      unconsumedCount: last === undefined ? 0 : Math.max(...unconsumedOf(last).values()),
      heldCount: delayed + undecided,
    };
  });
}
