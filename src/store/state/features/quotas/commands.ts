/** Quotas are settings of the group. What has been used of them is not in the log. */
import { quotaFields } from '../../../../protocol/requests/quotas.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineCommand } from '../define-command.ts';

export const quotaPut = defineCommand(commandFormat('quotaPut', 132, quotaFields, { since: 2 }), {
  summary: 'sets one limit of a user, topic or consumer group; 0 removes it',
  apply: (tables, command): { readonly kind: 'quotaPut' } => {
    tables.quotas.put(command);
    return { kind: 'quotaPut' };
  },
  digest: (words) => words.u32(132),
});
