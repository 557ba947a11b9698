/** For `check`: whether this broker group is as the catalogue says. */
import type { Check } from '../../../../protocol/admin/admin-plan.ts';
import type { CatalogueHealth } from '../admin-ports.ts';
import { checkOf } from './check-builder.ts';

/** None if all is well. */
export function catalogueChecks({ trouble, differenceCount }: CatalogueHealth): readonly Check[] {
  if (trouble === '' && differenceCount === 0) return [];
  return [
    checkOf('oneCatalogue', 'warning', {
      observed: trouble || `items that differ from the catalogue: ${differenceCount}`,
      limit: 'every broker group has the same topics, users and settings',
      remedy: '`mq-raft catalogue show`',
    }),
  ];
}
