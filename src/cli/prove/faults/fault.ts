/** The faults of `prove`, their names, and what can cause them. */

import { usageError } from '../../invocation/cli-error.ts';
import { parseList } from '../../invocation/lists.ts';

export const BREAKS = ['kill', 'pause', 'cut-off', 'power-cut'] as const;
export type Break = (typeof BREAKS)[number];

export interface Fault {
  readonly action: Break | 'transfer';
  readonly whom: 'leader' | 'follower' | 'all';
}

/** A node, or a machine of another server. */
export interface Victim {
  readonly node: string;
  readonly host: string;
  readonly group: string;
}

/** The supervisor of `dev`, or the operator's commands. Results are a clause describing the failure, or null. */
export interface Breaker {
  readonly breaks: readonly Break[];
  /** Whether the fault hits every node on the victim's machine. */
  hitsMachine(action: Break): boolean;
  /** Tries the restore once, on victims that are still whole. */
  rehearse(action: Break, victims: readonly Victim[]): Promise<string | null>;
  apply(action: Break, victims: readonly Victim[], signal: AbortSignal): Promise<string | null>;
  /** Tries until it succeeds or its time is up. Ctrl-C does not end it. */
  restore(action: Break, victims: readonly Victim[]): Promise<string | null>;
}

export interface FaultRecord {
  /** As in --faults, or `watched`. */
  readonly name: string;
  readonly what: string;
  readonly targets: readonly string[];
  /** Since the start of the run, until the cluster was healthy again. */
  readonly beginMs: number;
  readonly endMs: number;
  readonly gapMs: number;
  readonly slowestSendMs: number | null;
  /** Why the fault is no evidence; null if it is. */
  readonly doubt: string | null;
}

const VERBS = {
  kill: 'kill',
  pause: 'pause',
  'cut-off': 'cut off',
  'power-cut': 'cut the power of',
} as const;
const WHOM = { leader: 'the leader', follower: 'a follower', all: 'ALL nodes' } as const;

export function faultName({ action, whom }: Fault): string {
  return whom === 'leader' ? action : `${action}-${whom}`;
}

/** @param knowsRoles another server does not tell which machine leads */
export function faultText({ action, whom }: Fault, knowsRoles: boolean): string {
  const words = knowsRoles || whom === 'all' ? WHOM[whom] : 'a machine';
  return action === 'transfer' ? 'transfer the leadership' : breakText(action, words);
}

export function breakText(action: Break, whom: string): string {
  return `${VERBS[action]} ${whom}`;
}

const FAULTS: readonly Fault[] = [
  { action: 'transfer', whom: 'leader' },
  ...BREAKS.flatMap((action) =>
    (['leader', 'follower', 'all'] as const).map((whom) => ({ action, whom })),
  ),
];

export function parseFaults(text: string): readonly Fault[] {
  return parseList('--faults', text).map((name) => {
    const fault = FAULTS.find((each) => faultName(each) === name);
    if (fault !== undefined) return fault;
    throw usageError(
      `--faults: '${name}' is not a fault`,
      `there are transfer, ${BREAKS.join(', ')}; add -follower or -all to any but the first`,
    );
  });
}
