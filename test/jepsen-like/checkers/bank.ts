/** Every replica has each transfer, its debit and its credit exactly once, and the balances add up. Nothing is excused. */
import { BANK_TOPICS, entriesOf } from '../history/bank.ts';
import type { Evidence } from '../history/evidence.ts';
import { isVerb } from '../history/operation.ts';
import { type Anomaly, type Verdict, verdictOf } from './verdict.ts';

export function checkBank({ faults, operations, places, replicas }: Evidence): Verdict {
  const sends = operations.filter(isVerb('send'));
  const acknowledgedIn = (topic: string) =>
    sends
      .filter(({ action, outcome }) => outcome === 'ok' && action.topic === topic)
      .flatMap(({ action }) => action.messages.map(({ id }) => id));
  const [relayed, booked] = [
    acknowledgedIn(BANK_TOPICS.transfers),
    acknowledgedIn(BANK_TOPICS.ledger),
  ];
  const transfers = [...new Set(relayed)];
  const entries = transfers.flatMap(entriesOf);
  const anomalies = replicas.flatMap(({ node }) => {
    const storedIn = (topic: string) =>
      places.filter((place) => place.node === node && place.topic === topic).map(({ id }) => id);
    const ledger = storedIn(BANK_TOPICS.ledger);
    return [
      ...miscounted(transfers, storedIn(BANK_TOPICS.transfers)),
      ...miscounted(entries, ledger),
      ...unbalanced(entries, ledger),
    ].map(({ kind, what }) => ({ kind, what: `${node}: ${what}` }));
  });
  // Every repeat of this workload has equal contents.
  for (const { error } of sends) {
    if (error?.includes('ONCE_CONFLICT')) anomalies.push({ kind: 'false-conflict', what: error });
  }
  return verdictOf('bank', anomalies, {
    transfers: transfers.length,
    repeatedTransfers: relayed.length - transfers.length,
    repeatedEntries: booked.length - new Set(booked).size,
    killedHandlers: faults.filter(({ kind }) => kind === 'killHandler').length,
  });
}

function miscounted(expected: readonly string[], stored: readonly string[]): readonly Anomaly[] {
  const known = new Set(expected);
  const counts = new Map(expected.map((id) => [id, 0]));
  for (const id of stored) counts.set(id, (counts.get(id) ?? 0) + 1);
  return [...counts].flatMap(([id, count]): Anomaly[] => {
    if (!known.has(id)) return [{ kind: 'phantom', what: `${id} has no acknowledged transfer` }];
    const what = `${id} is stored ${count} times`;
    return count === 1 ? [] : [{ kind: count === 0 ? 'lost-write' : 'duplicate', what }];
  });
}

function unbalanced(expected: readonly string[], stored: readonly string[]): readonly Anomaly[] {
  const balances = balancesOf(stored);
  return [...balancesOf(expected)].flatMap(([account, due]): Anomaly[] => {
    const balance = balances.get(account) ?? 0;
    const what = `account ${account} has ${balance} instead of ${due}`;
    return balance === due ? [] : [{ kind: 'wrong-balance', what }];
  });
}

function balancesOf(entries: readonly string[]): ReadonlyMap<string, number> {
  const balances = new Map<string, number>();
  for (const [, account = '', amount] of entries.map((entry) => entry.split(':')))
    balances.set(account, (balances.get(account) ?? 0) + Number(amount));
  return balances;
}
