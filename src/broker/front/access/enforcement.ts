/** Which requests need permission, by the access mode and the caller's address. */
import type { Needs } from '../../../protocol/security/access.ts';
import {
  type AddressRange,
  isInAnyRange,
  isLoopback,
} from '../../../protocol/security/address-range.ts';
import type { AccessMode } from '../../common/broker-api.ts';
import type { Client, Principal } from './authenticator.ts';
import type { BrokerMachines } from './broker-machines.ts';
import type { Permissions, PermissionsOptions } from './permissions.ts';

export interface EnforcementOptions extends Pick<PermissionsOptions, 'refusal'> {
  /** Read for each request, like `requiresNodeCertificate`: the broker group's requirement can change at run time. */
  readonly mode: AccessMode;
  /** Networks that may administer without credentials, unless the mode is `enforce`. */
  readonly adminFrom?: readonly AddressRange[];
  /** `admin-from` includes `brokers`. */
  readonly isAdminFromBrokers?: boolean;
  /** This machine's IP addresses. Local tools that follow routes connect from these, not from loopback. */
  readonly ownAddresses?: readonly string[];
}

const CHANGING = ['create', 'update', 'delete'];

export class Enforcement {
  readonly #options: EnforcementOptions;
  readonly #permissions: Permissions;
  readonly #adminFrom: readonly AddressRange[];
  #brokers: Pick<BrokerMachines, 'has'> | null = null;

  constructor(options: EnforcementOptions, permissions: Permissions) {
    this.#options = options;
    this.#permissions = permissions;
    this.#adminFrom = options.adminFrom ?? [];
  }

  get mode(): AccessMode {
    return this.#options.refusal == null ? this.#options.mode : 'enforce';
  }

  get hasAdminNetworks(): boolean {
    return this.#adminFrom.length > 0;
  }

  recogniseBrokers(brokers: Pick<BrokerMachines, 'has'>): void {
    this.#brokers = brokers;
  }

  /** The caller of administration on the raft port. Brokers forward it there, and may have no credentials (ADR-12). */
  async onRaftPort(principal: Principal): Promise<Principal> {
    if (principal.kind === 'node' || this.mode === 'enforce' || this.isAdminNetwork(principal.from))
      return principal;
    if (this.#isRestricted && this.#options.isAdminFromBrokers !== true) return principal;
    // Sufficient credentials save the lookup.
    if (this.#permissions.refusalOf(principal, 'operator') === null) return principal;
    return { ...principal, isPortOpen: (await this.#brokers?.has(principal.from)) ?? false };
  }

  isAdminNetwork(from: string): boolean {
    const { ownAddresses = [] } = this.#options;
    return isLoopback(from) || ownAddresses.includes(from) || isInAnyRange(from, this.#adminFrom);
  }

  appliesTo(principal: Client, needs: Needs): boolean {
    return this.mode === 'enforce' || (isOperation(needs) && !this.#mayAdminister(principal));
  }

  /** Whether the caller's address alone permits administration. */
  #mayAdminister({ from, isPortOpen = !this.#isRestricted }: Client): boolean {
    return isPortOpen || this.isAdminNetwork(from);
  }

  get #isRestricted(): boolean {
    // With `brokers`, the listed networks need not cover the members, so they cannot restrict replication.
    const isListComplete = this.#adminFrom.length > 0 && this.#options.isAdminFromBrokers !== true;
    return this.mode === 'local-admin' || isListComplete;
  }
}

/** Administration: it changes more than messages and offsets, or shows what only super users see. */
export function isOperation(needs: Needs): boolean {
  if (typeof needs === 'string') return needs === 'operator';
  // A request that a read permission allows is not administration, even if the delete permission allows it too.
  return needs.some(({ anyOf }) => anyOf.every((action) => CHANGING.includes(action)));
}
