/**
 * The `--admin-from` option of the commands that set up a group. It is off by default: scripts written for 0.1.0 set up
 * a group and then administer it from another machine (ADR-12).
 */
import { BROKERS, isAdminSource } from '../../config/access-settings.ts';
import { usageError } from '../invocation/cli-error.ts';

export const ADMIN_FROM_OPTION = [
  '--admin-from <networks>',
  "accept administration only from the brokers' machines and these networks; 'brokers' adds none",
] as const;

/** @returns the value of the brokers' `admin-from` setting; empty without the option */
export function adminSourcesOf(option: string | undefined): readonly string[] {
  if (option === undefined) return [];
  const sources = option
    .toLowerCase()
    .split(/[\s,]+/)
    .filter((each) => each !== '');
  const wrong = sources.find((each) => !isAdminSource(each));
  if (wrong !== undefined) {
    throw usageError(`--admin-from: '${wrong}' is not an IP address or a network like 10.0.0.0/8`);
  }
  return [...new Set([BROKERS, ...sources])];
}

export function adminSourcesNote(sources: readonly string[]): string {
  return sources.length === 0
    ? 'Any machine that reaches a raft port can administer this broker group; --admin-from brokers prevents that.'
    : `Administration is accepted only from: ${sources.join(', ')} (--admin-from adds networks)`;
}
