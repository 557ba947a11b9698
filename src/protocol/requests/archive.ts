/** What an archiver and the leader of a broker group tell each other (ADR-31). */
import { LEVEL_OF } from '../level-of.ts';
import {
  field,
  fixed32,
  flag,
  list,
  logIndex,
  message,
  text,
  u64,
  type ValueOf,
} from '../wire/record-fields.ts';
import { optional, orNull, term, word } from './call-fields.ts';
import { type AnswerOf, answer, defineRequest, type RequestOf } from './define-request.ts';

/** The last entry that is in the archive and was read back. */
export const archivedEnd = {
  index: field(1, logIndex),
  endOffset: field(2, u64),
  /** The name of the object that describes the entry. */
  manifest: field(3, text),
};

const brokerGroup = { name: field(1, text), isRetired: field(2, flag) };

export const archiveReport = defineRequest('archiveReport', 2016, {
  needs: 'operator',
  since: LEVEL_OF.archive,
  fields: {
    url: field(1, text),
    /** Identifies the archiver's process; empty if the request is only a query. */
    archiver: field(2, text),
    end: field(
      3,
      orNull(message({ ...archivedEnd, headerCrc: field(4, fixed32), clusterId: field(5, text) })),
    ),
    /** The recorded manifest that the archiver has found in its store. Another archive at the same URL lacks it. */
    knownManifest: field(4, text),
    /** The path of the archiver's key file, for the command that `topic purge` prints. */
    keyFile: field(5, optional(text)),
  },
  answer: answer('archiveStanding', 2016, {
    clusterId: field(1, text),
    brokerGroup: field(2, text),
    term: field(3, term),
    /** Everything that was acknowledged by `atMs` lies at or before this entry. */
    lastIndex: field(4, logIndex),
    atMs: field(5, u64),
    firstIndex: field(6, logIndex),
    /** Whether this log has the reported entry. `unknown`: no entry was reported, or it has expired. */
    hasEnd: field(7, word(['unknown', 'yes', 'no'])),
    /** The holder of the lease. `new`: another archiver may have written since this one last had it. */
    turn: field(8, word(['other', 'new', 'same'])),
    /** The setting `archive`. */
    requiredUrl: field(9, text),
    /** Empty if nothing is recorded for this URL. */
    recordedManifest: field(10, text),
    brokerGroups: field(11, list(brokerGroup)),
  }),
  routeBy: 'namedGroup',
});

/** Part of the status of a leader whose cluster has an archive. */
export const archiveLag = {
  url: field(1, text),
  lagEntries: field(2, u64),
  /** The age of the oldest message that is not archived; 0 if all are. */
  lagMs: field(3, u64),
  /** Time since an archiver last reported, or since this node became leader. */
  silentMs: field(4, u64),
  /** The archive has a part of this log. */
  isBegun: field(5, flag),
};

/** Six times what an archiver aims for. */
export const ARCHIVE_LAG_MS_MAX = 60_000;

export function isArchiveBehind({ lagMs, silentMs }: ArchiveLag): boolean {
  return Math.max(lagMs, silentMs) > ARCHIVE_LAG_MS_MAX;
}

export type ArchiveLag = ValueOf<typeof archiveLag>;
export type ArchiveReportRequest = RequestOf<typeof archiveReport>;
export type ArchiveStanding = AnswerOf<typeof archiveReport>;
