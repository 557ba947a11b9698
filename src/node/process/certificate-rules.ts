/** Which faults of the certificate in `tls-cert` stop a start, refuse a renewal, or are only reported. */
import { X509Certificate } from 'node:crypto';
import { chainOfPem, hasIssued, labelOf, nameOf } from '../../io/certificate-chain.ts';
import type { Clock } from '../../io/clock.ts';
import { type CertificateUse, faultsOf } from '../../io/node/tls/peer-check.ts';
import type { CertificatePair } from '../../io/x509.ts';
import type { Security } from '../../protocol/requests/security.ts';

export interface CertificateRulesOptions {
  /** null: there is no `tls-ca`. */
  readonly authorities: () => readonly string[] | null;
  readonly modes: () => Pick<Security, 'tlsMode' | 'tlsClientAuth'>;
  /** The advertised hosts; peers connect to the first. */
  readonly hosts: readonly string[];
  readonly isBroker: boolean;
  /** Whether other brokers connect to this one. */
  readonly hasPeers: boolean;
  readonly clock: Clock;
}

export interface CertificateVerdict {
  readonly why: string;
  /**
   * Whether the node cannot take part with this certificate. If false, peers fall back to plain text, or there may be no peers.
   */
  readonly isFatal: boolean;
}

export class CertificateRules {
  readonly #options: CertificateRulesOptions;

  constructor(options: CertificateRulesOptions) {
    this.#options = options;
  }

  /** Returns null if peers accept the certificate, or if their trust is unknown because there is no `tls-ca`. */
  async verdictOn(pair: CertificatePair): Promise<CertificateVerdict | null> {
    const { authorities, modes, hosts, isBroker } = this.#options;
    if (authorities() === null) return null;
    const faults = await this.#faultsOf(pair);
    const needed = this.#neededUses();
    const isAsked = isBroker && modes().tlsClientAuth !== 'off';
    const uses: CertificateUse[] = [...needed, 'server', ...(isAsked ? ['client' as const] : [])];
    for (const use of [...uses, `host ${hosts[0]}` as const]) {
      const why = faults.get(use);
      if (why !== undefined) return { why, isFatal: needed.includes(use) };
    }
    return null;
  }

  /**
   * A renewal must be good for what the node needs, and for all that the current certificate is good for.
   * @returns why it is refused; null if it may be used
   */
  async objectionTo(next: CertificatePair, current: CertificatePair): Promise<string | null> {
    const [faults, before] = [await this.#faultsOf(next), await this.#faultsOf(current)];
    const needed = this.#neededUses();
    const isIdentified = this.#options.isBroker && this.#options.modes().tlsClientAuth !== 'off';
    for (const [use, why] of faults) {
      const matters = isIdentified || (use !== 'client' && use !== 'node');
      if (needed.includes(use) || (matters && !before.has(use))) return why;
    }
    return faults.has('server') ? droppedIssuer(next, current) : null;
  }

  #neededUses(): readonly CertificateUse[] {
    const { authorities, modes, isBroker, hasPeers } = this.#options;
    const { tlsMode, tlsClientAuth } = modes();
    if (authorities() === null) return [];
    if (tlsClientAuth === 'nodes') return isBroker ? ['server', 'client', 'node'] : ['server'];
    return tlsMode === 'required' && hasPeers ? ['server'] : [];
  }

  #faultsOf(pair: CertificatePair) {
    const { authorities, hosts, clock } = this.#options;
    return faultsOf(pair, { authorities: authorities(), hosts, nowMs: clock.wallMs() });
  }
}

/** Clients may trust a root that this process does not know. They still need the intermediates that they had. */
function droppedIssuer(next: CertificatePair, current: CertificatePair): string | null {
  const { path } = chainOfPem(next.cert, []);
  const dropped = chainOfPem(current.cert, []).path.find(
    (each) => each.subject !== each.issuer && hasIssued(each, path.at(-1) ?? path[0]),
  );
  if (dropped === undefined) return null;
  return `The certificate ${labelOf(path[0])} comes without the intermediate "${nameOf(dropped.subject)}": append it to tls-cert`;
}

/** The authorities in `tls-ca` that issued another authority in that file, which makes the issued one redundant. */
export function widerAuthorities(authorities: readonly string[]): readonly string[] {
  const all = authorities.map((pem) => new X509Certificate(pem));
  return all
    .filter((each) => all.some((other) => other.subject !== each.subject && hasIssued(each, other)))
    .map(({ subject }) => nameOf(subject));
}
