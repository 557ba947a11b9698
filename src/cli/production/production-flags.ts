/** The options of commands that write machine folders for a production cluster. */
import type { Command } from 'commander';
import { usageError } from '../invocation/cli-error.ts';
import { checkDataDir } from './bootstrap.ts';
import { STATE_DIRECTORY } from './units.ts';

export interface ProductionFlags {
  readonly clusterDir?: string;
  readonly dataDir?: string;
}

export function addProductionOptions(command: Command, byDefault = ''): Command {
  return command
    .option(
      '--cluster-dir <directory>',
      `write machine folders into this directory of \`init --production\`${byDefault}`,
    )
    .option('--data-dir <path>', `where those machines keep data (default: ${STATE_DIRECTORY})`);
}

export function dataDirOf({ dataDir }: ProductionFlags, isProduction: boolean): string {
  if (dataDir === undefined) return STATE_DIRECTORY;
  if (!isProduction) throw usageError('--data-dir needs --cluster-dir');
  checkDataDir(dataDir);
  return dataDir;
}
