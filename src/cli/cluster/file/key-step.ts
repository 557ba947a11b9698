/** The `key-generation` of a cluster file. The operator's key file tells how far the rotation has come. */
import type { UserFiles } from '../../invocation/environment.ts';
import { KeyFiles } from '../../production/key-files.ts';
import type { ProductionDirectory } from '../../production/production-directory.ts';
import type { ClusterFile } from './cluster-file.ts';
import type { Drift } from './drift.ts';

/** The rotation comes last: it needs every server, so dead ones must have been replaced. */
export function withKeyStep(
  drift: Drift,
  { archiver, keyGeneration }: ClusterFile,
  directory: ProductionDirectory | undefined,
  files: UserFiles,
): Drift {
  if (keyGeneration === undefined) return drift;
  const { value, line } = keyGeneration;
  if (directory === undefined) {
    const what = 'key-generation requires --cluster-dir; without one, use `mq-raft key rotate`';
    return { ...drift, problems: [...drift.problems, { line, what }] };
  }
  const { exists, keyPath } = directory;
  if (exists ? !new KeyFiles(keyPath, files).isShortOf(value) : value === 1) return drift;
  const words = ['key', 'rotate', '--generation', String(value), '--key-file', keyPath];
  if (archiver !== undefined) words.push('--archiver', archiver.host);
  const { steps, joining, absent, newNameServers } = drift;
  const isNext = [steps, joining, absent, newNameServers].every(({ length }) => length === 0);
  const step = { words, awaits: isNext ? null : 'the steps before', kind: 'key' } as const;
  return { ...drift, steps: [...steps, step] };
}
