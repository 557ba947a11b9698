/** Nothing is stored, delivered or changed for a user after its removal, and nobody is turned away who has the right. */
import type { Ledger } from './ledger.ts';

export interface Attempt {
  readonly what: 'store' | 'receive' | 'pull' | 'change';
  readonly nodeId: string;
  /** When it was asked for, or when the newest message that it got was sent. */
  readonly fromMs: number;
  readonly untilMs: number;
  /** `denied`: a final refusal of the user. `failed`: any other error, no answer, or no message. */
  readonly outcome: 'served' | 'denied' | 'failed';
}

export interface Grant {
  readonly user: string;
  /** When the command was given that takes the right away. */
  revokingMs: number;
  /** When it was acknowledged. */
  revokedMs: number;
  /** How long after that the manual lets an attempt succeed. */
  boundMs: Readonly<Record<Attempt['what'], number>>;
}

/** Every attempt begins after the grant was acknowledged. */
export function judgeAttempt(ledger: Ledger, grant: Grant, attempt: Attempt): void {
  const { fromMs, nodeId, outcome, untilMs, what } = attempt;
  const subject = `the ${what} of ${grant.user} at ${nodeId} from ${fromMs} ms`;
  if (untilMs < grant.revokingMs) {
    ledger.judges('a valid user is not denied', null);
    if (outcome === 'denied') ledger.violate('lockedOut', `${subject} was denied`, null, null);
    return;
  }
  const boundMs = grant.boundMs[what];
  const excuse = fromMs <= grant.revokedMs + boundMs ? 'revocationUnderWay' : null;
  if (ledger.judges('a removed user is not served', excuse) && outcome === 'served')
    ledger.violate(
      'revoked',
      `${subject}, removed at ${grant.revokedMs} ms, was served`,
      null,
      null,
    );
}
