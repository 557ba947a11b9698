/** Records in the account that purged messages were replayed. */
import { BROKER_GROUP_NAME } from '../../../../base/broker-group-name.ts';
import {
  ACCOUNT_LIMITS,
  type InheritedRow,
  type Loss,
  type LossesMendRequest,
} from '../../../../protocol/requests/account.ts';
import { PUT_BACK_LIMITS } from '../../../../protocol/requests/put-back.ts';
import { inheritedAccounts } from '../../../../store/state/features/account/inherited.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { checkTopicName, topicOfLiteHome } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import { PART } from '../account/final-account.ts';
import { keepAccountRows } from '../account/inherited.ts';

/** @throws BrokerError, LeadershipLost */
export async function mendLosses(context: GroupContext, request: LossesMendRequest): Promise<void> {
  const { brokerGroups, groupId, proposer, state } = context;
  const { origin, topic } = request;
  checkTopicName(topic);
  const isKnown = origin === groupId || brokerGroups().groups.includes(origin);
  const isRetired = BROKER_GROUP_NAME.test(origin) && Boolean(state.listedGroup(origin)?.heir);
  if (!(isKnown || isRetired) || request.losses.length > ACCOUNT_LIMITS.pageCountMax)
    throw new BrokerError(
      'badRequest',
      'These losses do not belong to a broker group of this cluster.',
    );
  const keeper = (isRetired && state.successorsOf(origin).at(-1)) || origin;
  if (keeper !== groupId) {
    await brokerGroups().ask(keeper, request, PUT_BACK_LIMITS.passMs);
    return;
  }
  const term = proposer.requireTerm();
  if (isRetired) {
    for (const row of inheritedRowsOf(context, request))
      await keepAccountRows(context, term, { brokerGroup: origin, isFirst: false, rows: [row] });
    return;
  }
  const losses = request.losses.filter(({ number }) => {
    const lostIn = state.tables.losses.keyOf(number)?.topic ?? '';
    return (topicOfLiteHome(lostIn) ?? lostIn) === topic;
  });
  if (losses.length > 0) await proposer.proposeCommand(term, { kind: 'lossesMend', losses });
}

function* inheritedRowsOf(
  { state }: GroupContext,
  { losses, origin, topic }: LossesMendRequest,
): Generator<InheritedRow> {
  for (const { doneOffset, madeGoodCount: count, number } of losses) {
    const key = { part: PART.loss, topic, group: '', number };
    const row = state.rows(inheritedAccounts).get({ brokerGroup: origin, ...key });
    const loss: Loss | null = row && JSON.parse(row.json);
    if (loss?.places === undefined || count <= (loss.madeGoodCount ?? 0)) continue;
    const madeGoodCount = Math.min(count, loss.messageCount);
    const places = { ...loss.places, doneOffset };
    yield { ...key, json: JSON.stringify({ ...loss, madeGoodCount, places }) };
  }
}
