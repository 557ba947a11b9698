/**
 * Authorization for every port of a node. Each request declares the permissions it needs; the gate compares
 * them with the caller's rules (permissions.ts) where the access mode demands it (enforcement.ts), as long as this node knows
 * that its copy of the rules is current (current-rules.ts). Decisions are recorded by access-audit.ts.
 *
 * Invariant: whatever an endpoint does for a caller goes through `authorize` or `require`, and a message that it pushes
 * unasked goes through `allows`. Work of the node itself does not come here.
 */

import type { CertificateIdentity } from '../../../io/certificate-identity.ts';
import { brokerError } from '../../../protocol/failures/errors.ts';
import { because, type Worded } from '../../../protocol/failures/reasons.ts';
import type { OldSecretUse } from '../../../protocol/requests/access.ts';
import { BROKER_CALLS } from '../../../protocol/requests/broker-requests.ts';
import type { Need, Needs } from '../../../protocol/security/access.ts';
import type { Claims } from '../../../protocol/security/access-token.ts';
import { KEY_USER } from '../../../protocol/security/signature.ts';
import { authorizedUserOf } from '../../common/authorized-users.ts';
import {
  type AccessMode,
  type AuthorizedUser,
  BrokerError,
  type BrokerRequest,
} from '../../common/broker-api.ts';
import type { Freshness } from '../../common/freshness.ts';
import { AccessAudit, type AuditOptions } from './access-audit.ts';
import type { Named } from './audit-event.ts';
import {
  Authenticator,
  type AuthenticatorOptions,
  type Client,
  ipOfPeer,
  type Principal,
  type Proof,
} from './authenticator.ts';
import type { BrokerMachines } from './broker-machines.ts';
import { CurrentRules, type Purpose, purposeOf } from './current-rules.ts';
import { Enforcement, type EnforcementOptions, isOperation } from './enforcement.ts';
import { type Lookup, touchedBy } from './indirect-needs.ts';
import { KeyUses } from './key-uses.ts';
import { Permissions } from './permissions.ts';
import type { AccessEvent } from './refusal-log.ts';
import { RefusalPacer } from './refusal-pacer.ts';

export type { AccessEvent, Named, Principal };

export type AccessGateOptions = AuthenticatorOptions & EnforcementOptions & AuditOptions;

interface AuthorizedOptions<T> {
  readonly purpose?: Purpose;
  /** Extracts the reason from an answer that reports a failure. */
  readonly errorOf?: (answer: T) => Worded | null;
}

export class AccessGate {
  readonly pacer = new RefusalPacer();
  readonly audit: AccessAudit;
  readonly keyUses: KeyUses;
  readonly #options: AccessGateOptions;
  readonly #authenticator: Authenticator;
  readonly #permissions: Permissions;
  readonly #enforcement: Enforcement;
  readonly #rules: CurrentRules;
  /** One callback for each open poll or stream. */
  readonly #rechecks = new Set<() => void>();

