/** The application's database, which all its producers share: the ledger says how each transaction ended. */

import { hasEvent } from '../model/copies.ts';
import { isPassingLost } from '../model/duplicates.ts';
import { ANSWER_MS_MAX, type Send } from '../model/facts.ts';
import type { Ledger, Stamp } from '../model/ledger.ts';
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
  judgeQuestion(ledger, send, stamp, host);
  ledger.tell(send, `${host} is asked, and says: ${send.transaction.outcome}`);
  return send.transaction.outcome;
}

/** Each try may have left a half message, so only the commit of the one half message of this try ends the questions. */
function judgeQuestion(ledger: Ledger, send: Send, { bornMs }: Stamp, host: string): void {
  const own = send.copies.filter((copy) => copy.role === 'original' && copy.bornMs === bornMs);
  const commits = own.filter(
    ({ isHeld, storedMs }) => !isHeld && storedMs < ledger.nowMs() - ANSWER_MS_MAX,
  );
  const isUndone = commits.every(
    (copy) => hasEvent(copy, 'siteLoss') || isPassingLost(ledger, copy),
  );
  const another = own.filter(({ isHeld }) => isHeld).length > 1 ? 'halfMessageDue' : null;
  const excuse = commits.length === 0 ? null : isUndone ? 'decisionLost' : another;
  if (ledger.judges('only an open transaction is checked', excuse) && commits.length > 0)
    ledger.violate('notHalf', `${host} was asked about ${send.name} after its commit`, send, null);
}
