/** The options that all changes of a broker group share. */

import { type Command, Option } from 'commander';
import { LogIndex } from '../../base/units.ts';
import type { ChangeOptions, JoinTicket } from '../../protocol/admin/admin.ts';
import { ALLOWANCES, type Allowance } from '../../protocol/admin/admin-plan.ts';
import { type Invocation, parseCount, parseDurationMs } from '../invocation/invocation.ts';
import { parseWords } from '../invocation/lists.ts';
import type { WrittenMachine } from '../production/production-directory.ts';

const WAIT_DEFAULT_MS = 5 * 60_000;
/** Copying a whole log can take hours. */
export const WAIT_COPY_MS = 24 * 3_600_000;

export interface ChangeFlags {
  readonly dryRun?: true;
  readonly yes?: true;
  readonly ifConfig?: number;
  readonly ifPlan?: string;
  readonly steal?: true;
  /** true: wait for the default time; false: do not wait. */
  readonly wait?: number | boolean;
  readonly allow?: readonly Allowance[];
}

/** How a command confirms and presents its change. */
export interface ChangeKind {
  /** The word to type as confirmation; null if the change is not destructive. */
  readonly confirm: string | null;
  readonly waitMs?: number;
  /** Risks accepted through dedicated flags such as --allow-even. */
  readonly allow?: readonly Allowance[];
  /** The command accepts risks only through --allow. */
  readonly hasNoRiskFlags?: true;
  /** The command only prints a plan. */
  readonly isPlanOnly?: true;
  /** The command to suggest, if the plan's action omits some of its arguments. */
  readonly typed?: string;
  /** Writes the folder of the new node's machine; without it, a start line is printed. */
  readonly writeFolder?: ((ticket: JoinTicket) => WrittenMachine) | null;
  /** Hint about the next step. */
  readonly next?: string;
}

export function addChangeOptions(command: Command): Command {
  command
    .addOption(brokerGroupOption())
    .option('--dry-run', 'print the plan and all checks, and change nothing')
    .option('--yes', 'do not ask')
    .option('--if-config <n>', 'only if config entry #n is in force', parseConfigIndex)
    .option('--if-plan <hash>', 'only if the plan is still the one with this hash')
    .option('--wait [duration]', 'wait this long for completion (default: 5m)', parseDurationMs)
    .option('--no-wait', 'return once the change has started');
  return addAllowOption(command).option('--steal', 'take over the lock of another operator');
}

export function addAllowOption(command: Command): Command {
  return command.addOption(
    new Option('--allow <risk,...>', 'accept a risk reported by a check')
      .choices(ALLOWANCES)
      .argParser((text) => parseWords('--allow', text, ALLOWANCES, 'a known risk')),
  );
}

export function brokerGroupOption(): Option {
  return new Option('--broker-group, --group <id>', 'broker group, where the cluster has several');
}

const parseConfigIndex = parseCount('--if-config', 0, Number.MAX_SAFE_INTEGER);

export function optionsOf(
  { environment }: Invocation,
  flags: ChangeFlags,
  kind: ChangeKind,
): ChangeOptions {
  const { ifConfig, ifPlan = null, steal } = flags;
  const allow = allowancesOf(flags, kind);
  return {
    actor: environment.actor,
    dryRun: true,
    ifConfig: ifConfig === undefined ? null : LogIndex(ifConfig),
    ifPlan,
    steal: steal === true,
    allow,
  };
}

function allowancesOf(flags: ChangeFlags, kind: ChangeKind): readonly Allowance[] {
  return [...new Set([...(kind.allow ?? []), ...(flags.allow ?? [])])];
}

export function waitOf({ wait }: ChangeFlags, { waitMs }: ChangeKind): number | null {
  if (wait === false) return null;
  return typeof wait === 'number' ? wait : (waitMs ?? WAIT_DEFAULT_MS);
}

const ALLOWANCE_FLAGS: Readonly<Record<Allowance, string>> = {
  evenVoters: '--allow-even',
  belowThree: '--force-below-3',
  lessTolerance: '--allow-less-tolerance',
  planned: '--planned',
  slowDisk: '--allow-slow-disk',
  lessSurvival: '--allow lessSurvival',
  lostEntries: '--allow lostEntries',
};

export function flagOfAllowance(allowance: Allowance): string {
  return ALLOWANCE_FLAGS[allowance];
}
