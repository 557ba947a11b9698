/**
 * Authorization and auditing for every port of a node. Each request declares the permissions it needs; the gate compares
 * them with the caller's rules (permissions.ts) where the access mode demands it (enforcement.ts), as long as this node knows
 * that its copy of the rules is current (current-rules.ts).
 *
 * Invariant: whatever an endpoint does for a caller goes through `authorize`, `require` or `behind`, and a message that it pushes
 * unasked goes through `allows`. Work of the node itself does not come here.
 */

import type { CertificateIdentity } from '../../../io/certificate-identity.ts';
import type { Clock } from '../../../io/clock.ts';
import { brokerError } from '../../../protocol/failures/errors.ts';
import { because, type Worded } from '../../../protocol/failures/reasons.ts';
import type { OldSecretUse } from '../../../protocol/requests/access.ts';
import type { AuditQuery, AuditSearch } from '../../../protocol/requests/audit.ts';
import { BROKER_CALLS } from '../../../protocol/requests/broker-requests.ts';
import type { Need, Needs } from '../../../protocol/security/access.ts';
import { KEY_USER } from '../../../protocol/security/signature.ts';
import {
  type AccessMode,
  type AccessRefusal,
  BrokerError,
  type BrokerGateway,
  type BrokerRequest,
  type Principal,
} from '../../common/broker-api.ts';
import type { Freshness } from '../../common/freshness.ts';
import { principalOf } from '../../common/principals.ts';
import { signedBy } from './actor.ts';
import { eventOf, failureOf, type Named, type Outcome } from './audit-event.ts';
import {
  type Asker,
  Authenticator,
  type AuthenticatorOptions,
  type Client,
  ipOfPeer,
  type Proof,
} from './authenticator.ts';
import type { BrokerMachines } from './broker-machines.ts';
import { CurrentRules, type Purpose, purposeOf } from './current-rules.ts';
import { Enforcement, type EnforcementOptions, isOperation } from './enforcement.ts';
import { Permissions } from './permissions.ts';
import { type AccessEvent, RefusalBook } from './refusal-book.ts';
import { RefusalPacer } from './refusal-pacer.ts';
import { isUnfinished, RepeatedPolls } from './repeated-polls.ts';
import { type Lookup, touchedBy } from './touched.ts';
import { whileAuthorized } from './while-authorized.ts';

export type { AccessEvent, Asker, Named };

export interface AccessGateOptions extends AuthenticatorOptions, EnforcementOptions {
  /** Omitted: the node keeps no audit trail. */
  readonly searchAudit?: (query: AuditQuery) => Promise<AuditSearch>;
  readonly clock: Pick<Clock, 'wallMs' | 'monotonicMs'>;
  /** An administrative request is answered only after this resolves. */
  readonly onEvent: (event: AccessEvent) => Promise<void> | void;
}

interface JudgedOptions<T> {
  readonly purpose?: Purpose;
  /** Extracts the reason from an answer that reports a failure. */
  readonly troubleOf?: (answer: T) => Worded | null;
}

export class AccessGate {
  readonly pacer = new RefusalPacer();
  readonly #options: AccessGateOptions;
  readonly #authenticator: Authenticator;
  readonly #permissions: Permissions;
  readonly #enforcement: Enforcement;
  readonly #rules: CurrentRules;
  /** One for each open poll or stream. */
  readonly #rechecks = new Set<() => void>();
  /** Bulk reads such as backups make many calls, so they are recorded once a minute. */
  readonly #bulkReads: RefusalBook;
  readonly #refusals: RefusalBook;
  readonly #polls: RepeatedPolls;

