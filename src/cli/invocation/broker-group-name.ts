import { BROKER_GROUP_NAME, BROKER_GROUP_NAME_RULE } from '../../base/broker-group-name.ts';
import { usageError } from './cli-error.ts';

/** Parses the option `--group-id`. */
export function parseGroupId(name: string): string {
  if (BROKER_GROUP_NAME.test(name)) return name;
  throw usageError(`--group-id '${name}' is not ${BROKER_GROUP_NAME_RULE}`);
}
