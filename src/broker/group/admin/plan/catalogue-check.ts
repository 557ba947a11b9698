/** Tells `check` whether this broker group agrees with the catalogue. */

import type { Check } from '../../../../protocol/admin/admin-plan.ts';
import { verbatim, worded } from '../../../../protocol/failures/reasons.ts';
import type { CatalogueHealth } from '../admin-ports.ts';
import { checkOf } from './check-builder.ts';

/** Returns no checks if all is well. */
export function catalogueChecks({
  trouble,
  reason,
  differenceCount,
}: CatalogueHealth): readonly Check[] {
  if (trouble === '' && differenceCount === 0) return [];
  return [
    checkOf('oneCatalogue', 'warning', {
      observed:
        trouble !== ''
          ? { message: trouble, reason }
          : worded('catalogueDiffers', { count: differenceCount }),
      limit: worded('needsOneCatalogue'),
      remedy: verbatim('`mq-raft catalogue show`'),
    }),
  ];
}
