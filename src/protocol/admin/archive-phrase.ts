/** The lag of an archive in words, for `status`, `check` and the page. */
import { type Worded, worded } from '../failures/reasons.ts';
import { ARCHIVE_LAG_MS_MAX, type ArchiveLag } from '../requests/archive.ts';

export function archivePhrase({ url, lagEntries: entries, lagMs, silentMs }: ArchiveLag): Worded {
  return silentMs > ARCHIVE_LAG_MS_MAX
    ? worded('archiverSilent', { url, entries, seconds: Math.round(silentMs / 1000) })
    : worded('archiveLag', { url, entries, seconds: Math.round(lagMs / 1000) });
}