  constructor(options: AccessGateOptions) {
    this.#options = options;
    const { clock } = options;
    this.#authenticator = new Authenticator(options);
    this.#permissions = new Permissions(options, this.#authenticator);
    this.#enforcement = new Enforcement(options, this.#permissions);
    this.audit = new AccessAudit(options, () => this.mode !== 'off');
    this.#rules = new CurrentRules(clock);
    this.keyUses = new KeyUses(options);
    const recheckAll = (): void => {
      for (const recheck of this.#rechecks) recheck();
    };
    options.state.access.watch?.(recheckAll);
    options.keys?.onChange(recheckAll);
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

  oldSecretUses(): readonly OldSecretUse[] {
    return this.#authenticator.oldSecretUses();
  }

  issueToken(claims: Claims, from: string): ReturnType<Authenticator['issueToken']> {
    return this.#authenticator.issueToken(claims, from);
  }

  /** @param peer `ip:port` */
  principalOf(
    proof: Proof | null,
    peer: string,
    certificate: CertificateIdentity | null = null,
  ): Principal {
    const { refusal = null } = this.#options;
    if (refusal !== null)
      return {
        kind: 'nobody',
        from: ipOfPeer(peer),
        why: { message: refusal, ...because('servesNobody') },
      };
    return this.#authenticator.identify(proof, peer, certificate);
  }

  /** Called before the ports open. If it is never called, the gate trusts its copy. */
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

  onRaftPort(principal: Principal): Promise<Principal> {
    return this.#enforcement.onRaftPort(principal);
  }

  /**
   * Decides at once. Prefer `authorize` where the request can wait.
   *
   * @throws BrokerError unauthenticated, forbidden, or timeout while this node's copy is not known to be current
   */
  require(principal: Principal, needs: Needs, request: Named, purpose: Purpose = 'any'): void {
    if (needs === 'anybody') return;
    this.requireCurrent(principal, needs, purpose);
    if (principal.kind !== 'node') this.#enforce(principal, needs, request);
    else if (this.#authenticator.hasLostKey(principal)) throw brokerError('keyRetired');
  }

  /**
   * Like `require`, but first has the copy confirmed if the copy is too old or refuses a user, or if the request is
   * administration. Otherwise the result is synchronous.
   *
   * @returns the caller, as the confirmed copy identifies it
   */
  authorize(
    principal: Principal,
    needs: Needs,
    request: Named,
    purpose: Purpose,
  ): Principal | Promise<Principal> {
    if (needs === 'anybody') return principal;
    if (principal.kind === 'node') {
      this.require(principal, needs, request, purpose);
      return principal;
    }
    const needsRights = this.#needsUserRights(principal, needs);
    const isChange =
      needsRights && (purpose === 'any' || purpose === 'rejoin') && isOperation(needs);
    const isCovered = this.#isCovered(principal, needs, purpose);
    const isRefused = needsRights && this.#permissions.refusalOf(principal, needs) !== null;
    if (isCovered && needsRights && !isChange && !isRefused) return principal;
    const confirming =
      isCovered && !needsRights ? null : this.#rules.confirm(isRefused ? 'cluster' : 'group');
    if (confirming === null) {
      this.require(principal, needs, request, purpose);
      return principal;
    }
    return confirming.then((isConfirmed) => {
      const caller = identifiedAgain(principal);
      if (isChange && !isConfirmed) throw this.#rules.tryAgain();
      this.requireCurrent(caller, needs, purpose);
      const isDoubtful = needsRights && (!isConfirmed || this.#rules.isCatalogueSilent);
      const refusal = isDoubtful ? this.#permissions.refusalOf(caller, needs) : null;
      if (refusal !== null) this.refuse(caller, request, this.#rules.tryAgain(refusal));
      this.#enforce(caller, needs, request);
      return caller;
    });
  }

  /** @throws BrokerError timeout if the decision would rest on a copy that is not known to be current */
  requireCurrent(principal: Principal, needs: Needs, purpose: Purpose): void {
    if (!this.#isCovered(principal, needs, purpose)) throw this.#rules.tryAgain();
  }

  /** The version of the user by which a caller was authorized, for the leader to check. null: the caller needed none. */
  authorizedUserOf(principal: Principal, needs: Needs = 'anyUser'): AuthorizedUser | null {
    if (principal.kind !== 'user' || !this.#needsUserRights(principal, needs)) return null;
    const user = this.#options.state.access.user(principal.name);
    return user && authorizedUserOf(user, principal.sealedSecret ?? '');
  }

  /**
   * Watches a poll or a stream: calls `onRevoked` once, when a change of the users takes away a right that it needs.
   *
   * @returns a function that ends the watch
   */
  watch(principal: Principal, needs: Needs, onRevoked: (refusal: BrokerError) => void): () => void {
    if (principal.kind !== 'user') return () => undefined;
    const recheck = (): void => {
      const refusal = this.#enforcement.appliesTo(principal, needs)
        ? this.#permissions.refusalOf(principal, needs)
        : null;
      if (refusal === null) return;
      this.#rechecks.delete(recheck);
      onRevoked(this.#isCovered(principal, needs, 'any') ? refusal : this.#rules.tryAgain());
    };
    this.#rechecks.add(recheck);
    return () => this.#rechecks.delete(recheck);
  }

  /** The listener stays for the life of the gate. */
  onUsersChanged(listener: () => void): void {
    this.#rechecks.add(listener);
  }

  /**
   * Watches a stream whose caller is identified only once: calls `onLost` when a rotation removes the caller's cluster key.
   *
   * @returns a function that ends the watch
   */
  watchKey(principal: Principal, onLost: (refusal: BrokerError) => void): () => void {
    if (principal.kind === 'nobody' || principal.keyId === undefined) return () => undefined;
    const recheck = (): void => {
      if (!this.#authenticator.hasLostKey(principal)) return;
      this.#rechecks.delete(recheck);
      onLost(brokerError('keyRetired'));
    };
    this.#rechecks.add(recheck);
    return () => this.#rechecks.delete(recheck);
  }

  #enforce(principal: Client, needs: Needs, request: Named): void {
    const { mode } = this;
    const isEnforced = this.#enforcement.appliesTo(principal, needs);
    if (!isEnforced && mode !== 'observe') return;
    const refusal = this.#permissions.refusalOf(principal, needs);
    if (refusal === null) return;
    if (!isEnforced) this.audit.recordRefusal(principal, 'tolerated', request, refusal);
    else if (mode === 'enforce' || principal.kind === 'user')
      this.refuse(principal, request, refusal);
    else if (mode === 'off')
      this.refuse(
        principal,
        request,
        brokerError('remoteAdministration', { from: principal.from }),
      );
    else {
      const { from, why } = principal;
      this.refuse(
        principal,
        request,
        brokerError('remoteAdministrationUnidentified', { from, why }),
      );
    }
  }

  #needsUserRights(principal: Client, needs: Needs): boolean {
    const isUser =
      principal.kind === 'user'
        ? principal.name !== KEY_USER
        : principal.identifyAgain !== undefined;
    return isUser && this.#enforcement.appliesTo(principal, needs);
  }

  /**
   * Whether this node's copy of the rules is current enough for the request.
   *
   * A node that does not enforce access control may have missed that its group now requires it. A node without a
   * cluster key cannot be in such a group.
   *
   * A node certificate may have been revoked. The raft port accepts it anyway, because the revocation can only arrive
   * from peers.
   */
  #isCovered(principal: Principal, needs: Needs, purpose: Purpose): boolean {
    if (principal.kind === 'node') {
      const isExempt = principal.isPeer === true || principal.keyId !== undefined;
      return isExempt || this.#rules.covers(purpose, this.mode === 'enforce');
    }
    if (this.#needsUserRights(principal, needs))
      return this.#rules.covers(purpose, this.mode === 'enforce');
    if (
      this.keys === null ||
      purpose === 'diagnosis' ||
      this.#enforcement.appliesTo(principal, needs)
    )
      return true;
    return (
      (principal.kind === 'user' && principal.name === KEY_USER) ||
      this.#rules.covers(purpose, false)
    );
  }

  /** Like `require`, for messages that the node pushes to a client. */
  allows(principal: Principal, needs: Needs, request: Named): boolean {
    try {
      // The connection may be older than this node's knowledge of the user.
      this.require(
        principal.kind === 'node' ? principal : identifiedAgain(principal),
        needs,
        request,
      );
      return true;
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      return false;
    }
  }

  /** Authorizes replication, repair and snapshot transfer. @throws BrokerError unauthenticated, forbidden */
  requireNode(principal: Principal, request: Named): void {
    if (principal.kind === 'node') return;
    if (this.#options.requiresNodeCertificate === true && this.#options.refusal == null) {
      this.refuse(principal, request, brokerError('noNodeCertificate'));
    }
    this.requireBulkRead(principal, request);
  }

  /** Authorizes backups and verification. @throws BrokerError unauthenticated, forbidden */
  requireBulkRead(principal: Principal, request: Named): void {
    // Where nodes have no identity, replication passes this check too, so the check must not require a replicated copy
    // that is current.
    this.require(principal, 'operator', request, this.mode === 'enforce' ? 'read' : 'diagnosis');
    if (principal.kind === 'user') this.audit.recordBulkRead(principal, request);
  }

  /** Why `enforce` would refuse the caller; null if it would not. Records nothing. */
  objectionTo(principal: Principal, needs: Needs): BrokerError | null {
    return principal.kind === 'node' ? null : this.#permissions.refusalOf(principal, needs);
  }

  isAdminNetwork(from: string): boolean {
    return this.#enforcement.isAdminNetwork(from);
  }

  /** Records the refusal and throws it. */
  refuse(principal: Principal, request: Named, refusal: BrokerError): never {
    if (principal.kind !== 'node') this.audit.recordRefusal(principal, 'refused', request, refusal);
    throw refusal;
  }

  /**
   * Runs `act` if the caller is permitted, and audits the outcome of administrative requests.
   *
   * @throws BrokerError unauthenticated, forbidden, timeout, and whatever `act` throws
   */
  async withAuthorization<T>(
    claimed: Principal,
    needs: Needs,
    request: Named,
    act: (principal: Principal) => Promise<T>,
    { purpose = 'any', errorOf = () => null }: AuthorizedOptions<T> = {},
  ): Promise<T> {
    const authorized = this.authorize(claimed, needs, request, purpose);
    const principal = authorized instanceof Promise ? await authorized : authorized;
    if (principal.kind === 'node' || !isOperation(needs)) return act(principal);
    return this.audit.run(principal, request, act, errorOf);
  }

  /**
   * Checks the resources that a request reaches indirectly (indirect-needs.ts), after its declared permissions were checked.
   * Rejects with BrokerError unauthenticated or forbidden, or with the error of a failed lookup.
   */
  touching<T>(
    principal: Principal,
    request: BrokerRequest,
    lookup: Lookup,
    act: () => Promise<T>,
  ): Promise<T> {
    const find = touchedBy(request);
    if (find === null || principal.kind !== 'user') return act();
    const needs = BROKER_CALLS.formOf(request).needsOf(request);
    const isEnforced = this.#enforcement.appliesTo(principal, needs);
    const isSuper = this.#permissions.refusalOf(principal, 'operator') === null;
    if (typeof needs === 'string' || isSuper || (!isEnforced && this.mode !== 'observe'))
      return act();
    const authorizeAll = (more: readonly Need[]): Promise<T> => {
      this.require(principal, [...needs, ...more], request, purposeOf(request));
      return act();
    };
    return find(lookup).then(authorizeAll, (error: unknown) => {
      // Observe mode must not change the outcome of a request.
      if (isEnforced || !(error instanceof BrokerError)) throw error;
      return act();
    });
  }
}

function identifiedAgain(principal: Client): Client {
  if (principal.kind === 'user' || principal.identifyAgain === undefined) return principal;
  const { isPortOpen } = principal;
  return { ...principal.identifyAgain(), ...(isPortOpen !== undefined && { isPortOpen }) };
}

/** The gate of a node without access control. */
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
