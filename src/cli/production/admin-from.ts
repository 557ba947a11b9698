/** The `--admin-from` option of the commands that set up a group. */
import { splitList } from '../../base/split-list.ts';
import { BROKERS, isAdminSource } from '../../config/access-settings.ts';
import { usageError } from '../invocation/cli-error.ts';

export const ADMIN_FROM_OPTION = [
  '--admin-from <network,...>',
  "accept administration from these networks, besides the brokers' machines",
] as const;

/** @returns the value of the brokers' `admin-from` setting; empty without the option */
export function adminSourcesOf(option: string | undefined): readonly string[] {
  if (option === undefined) return [];
  const sources = splitList(option.toLowerCase());
  const wrong = sources.find((each) => !isAdminSource(each));
  if (wrong !== undefined) {
    throw usageError(`--admin-from: '${wrong}' is not an IP address or a network like 10.0.0.0/8`);
  }
  return [...new Set([BROKERS, ...sources])];
}

export function adminSourcesNote(sources: readonly string[]): string {
  const accepted = sources.length === 0 ? BROKERS : sources.join(', ');
  return `Without credentials, administration is accepted only from: ${accepted} (--admin-from adds networks)`;
}
