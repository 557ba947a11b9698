/** Consumer groups whose dead letters hold their message group. order.ts judges that nothing overtakes such a letter. */
import type { ConsumerGroup } from '../clients/consumer-group.ts';
import type { KnownLetter } from '../clients/operator.ts';
import { LETTER_HOLDS as NAME } from '../model/facts.ts';
import type { Feature, Stage } from './feature.ts';

export const LETTER_HOLDS: Feature = { name: NAME, marks: ['hold discarded'] };

/** The feature `replay` ends holds too. A message may fail for ever, so in the calm the operator discards them all. */
export async function discardHolds(
  { isCalm, ledger, operator, random, saw }: Stage,
  { name: group, reader }: ConsumerGroup,
  letters: readonly KnownLetter[],
): Promise<void> {
  for (const { brokerGroup, letter, seen, send } of letters) {
    if (letter.isHolding !== true) continue;
    saw(NAME);
    if (!isCalm && random.chance(2, 3)) continue;
    ledger.accountOf(reader, send).discardedMs ??= ledger.nowMs();
    const order = { group, offsets: [letter.letterOffset], copyTo: null, isRepeated: false };
    const runId = `discard ${ledger.nowMs()}`;
    const request = { kind: 'deadLetterReplay', ...order, runId, isDiscard: true } as const;
    const answer = await operator.ask(request, brokerGroup);
    seen.isReplayed ||= answer !== null;
    ledger.tell(send, `${group} has letter ${letter.letterOffset} discarded: ${answer?.outcomes}`);
    saw('hold discarded');
  }
}
