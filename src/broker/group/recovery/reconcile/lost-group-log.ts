/** The heir of a broker group that was declared lost reconciles that group's log as it would a lost part of its own. */
import { clusterNameOf } from '../../../../base/cluster-name.ts';
import { Term } from '../../../../base/units.ts';
import { FAIL_OVERS_MAX } from '../../../../protocol/fork-offsets.ts';
import type { LostResendRequest, TermHistory } from '../../../../protocol/requests/reconcile.ts';
import { firstTermOf } from '../../../../raft/incarnation.ts';
import { histories, partsOf } from '../../../../store/state/features/placement/histories.ts';
import { isLost, lostGroups } from '../../../../store/state/features/placement/lost-groups.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import type { GroupContext } from '../../core/context.ts';
import { notLost } from './lost-records.ts';

/**
 * Higher than any real term. The records of resent ranges shift the terms of each lost broker group by a multiple of
 * this.
 */
const TERMS_PER_LOG = firstTermOf(FAIL_OVERS_MAX + 1);

export function historyOfLost(context: GroupContext, brokerGroup: string): TermHistory {
  const { replica, state } = context;
  lossOf(context, brokerGroup);
  const name = clusterNameOf(replica.status().clusterId);
  const ids = [...state.rows(histories).rows({ brokerGroup })].flatMap(({ clusterId, isFormer }) =>
    isFormer ? [] : partsOf(clusterId).id,
  );
  const clusterId = ids.find((id) => clusterNameOf(id) === name) ?? name;
  return { kind: 'termHistory', clusterId, groupId: brokerGroup, runs: [], isLost: true };
}

/** The lost log diverges from this one where this group learned of the loss. */
export function inOwnLog(context: GroupContext, request: LostResendRequest): LostResendRequest {
  const { lostGroup, lostTerm, passedBy = [] } = request;
  if (lostGroup === undefined || passedBy.length > 0) return request;
  if (lostTerm >= TERMS_PER_LOG) throw notLost(`no log has term ${lostTerm}`);
  const { number, offset } = lossOf(context, lostGroup);
  return { ...request, lostTerm: Term(number * TERMS_PER_LOG + lostTerm), forkOffset: offset };
}

/** @throws BrokerError unless this group is the heir, and has settled the loss */
function lossOf({ catalogue, groupId, state }: GroupContext, brokerGroup: string) {
  if (!isLost(state.tables, brokerGroup)) {
    throw new BrokerError('forbidden', 'That broker group has not been declared lost.');
  }
  const [loss, listed] = [
    state.rows(lostGroups).get({ brokerGroup }),
    state.listedGroup(brokerGroup),
  ];
  if (catalogue.isHere && loss?.isSettled === true && listed !== null)
    return { number: listed.number, offset: loss.offset };
  const message = `${groupId} has not taken over from ${brokerGroup}. Repeat: mq-raft cluster declare-lost ${brokerGroup}`;
  throw new BrokerError('forbidden', message);
}
