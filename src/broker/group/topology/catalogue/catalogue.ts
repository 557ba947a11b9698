/** This broker group's part in the cluster's one catalogue (ADR-24): the group owns it, or its leader joins and copies it. */

import { sharedRuns } from '../../../../base/shared-runs.ts';
import { PeriodicTask } from '../../../../io/periodic-task.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import type {
  CatalogueKind,
  CatalogueReadRequest,
} from '../../../../protocol/requests/catalogue.ts';
import {
  catalogueItems,
  itemKey,
  STANDING,
  splitKey,
} from '../../../../store/state/features/catalogue/tables.ts';
import { brokerGroups } from '../../../../store/state/features/placement/broker-groups.ts';
import { historyOf } from '../../../../store/state/features/placement/histories.ts';
import { isLost } from '../../../../store/state/features/placement/lost-groups.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { isExpected } from '../../../common/leadership-lost.ts';
import { checkTopicName, quoted } from '../../../common/names.ts';
import { requireCaller } from '../../../common/slices.ts';
import type { CatalogueAccess, LeaderTask } from '../../core/context.ts';
import { decided, type Handlers, read, type ServeContext } from '../../core/leader/handlers.ts';
import { rejoinWaitOf } from '../../core/leader/rejoin-wait.ts';
import { Admissions } from './admissions.ts';
import { Copy, type CopyTools } from './copy.ts';
import { Deletions } from './deletions.ts';
import { differencesIn, messageAbout } from './differences.ts';
import { Forming, hasJoined, seniorityOf } from './forming.ts';
import { Head, positionOf, type Surroundings } from './head.ts';
import { exists, itemOf } from './items.ts';
import { CATALOGUE } from './limits.ts';
import { OverrideWriter } from './override-writer.ts';
import { hasBase, overridesOf } from './overrides.ts';
import { checkKeys, readCatalogue, readCopy } from './reads.ts';
import { Recovery, type Standings } from './recovery.ts';
import { Reservations } from './reservations.ts';
import { TopicShares } from './topic-shares.ts';

/**
 * Invariant: concurrent callers share the catch-up calls to a broker group. `#lastError` is cleared by the next
 * successful round.
 */
export class Catalogue implements CatalogueAccess, LeaderTask {
  readonly head: Head;
  readonly copy: Copy;
  readonly deletions: Deletions;
  readonly admissions: Admissions;
  readonly overrides: OverrideWriter;
  readonly #context: Surroundings;
  readonly #forming: Forming;
  readonly #tools: CopyTools;
  readonly #shares: TopicShares;
  readonly #reservations: Reservations;
  /** Catch-up calls by broker group. Topics that move together share these calls. */
  readonly #catchUps = new Map<string, () => Promise<unknown>>();
  readonly #rounds: PeriodicTask;
  /** Rounds since this node began to lead. */
  #roundCount = 0;
  #lastError: BrokerError | null = null;

