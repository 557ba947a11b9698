/**
 * The account of each broker group is exactly what its log says, message by message, and their sum fits what clients
 * and operators did. It only reads, so it does not change a run.
 */
import type { MemoryReplica } from '../../broker/memory-replica.ts';
import { accountIn, differences, sumOf } from '../../store/account-audit.ts';
import { AccountModel, NO_COUNTS } from '../../store/account-model.ts';
import type { Stage } from '../features/feature.ts';
import { judgeAccount } from '../model/account.ts';
import { TOPICS } from '../world/world.ts';

/** A failover replaces the log of a broker group. */
const MODELS = new WeakMap<MemoryReplica, AccountModel>();

export function auditAccounts({ cluster, ledger }: Stage): void {
  if (ledger.violations.some(({ kind }) => kind === 'miscounted')) return;
  for (const { log, name } of cluster.everStarted.map(({ options }) => options)) {
    const model = MODELS.get(log) ?? new AccountModel();
    MODELS.set(log, model);
    model.follow(log);
    for (const sentence of differences(log.state, model)) {
      ledger.violate('miscounted', `in ${name}, ${sentence}`, null, null);
    }
  }
}

/** At the end of a run. Retired broker groups are in the sums. */
export function judgeAccounts(stage: Stage): void {
  auditAccounts(stage);
  const states = stage.cluster.everStarted.map(({ options }) => options.log.state);
  for (const topic of TOPICS) {
    const parts = states
      .filter((state) => state.topic(topic))
      .map((state) => accountIn(state, topic));
    if (parts.length === 0) continue;
    const groups = parts.flatMap((part) => part.groups);
    judgeAccount(stage.ledger, topic, sumOf(parts.map(({ counts }) => counts)), (name) =>
      sumOf([
        NO_COUNTS,
        ...groups.filter(({ group }) => group === name).map(({ counts }) => counts),
      ]),
    );
  }
}
