/**
 * The security settings in force on this node: its own, but never laxer than its broker group requires.
 *
 * Derived state may lag: it is empty on a new node, and old or missing while a snapshot is installed. So the node also
 * considers the requirement it received at its join or saved before its restart, and uses the newest.
 */
import {
  inForce,
  isStricter,
  NOTHING_REQUIRED,
  type Requirement,
  type Security,
  type SecurityReport,
  securityText,
  shortfallOf,
} from '../../../protocol/requests/security.ts';

export interface NodeSecurityOptions {
  readonly own: () => Omit<SecurityReport, 'required'>;
  /** The setting `require-security`. */
  readonly isRequiring: boolean;
}

export interface Followed {
  readonly state: {
    readonly admin: { readonly required: Requirement | null };
    watch?(listener: () => void): void;
  };
  onApplied(listener: () => void): void;
}

/**
 * Invariant: the version of `#required` never decreases. Once a serving node refuses its callers, only a restart ends
 * that.
 */
export class NodeSecurity {
  readonly #own: NodeSecurityOptions['own'];
  readonly #listeners: ((required: Requirement) => void)[] = [];
  #required: Requirement | null;
  #inForce: Security;
  #refusal: string | null = null;
  #isServing = false;

  constructor({ own, isRequiring }: NodeSecurityOptions) {
    this.#own = own;
    this.#inForce = own().settings;
    this.#required = isRequiring ? { ...requirableOf(this.#inForce), version: 0 } : null;
  }

  get inForce(): Security {
    return this.#inForce;
  }

  /** The refusal that every caller gets while this node cannot meet the requirement; null if it can. */
  get refusal(): string | null {
    return this.#refusal;
  }

  report(): SecurityReport {
    return { ...this.#own(), required: this.#required };
  }

  /** Runs when another requirement has come into force. */
  onChange(listener: (required: Requirement) => void): void {
    this.#listeners.push(listener);
  }

  /** If two requirements have the same version, the later one wins: a recovery may have dropped the first. */
  learn(required: Requirement): void {
    if (required.version < (this.#required?.version ?? 0)) return;
    this.#required = required;
    const report = this.report();
    this.#inForce = inForce(report);
    const shortfall = shortfallOf(report, required);
    if (shortfall !== null) {
      this.#refusal = `This node serves nobody: its broker group requires ${securityText(required)}, and ${shortfall}. Restart it with these settings.`;
    } else if (!this.#isServing) {
      // A node that began to refuse while serving has left the routes, and only a restart brings it back.
      this.#refusal = null;
    }
    for (const listener of this.#listeners) listener(required);
  }

  /** Call before the ports open. A change takes effect on this node before its request is answered. */
  follow(replica: Followed): void {
    let seen: Requirement | null = null;
    const look = (): void => {
      const { required } = replica.state.admin;
      if (required === seen || required === null) return;
      seen = required;
      this.learn(required);
    };
    look();
    this.#isServing = true;
    replica.onApplied(look);
    // A snapshot brings the requirement without an entry.
    replica.state.watch?.(look);
  }
}

function requirableOf(settings: Security): Security {
  const of = (aspect: keyof Security): Security =>
    isStricter(aspect, settings, NOTHING_REQUIRED) ? settings : NOTHING_REQUIRED;
  return {
    accessMode: of('accessMode').accessMode,
    tlsMode: of('tlsMode').tlsMode,
    tlsClientAuth: of('tlsClientAuth').tlsClientAuth,
  };
}
