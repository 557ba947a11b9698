/** The check that the archive of a cluster keeps up. */
import type { Check } from '../../../../protocol/admin/admin-plan.ts';
import { archivePhrase } from '../../../../protocol/admin/archive-phrase.ts';
import { worded } from '../../../../protocol/failures/reasons.ts';
import {
  ARCHIVE_LAG_MS_MAX,
  type ArchiveLag,
  isArchiveBehind,
} from '../../../../protocol/requests/archive.ts';
import { checkOf } from './check-builder.ts';

export function archiveCheck(lag: ArchiveLag): Check {
  return checkOf('archive', isArchiveBehind(lag) ? 'failed' : 'ok', {
    observed: archivePhrase(lag),
    limit: worded('archiveKeepsUp', { seconds: ARCHIVE_LAG_MS_MAX / 1000 }),
    remedy: worded('startArchiver'),
  });
}
