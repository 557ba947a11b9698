/** The size of a local cluster: what was asked for, or what its directory has. It is fixed when the cluster is made. */
import { CliError } from '../../cli/invocation/cli-error.ts';
import type { DevOptions } from '../../cli/invocation/environment.ts';
import { CLI_EXIT } from '../../cli/invocation/exit-codes.ts';
import { plural } from '../../cli/output/text.ts';
import type { DevDirectory } from './dev-directory.ts';
import { NODE_COUNT_DEFAULT } from './plan.ts';

/** @param shown the directory as the user knows it @throws CliError if the directory holds a cluster of another size */
export function sizeOf(directory: DevDirectory, options: DevOptions, shown: string) {
  const record = directory.record();
  const ids = record?.nodes.map(({ id }) => id) ?? directory.nodeFolders();
  const groups = new Set(record?.nodes.map(({ group }) => group)).size || 1;
  const standbys = ids.filter((id) => id.startsWith('s')).length / groups;
  const nodes = ids.length / groups - standbys;
  const nodeCount = options.nodeCount ?? (nodes > 0 ? nodes : NODE_COUNT_DEFAULT);
  const groupCount = options.groupCount ?? groups;
  const standbyCount = options.standbyCount ?? standbys;
  const refusal = (held: string, parts: string, flag: string) =>
    new CliError({
      exit: CLI_EXIT.refused,
      what: `${shown} holds ${held}`,
      why: `the ${parts} are fixed when it is created`,
      todo: `${flag}, or another --dir, or --wipe to delete what it holds`,
    });
  if (nodes === 0) return { nodeCount, groupCount, standbyCount };
  if (nodeCount !== nodes) {
    const held = `a cluster of ${nodes}, not of ${nodeCount}`;
    throw refusal(held, 'members of a broker group', `--nodes ${nodes}`);
  }
  if (groupCount !== groups) {
    const held = `${plural(groups, 'broker group')}, not ${groupCount}`;
    throw refusal(held, 'broker groups of a local cluster', `--groups ${groups}`);
  }
  if (standbyCount !== standbys) {
    const held = `${plural(standbys, 'standby')}, not ${standbyCount}`;
    throw refusal(held, 'standbys of a local cluster', 'no --standby');
  }
  return { nodeCount, groupCount, standbyCount };
}