  constructor(options: AccessGateOptions) {
    this.#options = options;
    const { clock } = options;
    this.#authenticator = new Authenticator(options);
    this.#permissions = new Permissions(options, this.#authenticator);
    this.#enforcement = new Enforcement(options, this.#permissions);
    this.#polls = new RepeatedPolls(clock);
    this.#rules = new CurrentRules(clock);
    options.state.access.watch?.(() => {
      for (const recheck of this.#rechecks) recheck();
    });
    this.#bulkReads = new RefusalBook(clock, options.onEvent);
    this.#refusals = new RefusalBook(clock, options.onEvent);
  }

  get isOn(): boolean {
    if (this.mode !== 'off' || this.#enforcement.hasAdminNetworks) return true;
    return this.keys !== null && !this.#rules.covers('any', false);
  }

  get mode(): AccessMode {
    return this.#enforcement.mode;
  }

  /** null: the node has no cluster key. */
  get keys(): AccessGateOptions['keys'] {
    return this.#options.keys;
  }

  /** null: registrations with name servers are not signed. */
  get registrationKey(): Uint8Array | null {
    return this.#options.keys?.registration ?? null;
  }

  async searchAudit(query: AuditQuery): Promise<AuditSearch> {
    return this.#options.searchAudit?.(query) ?? { records: [], hasOlder: false, damagedCount: 0 };
  }

  refusals(): readonly AccessRefusal[] {
    return this.#refusals.all();
  }

  oldSecretUses(): readonly OldSecretUse[] {
    return this.#authenticator.oldSecretUses();
  }

  /** @param peer `ip:port` */
  askerOf(
    proof: Proof | null,
    peer: string,
    certificate: CertificateIdentity | null = null,
  ): Asker {
    const { refusal = null } = this.#options;
    if (refusal !== null)
      return {
        kind: 'nobody',
        from: ipOfPeer(peer),
        why: { message: refusal, ...because('servesNobody') },
      };
    return this.#authenticator.identify(proof, peer, certificate);
  }

  /** Called before the ports open. A gate without it trusts its copy. */
  follow(freshness: Freshness): void {
    this.#rules.follow(freshness);
  }

  /** Why a valid user would be told to try again; null if it would be served. */
  get staleness(): BrokerError | null {
    const isEnforced = this.mode === 'enforce';
    const isCovered = this.keys === null || this.#rules.covers('any', isEnforced);
    return isCovered ? null : this.#rules.tryAgain();
  }

  /** Called once the node knows its group and name servers, before the raft port opens. */
  recogniseBrokers(brokers: Pick<BrokerMachines, 'has'>): void {
    this.#enforcement.recogniseBrokers(brokers);
  }

  onRaftPort(asker: Asker, level: number): Promise<Asker> {
    return this.#enforcement.onRaftPort(asker, level);
  }

  /**
   * Decides at once. Prefer `authorize` where the request can wait.
   *
   * @throws BrokerError unauthenticated, forbidden, or timeout while this node's copy is not known to be current
   */
  require(asker: Asker, needs: Needs, request: Named, purpose: Purpose = 'any'): void {
    if (asker.kind === 'node' || needs === 'anybody') return;
    this.requireCurrent(asker, needs, purpose);
    this.#judge(asker, needs, request);
  }

  /**
   * Like `require`, but has the copy confirmed first if it is too old, if it refuses a user, or if the request is
   * administration. Otherwise it makes no promise.
   *
   * @returns the caller, as the confirmed copy identifies it
   */
  authorize(asker: Asker, needs: Needs, request: Named, purpose: Purpose): Asker | Promise<Asker> {
    if (asker.kind === 'node' || needs === 'anybody') return asker;
    const isJudged = this.#isJudgedAsUser(asker, needs);
    const isChange = isJudged && (purpose === 'any' || purpose === 'rejoin') && isOperation(needs);
    const isCovered = this.#isCovered(asker, needs, purpose);
    const isRefused = isJudged && this.#permissions.refusalOf(asker, needs) !== null;
    if (isCovered && isJudged && !isChange && !isRefused) return asker;
    const confirming =
      isCovered && !isJudged ? null : this.#rules.confirm(isRefused ? 'cluster' : 'group');
    if (confirming === null) {
      this.require(asker, needs, request, purpose);
      return asker;
    }
    return confirming.then((isConfirmed) => {
      const caller = identifiedAgain(asker);
      if (isChange && !isConfirmed) throw this.#rules.tryAgain();
      this.requireCurrent(caller, needs, purpose);
      const isDoubtful = isJudged && (!isConfirmed || this.#rules.isCatalogueSilent);
      const refusal = isDoubtful ? this.#permissions.refusalOf(caller, needs) : null;
      if (refusal !== null) this.refuse(caller, request, this.#rules.tryAgain(refusal));
      this.#judge(caller, needs, request);
      return caller;
    });
  }

  /** @throws BrokerError timeout if the decision would rest on a copy that is not known to be current */
  requireCurrent(asker: Asker, needs: Needs, purpose: Purpose): void {
    if (asker.kind !== 'node' && !this.#isCovered(asker, needs, purpose))
      throw this.#rules.tryAgain();
  }

  /** The version of the user that an authorized caller was judged by, for the leader to check. null: it needed none. */
  principalOf(asker: Asker, needs: Needs = 'anyUser'): Principal | null {
    if (asker.kind !== 'user' || !this.#isJudgedAsUser(asker, needs)) return null;
    const user = this.#options.state.access.user(asker.name);
    return user && principalOf(user, asker.sealedSecret ?? '');
  }

  /**
   * For a poll or a stream: calls `onRevoked` once, when a change of the users takes away what it needs.
   *
   * @returns ends the watch
   */
  watch(asker: Asker, needs: Needs, onRevoked: (refusal: BrokerError) => void): () => void {
    if (asker.kind !== 'user') return () => undefined;
    const recheck = (): void => {
      const refusal = this.#enforcement.appliesTo(asker, needs)
        ? this.#permissions.refusalOf(asker, needs)
        : null;
      if (refusal === null) return;
      this.#rechecks.delete(recheck);
      onRevoked(this.#isCovered(asker, needs, 'any') ? refusal : this.#rules.tryAgain());
    };
    this.#rechecks.add(recheck);
    return () => this.#rechecks.delete(recheck);
  }

  #judge(asker: Client, needs: Needs, request: Named): void {
    const { mode } = this;
    const isEnforced = this.#enforcement.appliesTo(asker, needs);
    if (!isEnforced && mode !== 'observe') return;
    const refusal = this.#permissions.refusalOf(asker, needs);
    if (refusal === null) return;
    if (!isEnforced) this.#refusals.add(eventOf(asker, 'tolerated', request, refusal));
    else if (mode === 'enforce' || asker.kind === 'user') this.refuse(asker, request, refusal);
    else if (mode === 'off')
      this.refuse(asker, request, brokerError('remoteAdministration', { from: asker.from }));
    else {
      const { from, why } = asker;
      this.refuse(asker, request, brokerError('remoteAdministrationUnidentified', { from, why }));
    }
  }

  #isJudgedAsUser(asker: Client, needs: Needs): boolean {
    const isUser =
      asker.kind === 'user' ? asker.name !== KEY_USER : asker.identifyAgain !== undefined;
    return isUser && this.#enforcement.appliesTo(asker, needs);
  }

  /**
   * A node that does not enforce may have missed that its group now requires it. Without a cluster key it cannot be in
   * such a group.
   */
  #isCovered(asker: Client, needs: Needs, purpose: Purpose): boolean {
    if (this.#isJudgedAsUser(asker, needs))
      return this.#rules.covers(purpose, this.mode === 'enforce');
    if (this.keys === null || purpose === 'diagnosis' || this.#enforcement.appliesTo(asker, needs))
      return true;
    return (asker.kind === 'user' && asker.name === KEY_USER) || this.#rules.covers(purpose, false);
  }

  /** Like `require`, for messages that the node pushes to a client. */
  allows(asker: Asker, needs: Needs, request: Named): boolean {
    try {
      // The connection may be older than this node's knowledge of the user.
      this.require(asker.kind === 'node' ? asker : identifiedAgain(asker), needs, request);
      return true;
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      return false;
    }
  }

  /** For replication, repair and snapshot transfer. @throws BrokerError unauthenticated, forbidden */
  requireNode(asker: Asker, request: Named): void {
    if (asker.kind === 'node') return;
    if (this.#options.requiresNodeCertificate === true && this.#options.refusal == null) {
      this.refuse(asker, request, brokerError('noNodeCertificate'));
    }
    this.requireBulkRead(asker, request);
  }

  /** For backups and verification. @throws BrokerError unauthenticated, forbidden */
  requireBulkRead(asker: Asker, request: Named): void {
    // Where nodes have no identity, replication comes here too, and must not depend on itself.
    this.require(asker, 'operator', request, this.mode === 'enforce' ? 'read' : 'diagnosis');
    if (asker.kind === 'user') this.#bulkReads.add(eventOf(asker, 'operated', request, 'allowed'));
  }

  /** Why `enforce` would refuse the caller; null if it would not. Records nothing. */
  objectionTo(asker: Asker, needs: Needs): BrokerError | null {
    return asker.kind === 'node' ? null : this.#permissions.refusalOf(asker, needs);
  }

  isAdminNetwork(from: string): boolean {
    return this.#enforcement.isAdminNetwork(from);
  }

  /** Records the refusal and throws it. */
  refuse(asker: Asker, request: Named, refusal: BrokerError): never {
    if (asker.kind !== 'node') this.#refusals.add(eventOf(asker, 'refused', request, refusal));
    throw refusal;
  }

  /** Resolves when the audit record is durable. */
  async record(asker: Asker, request: Named, outcome: Outcome): Promise<void> {
    if (this.mode === 'off' || asker.kind === 'node') return;
    await this.#options.onEvent(eventOf(asker, 'operated', request, outcome));
  }

  /** Records an event of one of this node's front processes. Resolves when the audit record is durable. */
  async tell(event: AccessEvent): Promise<void> {
    await this.#options.onEvent(event);
  }

  /** A gateway that checks this caller's permissions before each request. */
  behind(asker: Asker, gateway: BrokerGateway): BrokerGateway {
    if (asker.kind === 'node') return gateway;
    return {
      call: (request, context) => {
        const needs = BROKER_CALLS.formOf(request).needsOf(request);
        const lookup: Lookup = (asked) => gateway.call(asked, context);
        const act = (caller: Asker) =>
          this.touching(caller, request, lookup, () =>
            whileAuthorized(this, caller, request, context, (within) =>
              gateway.call(signedBy(caller, request), within),
            ),
          );
        return this.judged(asker, needs, request, act, { purpose: purposeOf(request) });
      },
      local: gateway.local,
      makeTopic: (...asked) => gateway.makeTopic(...asked),
      elsewhere: (topic) => gateway.elsewhere(topic),
    };
  }

  /**
   * Runs `act` if the caller is permitted, and audits the outcome of administrative requests.
   *
   * @throws BrokerError unauthenticated, forbidden, timeout, and whatever `act` throws
   */
  async judged<T>(
    claimed: Asker,
    needs: Needs,
    request: Named,
    act: (asker: Asker) => Promise<T>,
    { purpose = 'any', troubleOf = () => null }: JudgedOptions<T> = {},
  ): Promise<T> {
    const authorized = this.authorize(claimed, needs, request, purpose);
    const asker = authorized instanceof Promise ? await authorized : authorized;
    if (asker.kind === 'node' || !isOperation(needs)) return act(asker);
    // The request that switches access control off is still audited.
    const wasOn = this.mode !== 'off';
    const tell = async (outcome: Outcome) =>
      wasOn
        ? this.#options.onEvent(eventOf(asker, 'operated', request, outcome))
        : this.record(asker, request, outcome);
    let answer: T;
    try {
      answer = await act(asker);
    } catch (error) {
      await tell(failureOf(error));
      throw error;
    }
    const trouble = troubleOf(answer);
    // A failure is always recorded.
    const state = trouble !== null && isUnfinished(trouble) ? trouble.message : null;
    if (!this.#polls.isRepeated(asker, request, state)) await tell(trouble ?? 'done');
    return answer;
  }

  /**
   * For a request whose declared permissions were checked: also checks the resources that it reaches indirectly (touched.ts).
   * Rejects with BrokerError unauthenticated or forbidden, or with the error of a failed lookup.
   */
  touching<T>(
    asker: Asker,
    request: BrokerRequest,
    lookup: Lookup,
    act: () => Promise<T>,
  ): Promise<T> {
    const find = touchedBy(request);
    if (find === null || asker.kind !== 'user') return act();
    const needs = BROKER_CALLS.formOf(request).needsOf(request);
    const isEnforced = this.#enforcement.appliesTo(asker, needs);
    const isSuper = this.#permissions.refusalOf(asker, 'operator') === null;
    if (typeof needs === 'string' || isSuper || (!isEnforced && this.mode !== 'observe'))
      return act();
    const judgeAll = (more: readonly Need[]): Promise<T> => {
      this.require(asker, [...needs, ...more], request, purposeOf(request));
      return act();
    };
    return find(lookup).then(judgeAll, (error: unknown) => {
      // Observe mode must not change the outcome of a request.
      if (isEnforced || !(error instanceof BrokerError)) throw error;
      return act();
    });
  }
}

function identifiedAgain(asker: Client): Client {
  if (asker.kind === 'user' || asker.identifyAgain === undefined) return asker;
  const { isPortOpen } = asker;
  return { ...asker.identifyAgain(), ...(isPortOpen !== undefined && { isPortOpen }) };
}

/** For a node without access control. */
export function openGate(): AccessGate {
  const access = { user: () => null };
  return new AccessGate({
    mode: 'off',
    state: { access },
    keys: null,
    onEvent: () => undefined,
    clock: { wallMs: () => 0, monotonicMs: () => 0 },
  });
}
