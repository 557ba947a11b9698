import { SITE_NAME } from '../../raft/sites.ts';
import { usageError } from './cli-error.ts';

/** @throws CliError (usage) unless `name` is valid for a region or a zone */
export function siteNameOf(flag: string, name: string): string {
  if (SITE_NAME.test(name)) return name;
  throw usageError(`${flag}: '${name}' is not a valid name`, '1 to 64 of A-Z a-z 0-9 _ -');
}
