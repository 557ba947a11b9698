/** The messages of the workload `bank`. Each one's id is its text, which begins with its ONCE_KEY. */

/** A transfer is `KEY:FROM:TO:AMOUNT`, and a ledger entry `KEY:ACCOUNT:AMOUNT`. */
export const BANK_TOPICS = { transfers: 'bank-transfers', ledger: 'bank-ledger' } as const;

export function entriesOf(transfer: string): readonly string[] {
  const [key, from, to, amount] = transfer.split(':');
  return [`debit-${key}:${from}:-${amount}`, `credit-${key}:${to}:${amount}`];
}
