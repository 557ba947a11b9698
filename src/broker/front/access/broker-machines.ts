/** Recognises the machines of the cluster's brokers by IP address, for clusters whose nodes have no identities (ADR-12). */
import type { Clock } from '../../../io/clock.ts';
import { ipOfPeer } from './authenticator.ts';
import { ACCESS_LIMITS as LIMITS } from './limits.ts';

export interface BrokerMachinesOptions {
  /** Source `ip:port` of each admitted replication stream. With NAT or several interfaces it is not the advertised one. */
  readonly connected: () => readonly string[];
  /** Raft `host:port` of the members of this group. */
  readonly members: () => readonly string[];
  /** Raft `host:port` of the members of the other groups, fresh from the name servers. */
  readonly others: () => Promise<readonly string[]>;
  /** All IP addresses of a host; null if the lookup fails. */
  readonly resolve: (host: string) => Promise<readonly string[] | null>;
  readonly clock: Clock;
}

/** Invariant: at most one refresh runs at a time. A refresh drops the hosts that are no longer listed. */
export class BrokerMachines {
  readonly #options: BrokerMachinesOptions;
  readonly #ipsByHost = new Map<string, readonly string[]>();
  #refreshedAtMs = Number.NEGATIVE_INFINITY;
  #refreshing: Promise<void> | null = null;

  constructor(options: BrokerMachinesOptions) {
    this.#options = options;
  }

  /** An unknown address causes a new lookup, so a broker that has just joined or moved is recognised. */
  async has(ip: string): Promise<boolean> {
    const { clock } = this.#options;
    if (this.#isConnected(ip)) return true;
    const ageMs = clock.monotonicMs() - this.#refreshedAtMs;
    if (ageMs < LIMITS.brokerAddressAgeMsMax && this.#isListed(ip)) return true;
    this.#refreshing ??= this.#refresh(LIMITS.brokerLookupPauseMs - ageMs);
    await this.#refreshing;
    return this.#isListed(ip) || this.#isConnected(ip);
  }

  #isConnected(ip: string): boolean {
    return this.#options.connected().some((peer) => ipOfPeer(peer) === ip);
  }

  #isListed(ip: string): boolean {
    return [...this.#ipsByHost.values()].some((ips) => ips.includes(ip));
  }

  /** Resolves when the lookups end or time out. The next refresh starts only after they end. */
  async #refresh(pauseMs: number): Promise<void> {
    const { clock } = this.#options;
    if (pauseMs > 0) await new Promise<void>((resolve) => clock.setTimer(pauseMs, resolve));
    await new Promise<void>((resolve) => {
      const timer = clock.setTimer(LIMITS.brokerLookupMsMax, resolve);
      // The sources report outages as values, so a rejection is a bug and ends the process.
      void this.#lookUp().then(() => {
        timer.cancel();
        this.#refreshedAtMs = clock.monotonicMs();
        this.#refreshing = null;
        resolve();
      });
    });
  }

  async #lookUp(): Promise<void> {
    const { members, others } = this.#options;
    const resolveAll = (all: readonly string[]) =>
      Promise.all(all.map((each) => this.#resolve(each)));
    const hosts = (await Promise.all([resolveAll(members()), others().then(resolveAll)])).flat();
    for (const host of this.#ipsByHost.keys()) {
      if (!hosts.includes(host)) this.#ipsByHost.delete(host);
    }
  }

  /** A host keeps its addresses while DNS fails. @returns the host */
  async #resolve(address: string): Promise<string> {
    const host = ipOfPeer(address);
    const ips = await this.#options.resolve(host);
    if (ips !== null) this.#ipsByHost.set(host, ips);
    return host;
  }
}
