/** Until the cluster has recorded a setting, another leader may bring another value of it. */

import type { Check } from '../../../../protocol/admin/admin-plan.ts';
import type { NodeHealth } from '../../../../protocol/admin/admin-report.ts';
import { verbatim, worded } from '../../../../protocol/failures/reasons.ts';
import { checkOf } from './check-builder.ts';

/**
 * @param namedKeys listed even if all members agree on them
 * @returns undefined if there is nothing to list
 */
export function sameSettingsCheck(
  healths: readonly NodeHealth[],
  namedKeys: readonly string[] = [],
): Check | undefined {
  const reporting = healths.filter(({ unrecorded }) => unrecorded !== undefined);
  const ownValue = ({ unrecorded }: NodeHealth, key: string) =>
    unrecorded?.settings.find((row) => row.key === key)?.value;
  const differences = (reporting[0]?.unrecorded?.settings ?? []).flatMap(({ key }) => {
    const values = reporting.map((health) => ownValue(health, key));
    // A member without the key has applied its record, which the others will soon do.
    if (values.includes(undefined)) return [];
    if (new Set(values).size < 2 && !namedKeys.includes(key)) return [];
    return `${key}: ${reporting.map(({ nodeId }, at) => `${nodeId}=${values[at]}`).join(' ')}`;
  });
  if (differences.length === 0) return undefined;
  return checkOf('sameSettings', 'warning', {
    observed: verbatim(differences.join('; ')),
    limit: worded('needsSameSettings'),
    remedy: worded('recordSettings'),
  });
}
