/** The application's database, which all its producers share: the ledger says how each transaction ended. */
import type { Send } from '../model/facts.ts';
import type { Stamp } from '../model/ledger.ts';
import type { Program } from './program.ts';

export type Outcome = NonNullable<Send['transaction']>['outcome'];

export function decide({ world: { ledger } }: Program, send: Send, outcome: Outcome): void {
  send.transaction = { outcome, atMs: ledger.nowMs() };
  ledger.tell(send, `its local transaction ends: ${outcome}`);
}

export function answerCheck({ host, world: { ledger } }: Program, stamp: Stamp): Outcome {
  const send = ledger.find(stamp);
  if (send === null || send.transaction === null) {
    ledger.violate('notHalf', `${host} was asked about ${send?.name}`, send, null);
    return 'commit';
  }
  ledger.tell(send, `${host} is asked, and says: ${send.transaction.outcome}`);
  return send.transaction.outcome;
}
