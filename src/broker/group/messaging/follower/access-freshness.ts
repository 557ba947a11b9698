/**
 * Tells how current this node's users, rules and security requirement are (ADR-28). They are as current as its log. They are
 * also current if their digest equals the leader's, so a node that lags only in messages still decides.
 */
import { createHash } from 'node:crypto';
import { hasSuffix } from '../../../../base/cluster-name.ts';
import { sharedRuns } from '../../../../base/shared-runs.ts';
import type { NodeId } from '../../../../base/units.ts';
import type { Timer } from '../../../../io/clock.ts';
import { securityText } from '../../../../protocol/requests/security.ts';
import { isMember, isVoter } from '../../../../raft/membership.ts';
import { AUDIT_LINES_MAX } from '../../../../store/state/limits.ts';
import { userText } from '../../../common/authorized-users.ts';
import { FRESHNESS, type Freshness, type Scope } from '../../../common/freshness.ts';
import type { GroupContext } from '../../core/context.ts';
import { runInBackground } from '../../core/leader/background.ts';
import {
  LeaderContact,
  type Position,
  type PositionRequest,
  type Question,
} from './leader-contact.ts';

const NEVER_MS = Number.NEGATIVE_INFINITY;
/** On the wire, this age means "never". */
const AGE_MS_MAX = 2 ** 48;

/** Covers about 30 s of retries. */
const UNAPPLIED_TIMES_MAX = 64;

export interface AccessFreshnessOptions {
  /** Without a cluster key a node can enforce nothing, and is left out of routes only while it is building. */
  readonly hasKey: boolean;
  /** How long the broker group serves users without word from the catalogue. */
  readonly catalogueSilenceMsMax: number;
  /** When this leader last had all of the catalogue; null: the group follows none. */
  readonly catalogueCopiedAtMs: () => number | null;
  /** Runs at the leader, and copies every change that the catalogue has. */
  readonly copyCatalogue: () => Promise<void>;
}

interface Held {
  /** Number of the first question that was asked after the held request arrived. */
  readonly number: number;
  readonly timer: Timer;
  readonly resolve: (isConfirmed: boolean) => void;
}

/** Invariant: `#catalogueAtMs` never decreases. A change of the rules resets `#digest` and `#matchedAtMs` together. */
export class AccessFreshness implements Freshness {
  readonly contact: LeaderContact;
  readonly #context: GroupContext;
  readonly #options: AccessFreshnessOptions;
  readonly #nodeId: NodeId;
  readonly #held = new Set<Held>();
  readonly #listeners: (() => void)[] = [];
  /** On the leader: whether each member called its copy stale when it last asked. */
  readonly #reports = new Map<NodeId, boolean>();
  #staleNodeIds: readonly NodeId[] = [];
  /** null: not computed since the last change. */
  #digest: string | null = null;
  /** The copy matched the leader's at some point after this time, and has not changed since. */
  #matchedAtMs = NEVER_MS;
  /**
   * Set when the rules change while this node is behind: the time of the last proof of freshness. Until a newer proof,
   * the rules may be any historical version from the log.
   */
  #stageAfterMs: number | null = null;
  #catalogueAtMs = NEVER_MS;
  /**
   * Catalogue times from answers whose rules this node had not applied yet. Each counts once its question is confirmed.
   */
  #unappliedTimes: { readonly number: number; readonly atMs: number }[] = [];
  #isStale = false;

