/** Phrases about the archive, for `status`, `check` and the page. */
export const ARCHIVE = {
  archiveLag: '{url} is {seconds} s and {entries} entries behind',
  archiverSilent: 'no archiver of {url} has reported for {seconds} s; {entries} entries wait',
  archiveKeepsUp: 'at most {seconds} s behind',
  startArchiver:
    'start mq-raft archive run, or read its log. Until then nothing expires, and the disks fill (docs/operations/archive.md)',
} as const;