  constructor(context: Surroundings, tools: CopyTools) {
    this.#context = context;
    this.#rounds = new PeriodicTask(context.clock, () => this.#round());
    this.head = new Head(context);
    this.copy = new Copy(context, this.head, tools);
    this.deletions = new Deletions(context, this.head);
    this.admissions = new Admissions(context, this.deletions);
    this.overrides = new OverrideWriter(context);
    this.#forming = new Forming(context, this.head);
    this.#tools = tools;
    this.#shares = new TopicShares(context);
    this.#reservations = new Reservations(context, this.head, this.copy);
    context.metadata.onReservedName((topic) => this.#reservations.end(topic));
    context.gate.alsoRequire(() => this.#requireCurrent());
    context.metadata.beforeFirstCreation(async () => {
      const { home } = this;
      await this.seekIfNew();
      if (this.head.row.joining === 'new' || this.home !== home) throw this.#incomplete();
    });
  }

  get home(): string | null {
    const { home, phase } = this.head.row;
    return phase === 'home' || hasJoined(phase) ? home : null;
  }

  get isHere(): boolean {
    return this.head.row.phase === 'home';
  }

  /** null: this group has the catalogue, or follows none. */
  get copiedAtMs(): number | null {
    return hasJoined(this.head.row.phase) ? this.copy.copiedAtMs : null;
  }

  async requireHere(): Promise<void> {
    const { awaitsRejoin, groupId } = this.#context;
    if (awaitsRejoin()) {
      const { cause, command } = rejoinWaitOf(this.#context.replica);
      throw brokerError('noCatalogueToServe', { brokerGroup: groupId, cause, command });
    }
    if (!this.isHere) await this.#forming.found();
  }

  async requireSole(): Promise<void> {
    const rival = await this.#forming.rival();
    if (rival === null) return;
    const [kept = '', other = ''] = [this.#context.groupId, rival].sort();
    throw brokerError('twoCatalogues', { kept, other });
  }

  async reached(brokerGroup: string): Promise<void> {
    if (brokerGroup === this.home) return;
    const ask = () =>
      this.#context
        .brokerGroups()
        .ask(brokerGroup, { kind: 'catalogueCatchUp' }, CATALOGUE.catchUpMs);
    const catchUp = this.#catchUps.get(brokerGroup) ?? sharedRuns(ask);
    this.#catchUps.set(brokerGroup, catchUp);
    await catchUp();
  }

  async enterTopic(topic: string): Promise<void> {
    await this.requireHere();
    await this.admissions.enterTopic(topic);
  }

  async learnTopic(topic: string): Promise<void> {
    const { brokerGroups, groupId: from } = this.#context;
    const { home } = this;
    if (home === null || brokerGroups().groups.length < 2) return;
    const take = {
      kind: 'catalogueTake',
      key: itemKey('topic', topic),
      from,
      mayReplace: false,
    } as const;
    try {
      if (this.isHere) return await this.enterTopic(topic);
      await brokerGroups().ask(home, take, CATALOGUE.catchUpMs);
      await this.copy.catchUp();
    } catch (error) {
      if (!(error instanceof BrokerError && error.code === 'topicNotFound')) throw error;
    }
  }

  /** Makes this broker group keep its own version of the item when the catalogue next changes it. */
  async detach(key: string): Promise<void> {
    const { metadata, proposer, state } = this.#context;
    const { kind, name } = splitKey(key);
    const group = kind === 'group' ? state.group(name) : null;
    // An automatic consumer group would take the catalogue's settings. This makes it a configured one.
    if (group !== null) await metadata.putGroup(proposer.requireTerm(), name, group.maxAttempts);
    await this.copy.detach(key);
  }

  async leaveLostHome(successor: string): Promise<void> {
    const { groupId, state } = this.#context;
    const { home } = this.head.row;
    if (successor !== groupId && isLost(state.tables, home))
      await this.#forming.follow(successor || home);
  }

  takeOver(): Promise<void> {
    return this.#forming.takeOver();
  }

  async recover(standings: Standings): Promise<readonly string[]> {
    const { groupId } = this.#context;
    const others = [...standings.values()];
    const isElsewhere = others.some(({ phase }) => phase === 'home');
    const isFollowed = others.some(({ home, phase }) => home === groupId && hasJoined(phase));
    if (this.isHere || (isFollowed && !isElsewhere)) {
      return new Recovery(this.#context, this.head, this.#tools).run(standings);
    }
    if (this.home === null && !isElsewhere) return [];
    for (const [name, { brokerGroups: listed, phase }] of standings) {
      // The broker group that this log names as the catalogue's home has been lost since.
      const isGone = listed.some(
        ({ brokerGroup, heir }) => brokerGroup === this.home && heir !== '',
      );
      if (phase === 'home' && isGone) await this.#forming.follow(name);
    }
    await this.#forming.seek();
    try {
      await this.copy.catchUp();
    } catch (error) {
      if (error !== this.copy.refusal) throw error;
      await this.#joinAgain();
    }
    const count = differencesIn(this.#context.state).length;
    return count === 0
      ? []
      : [`Items that differ from the catalogue: ${count}, see \`mq-raft catalogue show\``];
  }

  async #joinAgain(): Promise<void> {
    await this.#forming.leave();
    await this.#forming.seek();
    await this.copy.catchUp();
  }

  /** A restored log may treat a topic as spread although it has become fixed, or lack a topic that a send would create. */
  #requireCurrent(): void {
    const { awaitsRejoin, groupId } = this.#context;
    if (!awaitsRejoin() || this.home === null || this.copy.hasCaughtUp) return;
    const { cause, command } = rejoinWaitOf(this.#context.replica);
    throw brokerError('awaitsCatalogue', { brokerGroup: groupId, cause, command });
  }

  /** Runs before a change in a group that knows no catalogue. @throws BrokerError */
  async seekIfNew(): Promise<void> {
    if (this.#rounds.isStarted && this.home === null) await this.#forming.seekIfNew();
  }

  /** Lets a request wait while this group is new and lacks the catalogue. @throws BrokerError busy */
  async untilComplete({ remainingMs, signal }: ServeContext): Promise<void> {
    const waitMs = Math.min(remainingMs, CATALOGUE.questionMs);
    await this.head.until(({ joining }) => joining !== 'new', waitMs, signal);
    if (this.head.row.joining === 'new') throw this.#incomplete();
  }

  #incomplete(): BrokerError {
    const values = { brokerGroup: this.#context.groupId, home: this.head.row.home };
    if (this.#lastError === null) return brokerError('catalogueIncomplete', values);
    return brokerError('catalogueCopyFailing', { ...values, why: this.#lastError });
  }

  health() {
    const why = this.copy.refusal ?? this.#lastError;
    return {
      trouble: why?.message ?? '',
      reason: why?.reason,
      differenceCount: differencesIn(this.#context.state).length,
    };
  }

  start(): void {
    this.stop();
    this.#roundCount = 0;
    this.#rounds.start(0);
  }

  stop(): void {
    this.#rounds.stop();
    this.copy.hasCaughtUp = false;
  }

  handlers(): Handlers<CatalogueKind> {
    const { locks, state } = this.#context;
    return {
      catalogueState: decided(() => ({ kind: 'catalogueState', ...this.#state() })),
      catalogueStanding: read(({ withDifferences }) => ({
        kind: 'catalogueStanding',
        ...this.#state(),
        featureLevel: state.featureLevel,
        seniority: seniorityOf(state),
        trouble: (this.copy.refusal ?? this.#lastError)?.message ?? '',
        differences: withDifferences ? differencesIn(state) : [],
      })),
      catalogueJoin: read(async (request) => {
        await this.#requireKnown(request.brokerGroup);
        await this.requireHere();
        await this.admissions.join(request);
        return { kind: 'catalogueJoined', position: positionOf(this.head.row) };
      }),
      // A majority confirms this read: an outdated leader would look like a restored catalogue.
      catalogueRead: read((request, call) => this.#read(request, call)),
      catalogueCatchUp: read(async () => {
        if (!this.isHere) await this.copy.catchUp();
        return { kind: 'catalogueCaughtUp' };
      }),
      catalogueOwn: read(({ keys }) => {
        checkKeys(keys);
        return { kind: 'catalogueOwn', items: keys.map((key) => itemOf(state, key)) };
      }),
      catalogueTake: read(async (request) => {
        checkKeys([request.key]);
        await this.#requireKnown(request.from);
        await this.requireHere();
        await this.requireSole();
        await this.admissions.take(request);
        return { kind: 'catalogueTaken' };
      }),
      catalogueSettle: read(async ({ key }) => ({
        kind: 'catalogueSettled',
        sentence: await this.#settle(key),
      })),
      catalogueRejoin: read(async () => {
        await this.#joinAgain();
        return { kind: 'catalogueRejoined' };
      }),
      catalogueCopyRead: read(({ from }) => {
        checkKeys([from]);
        return readCopy(state, this.head.row, from);
      }),
      topicReserve: read(async ({ topic }) => ({
        kind: 'topicReserved',
        isFree: await this.#reservations.reserve(topic),
      })),
      creationAwait: read(async ({ topic }) => {
        checkTopicName(topic);
        await this.requireHere();
        return locks.withLock(topic, async () => ({ kind: 'creationEnded' }) as const);
      }),
      ...this.#scopeHandlers(),
    };
  }

  #scopeHandlers(): Handlers<'catalogueOverride' | 'catalogueDetach' | 'catalogueShare'> {
    return {
      catalogueOverride: read(async (request, { signal }) => {
        checkKeys([request.key]);
        await this.#requireKnown(request.brokerGroup);
        await this.requireHere();
        await this.requireSole();
        requireCaller(signal);
        return { kind: 'catalogueOverridden', isStored: await this.overrides.put(request) };
      }),
      // A catalogue of 0.6.0 asks this until it has read the feature level of this broker group.
      catalogueDetach: read(async ({ key, isDetached }) => {
        checkKeys([key]);
        await this.copy.catchUp();
        // A consumer group that was deleted here must not come back.
        const isThere = exists(itemOf(this.#context.state, key));
        if (isThere) await (isDetached ? this.detach(key) : this.copy.revisit([key], 'compare'));
        return { kind: 'catalogueDetached' };
      }),
      catalogueShare: read(async ({ topic, brokerGroup, isTaken, ids }) => {
        checkTopicName(topic);
        if (brokerGroup !== this.#context.groupId) await this.#requireKnown(brokerGroup);
        await this.requireHere();
        await this.requireSole();
        if (isTaken) await this.#shares.take(topic, brokerGroup);
        const isLast = !isTaken && (await this.#shares.giveUp(topic, brokerGroup, ids));
        return { kind: 'catalogueShared', isLast };
      }),
    };
  }

  #state() {
    const { row } = this.head;
    const { tables } = this.#context.state;
    const members = [...tables.of(brokerGroups).rows()].map((each) => ({
      ...each,
      ...(isLost(tables, each.brokerGroup) && { isLost: true }),
    }));
    return { home: row.home, phase: row.phase, position: positionOf(row), brokerGroups: members };
  }

  async #read(request: CatalogueReadRequest, { remainingMs, signal }: ServeContext) {
    checkKeys(request.keys);
    checkKeys([request.from ?? '']);
    if (this.#context.awaitsRejoin()) await this.requireHere();
    const waitMs = Math.min(request.waitMs, CATALOGUE.pollMs, remainingMs / 2);
    await this.head.until(({ version }) => version !== request.position.version, waitMs, signal);
    const { replica, state } = this.#context;
    return {
      ...readCatalogue(state, this.head.row, request),
      history: historyOf(replica.status()),
    };
  }

  async #settle(key: string): Promise<string> {
    checkKeys([key]);
    if (this.isHere) return '';
    await this.copy.catchUp();
    const { brokerGroups: groups, groupId: brokerGroup, state } = this.#context;
    const item = itemOf(state, key);
    if (hasBase(item) && overridesOf(item).has(brokerGroup)) {
      const ending = { key, id: item.id, brokerGroup, form: {}, names: [] };
      await groups().ask(
        this.head.row.home,
        { kind: 'catalogueOverride', ...ending },
        CATALOGUE.callMs,
      );
      await this.copy.catchUp();
    }
    const rowOf = () => state.rows(catalogueItems).get({ key });
    if ((rowOf()?.standing ?? STANDING.same) !== STANDING.same)
      await this.copy.revisit([key], 'settle');
    const row = rowOf();
    return row === null ? '' : messageAbout(key, row.standing, row.note);
  }

  async #requireKnown(brokerGroup: string): Promise<void> {
    const { brokerGroups: all, groupId } = this.#context;
    if (!all().groups.includes(brokerGroup)) await all().refresh?.();
    if (brokerGroup !== groupId && all().groups.includes(brokerGroup)) return;
    throw brokerError('noOtherBrokerGroup', { brokerGroup: quoted(brokerGroup) });
  }

  /** @returns the pause before the next round */
  async #round(): Promise<number> {
    const isJoined = (): boolean => hasJoined(this.head.row.phase);
    const isEager = this.home === null && this.#roundCount++ < CATALOGUE.eagerPollsMax;
    try {
      if (isEager) await this.#context.brokerGroups().refresh?.();
      if (this.isHere) await this.requireSole();
      else await (isJoined() ? this.copy.advance(CATALOGUE.pollMs) : this.#forming.seek());
      await this.copy.takeSkippedSettings();
      if (this.home !== null) await this.#reservations.endAll();
      this.#lastError = null;
      if (isJoined()) return 0;
    } catch (error) {
      if (!isExpected(error)) throw error;
      if (error instanceof BrokerError) this.#lastError = error;
    }
    if (isEager) return CATALOGUE.eagerPollPauseMs;
    return this.isHere || this.head.row.phase === 'none'
      ? CATALOGUE.pollPauseMs
      : CATALOGUE.retryPauseMs;
  }
}
