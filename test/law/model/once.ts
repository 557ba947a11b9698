/** On a topic with a period, each key is stored once. These checks know no excuse. */
import { hasEvent, queuedCopiesOf } from './copies.ts';
import type { Copy, Failure, Send } from './facts.ts';
import type { Ledger } from './ledger.ts';

/** The token of a message is its key. Each start of its producer makes another send of it. */
export const KEYED_TOPIC = 'transfers';

const UNDECIDED = 'ONCE_UNDECIDED';

/** At the end, each producer has sent until it heard that its key is stored. */
export function judgeKeys(ledger: Ledger): void {
  const keyed = ledger.sends.filter(({ topic }) => topic === KEYED_TOPIC);
  for (const key of new Set(keyed.map(({ token }) => token))) {
    const sends = keyed.filter(({ token }) => token === key);
    ledger.judges('a key is stored once', null);
    judgeCopies(ledger, sends);
    for (const send of sends) judgeAnswers(ledger, send, sends);
  }
}

function judgeCopies(ledger: Ledger, sends: readonly Send[]): void {
  const queued = sends
    .flatMap((send) => queuedCopiesOf(send).map((copy) => ({ copy, send })))
    .sort((a, b) => a.copy.storedMs - b.copy.storedMs);
  for (const [at, { copy, send }] of queued.entries()) {
    const first = queued.slice(0, at).find((each) => lostMsOf(ledger, each.copy) > copy.storedMs);
    if (first === undefined) continue;
    const places = [first.copy, copy].map((each) => `${each.brokerGroup} (${each.storedMs} ms)`);
    ledger.violate(
      'twice',
      `key ${send.token} is in ${places.join(' and ')}; found`,
      send,
      null,
      first.send,
    );
  }
  const isKept = (copy: Copy) =>
    (!copy.isHeld || hasEvent(copy, 'purge')) && lostMsOf(ledger, copy) === Infinity;
  if (sends.some(({ copies }) => copies.some(isKept))) return;
  ledger.violate(
    'unaccounted',
    `key ${sends[0]!.token} is stored nowhere`,
    sends.at(-1)!,
    null,
    sends[0]!,
  );
}

/** An OK names a record with equal contents, and a conflict needs one with others. */
function judgeAnswers(ledger: Ledger, send: Send, all: readonly Send[]): void {
  const copiesOf = (isEqual: boolean) =>
    all
      .filter(({ amount }) => (amount === send.amount) === isEqual)
      .flatMap(({ copies }) => copies);
  const isNamed = ({ isHeld, queueOffset }: Copy) =>
    isHeld || queueOffset === (send.receipt?.queueOffset ?? queueOffset);
  if (send.okMs !== null && !copiesOf(true).some(isNamed))
    ledger.violate('unaccounted', `the OK for ${send.name} names no equal message`, send, null);
  if (hasConflict(send) && copiesOf(false).length === 0)
    ledger.violate('refused', `${send.name} is in conflict with no message`, send, null);
  const isUndecided = send.failures.some(({ why }) => why.includes(UNDECIDED));
  if (
    isUndecided &&
    !all.some(({ copies, transaction }) => transaction !== null && copies.length > 0)
  )
    ledger.violate('refused', `${send.name} has met no transaction`, send, null);
}

/** Whether `judgeAnswers` judges this refusal. A conflict refuses the whole batch, and names one of its keys. */
export function isAboutKey({ sends }: Ledger, send: Send, { fromMs, host, why }: Failure): boolean {
  if (send.topic !== KEYED_TOPIC) return false;
  const isNamed = ({ failures, token }: Send) =>
    why.includes(conflictOf(token)) &&
    failures.some((each) => each.host === host && each.fromMs === fromMs);
  return why.includes(UNDECIDED) || sends.some(isNamed);
}

export function hasConflict({ failures, token }: Send): boolean {
  return failures.some(({ why }) => why.includes(conflictOf(token)));
}

function conflictOf(key: string): string {
  return `ONCE_CONFLICT: key "${key}"`;
}

/** When the copy vanished with its log. */
function lostMsOf({ lostGroups }: Ledger, { brokerGroup, events }: Copy): number {
  const withGroup = lostGroups.find(({ name }) => name === brokerGroup)?.lostMs;
  return events.find(({ kind }) => kind === 'siteLoss')?.atMs ?? withGroup ?? Infinity;
}