  constructor(context: GroupContext, options: AccessFreshnessOptions) {
    const { replica, state } = context;
    this.#context = context;
    this.#options = options;
    this.#nodeId = replica.status().nodeId;
    let { required } = state.admin;
    state.watch((changes) => {
      if (changes === null || changes.some(({ kind }) => kind === 'user')) this.#onChange();
    });
    replica.onApplied(() => {
      if (required !== state.admin.required) this.#onChange();
      required = state.admin.required;
    });
    replica.onLeadership(() => this.#reports.clear());
    this.contact = new LeaderContact(context, {
      ...(options.hasKey && { periodMs: FRESHNESS.confirmPeriodMs }),
      report: () => ({ hasKey: options.hasKey, isStale: this.#isStale }),
      onPosition: (question, position) => this.#onPosition(question, position),
      onOutcome: (answered) => this.#onOutcome(answered),
    });
  }

  get untilMs(): number {
    return Math.max(this.contact.confirmedAtMs, this.#matchedAtMs) + FRESHNESS.staleMsMax;
  }

  get readsUntilMs(): number {
    const { followerReads, replica } = this.#context;
    const aloneUntilMs = this.contact.confirmedAtMs + followerReads.unconfirmedMsMax;
    return Math.max(this.untilMs, replica.leader() === null ? aloneUntilMs : NEVER_MS);
  }

  get catalogueUntilMs(): number {
    const { catalogueSilenceMsMax } = this.#options;
    if (catalogueSilenceMsMax === Number.POSITIVE_INFINITY) return catalogueSilenceMsMax;
    return this.#catalogueAtMs + Math.max(catalogueSilenceMsMax, FRESHNESS.staleMsMax);
  }

  get isCatalogueSilent(): boolean {
    return this.#context.clock.monotonicMs() - this.#catalogueAtMs > FRESHNESS.staleMsMax;
  }

  get isBestKnown(): boolean {
    const { clock, replica } = this.#context;
    const status = replica.status();
    const { appliedIndex, commitIndex, install, isBuilding, leader, membership } = status;
    if (leader !== null && leader !== this.#nodeId && status.isLeaderSilent !== true)
      return clock.monotonicMs() - this.contact.levelAtMs < FRESHNESS.staleMsMax;
    if (isBuilding === true) return false;
    if (replica.leadership() !== null) return true;
    const isStage = this.#stageAfterMs !== null && this.#provedAtMs <= this.#stageAfterMs;
    const hasApplied = install === null && appliedIndex >= commitIndex;
    return hasApplied && !isStage && isMember(membership.membership, this.#nodeId);
  }

  /** Another node leads, and this one is building or has failed to keep its copy current. Routes leave it out. */
  get isStale(): boolean {
    return this.#isStale;
  }

  /** The members that routes leave out, as the leader last told. */
  get staleNodeIds(): readonly NodeId[] {
    const { replica } = this.#context;
    if (replica.leadership() === null) return this.#staleNodeIds;
    const { membership, peers } = replica.status();
    // A learner that has not asked yet is still copying the log.
    const isStale = (id: NodeId) => this.#reports.get(id) ?? !isVoter(membership.membership, id);
    return peers
      .filter(({ nodeId, isBuilding }) => isBuilding || (this.#options.hasKey && isStale(nodeId)))
      .map(({ nodeId }) => nodeId);
  }

  /** Runs when `isStale` has changed. */
  onStaleChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  async confirm(scope: Scope): Promise<boolean> {
    const follows = this.#options.catalogueCopiedAtMs() !== null;
    if (scope === 'group' || !follows || this.isCatalogueSilent) return this.#confirmInGroup();
    const isRead = await this.#within(this.#haveCatalogueRead);
    return (await this.#confirmInGroup()) && isRead;
  }

  /** Runs at the leader. @returns whether the group has every change that the catalogue had at the call */
  async readCatalogue(): Promise<boolean> {
    const { clock } = this.#context;
    const askedAtMs = clock.monotonicMs();
    const isRead = (): boolean => {
      this.#noteOwnCatalogue(clock.monotonicMs());
      return this.#catalogueAtMs >= askedAtMs;
    };
    const copiedAtMs = this.#options.catalogueCopiedAtMs();
    // A catalogue that this leader has never reached may not exist (see #isRestoredApart).
    if (copiedAtMs === null || (copiedAtMs === NEVER_MS && isRead())) return true;
    await this.#within(() => this.#options.copyCatalogue().then(() => true));
    return isRead();
  }

  readonly #haveCatalogueRead = sharedRuns(async (): Promise<boolean> => {
    const { replica, state, time } = this.#context;
    if (replica.leadership() !== null) return this.readCatalogue();
    const own = { nodeId: this.#nodeId, appliedIndex: state.appliedIndex, isStale: this.#isStale };
    const answer = await this.contact.ask({
      kind: 'readPosition',
      delivered: [],
      ...own,
      steadyMs: time.steadyMs(),
      wantsCatalogue: true,
    });
    return answer !== null && answer.isCatalogueUnread !== true;
  });

  /** false if the work fails, or outlasts `catalogueHoldMsMax`. */
  #within(work: () => Promise<boolean>): Promise<boolean> {
    return new Promise((resolve) => {
      const timer = this.#context.clock.setTimer(FRESHNESS.catalogueHoldMsMax, () =>
        resolve(false),
      );
      runInBackground(async () => {
        try {
          resolve(await work());
        } finally {
          timer.cancel();
          resolve(false);
        }
      });
    });
  }

  #confirmInGroup(): Promise<boolean> {
    const { clock } = this.#context;
    return new Promise((resolve) => {
      const timer = clock.setTimer(FRESHNESS.holdMsMax, () => this.#release(held, false));
      const held = { number: this.contact.questionCount + 1, timer, resolve };
      this.#held.add(held);
      this.contact.reportNow();
    });
  }

  /** The leader's part of the answer to `readPosition`. */
  answerTo({ nodeId, hasKey, isStale }: PositionRequest): Partial<Position> {
    this.#reports.set(nodeId, isStale === true);
    const { staleNodeIds } = this;
    if (hasKey !== true) return staleNodeIds.length === 0 ? {} : { staleNodeIds };
    const nowMs = this.#context.clock.monotonicMs();
    this.#noteOwnCatalogue(nowMs);
    return {
      rulesDigest: this.#ownDigest(),
      catalogueAgeMs: Math.min(AGE_MS_MAX, Math.ceil(nowMs - this.#catalogueAtMs)),
      staleNodeIds,
    };
  }

  close(): void {
    this.contact.close();
    for (const held of this.#held) this.#release(held, false);
  }

  get #provedAtMs(): number {
    return Math.max(this.contact.confirmedAtMs, this.contact.levelAtMs, this.#matchedAtMs);
  }

  /**
   * While a node replays the log, its rules can equal the leader's for a moment and then change to an older version.
   */
  #onChange(): void {
    const { confirmedAtMs, hasKnownLeader, levelAtMs } = this.contact;
    const behindMs = this.#context.clock.monotonicMs() - Math.max(confirmedAtMs, levelAtMs);
    // A node that has not met a leader yet only replays its own log, so it does not count as behind.
    if (hasKnownLeader && behindMs >= FRESHNESS.staleMsMax) this.#stageAfterMs = this.#provedAtMs;
    this.#digest = null;
    this.#matchedAtMs = NEVER_MS;
  }

  #onPosition({ askedAtMs, number }: Question, position: Position | 'own'): void {
    if (position === 'own') {
      this.#noteOwnCatalogue(askedAtMs);
      return;
    }
    // A node without a cluster key is told neither the age nor the digest.
    const { catalogueAgeMs = 0, rulesDigest, staleNodeIds = [] } = position;
    const atMs = askedAtMs - catalogueAgeMs;
    this.#staleNodeIds = staleNodeIds;
    if (rulesDigest !== undefined && rulesDigest !== this.#ownDigest()) {
      // Defer this catalogue time until the leader's rules are applied. Otherwise it would make older rules look fresh.
      const earlier = this.#unappliedTimes.slice(1 - UNAPPLIED_TIMES_MAX);
      this.#unappliedTimes = [...earlier, { number, atMs }];
      return;
    }
    this.#catalogueAtMs = Math.max(this.#catalogueAtMs, atMs);
    if (rulesDigest === undefined) return;
    this.#matchedAtMs = Math.max(this.#matchedAtMs, askedAtMs);
    for (const held of this.#held) if (held.number <= number) this.#release(held, true);
  }

  /** A new leader keeps the time that it received as a follower. */
  #noteOwnCatalogue(nowMs: number): void {
    const copiedAtMs = this.#options.catalogueCopiedAtMs() ?? nowMs;
    const atMs = copiedAtMs === NEVER_MS && this.#isRestoredApart() ? nowMs : copiedAtMs;
    this.#catalogueAtMs = Math.max(this.#catalogueAtMs, atMs);
  }

  /** A backup that was restored as another cluster names a catalogue that this cluster may never have. */
  #isRestoredApart(): boolean {
    const { replica, state } = this.#context;
    const events = state.admin.eventsAfter(0, AUDIT_LINES_MAX);
    return (
      !hasSuffix(replica.status().clusterId) && events.some(({ action }) => action === 'restore')
    );
  }

  #onOutcome(answered: Question | null): void {
    const { clock, replica } = this.#context;
    this.#unappliedTimes = this.#unappliedTimes.filter(({ number, atMs }) => {
      if (number > this.contact.confirmedNumber) return true;
      this.#catalogueAtMs = Math.max(this.#catalogueAtMs, atMs);
      return false;
    });
    // Release the held requests that this answer covers. If this node is behind, they fail, so that the client tries
    // another node. Without an answer they keep waiting, because an election may end in time.
    for (const held of this.#held) {
      if (held.number <= (answered?.number ?? 0))
        this.#release(held, held.number <= this.contact.confirmedNumber);
    }
    const isLed = (replica.leader() ?? this.#nodeId) !== this.#nodeId;
    const isOutdated = () => this.#options.hasKey && clock.monotonicMs() >= this.untilMs;
    const isStale = isLed && (isOutdated() || replica.status().isBuilding === true);
    if (isStale === this.#isStale) return;
    this.#isStale = isStale;
    for (const listener of this.#listeners) listener();
    this.contact.reportNow();
  }

  #release(held: Held, isConfirmed: boolean): void {
    this.#held.delete(held);
    held.timer.cancel();
    held.resolve(isConfirmed);
  }

  #ownDigest(): string {
    if (this.#digest !== null) return this.#digest;
    const { access, admin } = this.#context.state;
    const hash = createHash('sha256').update(admin.required ? securityText(admin.required) : '');
    for (const user of access.users()) hash.update(userText(user));
    this.#digest = hash.digest('base64');
    return this.#digest;
  }
}
