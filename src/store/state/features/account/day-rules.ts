/** When the business days begin. The leader works that out from the time zone, so that `apply` depends on no table of zones. */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { field, list, text, u32 } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineCommand } from '../define-command.ts';

const rule = { fromDay: field(1, u32), startMs: field(2, u32), timeZone: field(3, text) };

const dayRulesPutFormat = commandFormat(
  'dayRulesPut',
  149,
  { rules: field(1, list(rule)) },
  { since: LEVEL_OF.businessDay },
);

export const dayRulesPut = defineCommand(dayRulesPutFormat, {
  summary: 'replaces the rules that say when the days of the account begin',
  apply: (tables, { rules }): { readonly kind: 'dayRulesPut' } => {
    tables.calendar.putRules(rules);
    return { kind: 'dayRulesPut' };
  },
  digest: (words) => words.u32(149),
});
