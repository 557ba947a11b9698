/** The fields by which a command says why messages leave unconsumed. */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { COMMAND_CAUSES } from '../../../../protocol/requests/account.ts';
import { optional, word } from '../../../../protocol/requests/call-fields.ts';
import { field, text, u64 } from '../../../../protocol/wire/record-fields.ts';

export function causeField(number: number) {
  return field(number, optional(word(COMMAND_CAUSES)), { since: LEVEL_OF.account });
}

/** An absent actor means the broker itself. */
export function actorField(number: number) {
  return field(number, optional(text), { since: LEVEL_OF.account });
}

/** When the leader proposed the command. It decides the day on which the command counts. */
export function accountTimeField(number: number) {
  return field(number, optional(u64), { since: LEVEL_OF.account });
}
