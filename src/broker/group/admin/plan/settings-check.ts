/** A backup of 0.3.0 or earlier has no settings, so the files of the new nodes decide what `resume` lets expire. */

import type { Check } from '../../../../protocol/admin/admin-plan.ts';
import { verbatim, worded } from '../../../../protocol/failures/reasons.ts';
import type { GroupView } from '../view/group-view.ts';
import { checkOf } from './check-builder.ts';

export function unrecordedRetentionChecks({ members }: GroupView): readonly Check[] {
  const values = members.flatMap(({ nodeId, health }) =>
    (health?.unrecorded?.settings ?? [])
      .filter(({ key }) => key.startsWith('retention-'))
      .map(({ key, value }) => `${nodeId}: ${key} ${value}`),
  );
  if (values.length === 0) return [];
  const words = { limit: worded('needsRecordedRetention'), remedy: worded('recordSettings') };
  return [checkOf('sameSettings', 'warning', { observed: verbatim(values.join('; ')), ...words })];
}
