/** Marks a directory whose log has committed entries that its broker group lacks, so that every later start leaves the log alone. */
import type { Disk } from '../../../io/disk.ts';
import type { StrandingNote } from '../../../replica/stranding.ts';
import { LogPaths } from '../../../store/log/segments/log-paths.ts';
import { exitWith } from '../../process/exit.ts';
import type { Logger } from '../../process/logger.ts';
import { STRANDED_ADVICE } from '../abstention.ts';

export async function openStrandedNote(
  disk: Disk,
  directory: string,
  logger: Logger,
): Promise<StrandingNote> {
  const path = new LogPaths(directory).stranded;
  const tell = () => logger.error({ event: 'raft.stranded', directory }, STRANDED_ADVICE);
  const isWritten = (await disk.sizeOf(path)) !== null;
  if (isWritten) tell();
  return {
    isWritten,
    write: () =>
      void disk.writeFile(path, Buffer.from(`${STRANDED_ADVICE}\n`)).then(tell, exitWith),
  };
}
