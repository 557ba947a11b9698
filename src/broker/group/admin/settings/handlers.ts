/** Lists and changes the settings. A change reaches the catalogue first (../catalogue/changes.ts). */

import {
  declarationOf,
  isSettingKey,
  levelOfSetting,
  rowsOfValues,
  type SettingKey,
  valueOfText,
  wordedValueProblem,
} from '../../../../protocol/cluster-settings.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { worded } from '../../../../protocol/failures/reasons.ts';
import { ACCOUNT_LIMITS } from '../../../../protocol/requests/account.ts';
import { joinedPlan } from '../../../../protocol/requests/discards.ts';
import type {
  SettingDescription,
  SettingPlan,
  SettingPutRequest,
} from '../../../../protocol/requests/settings.ts';
import { OF_CLUSTER, settingRows } from '../../../../store/state/features/settings/settings.ts';
import { detailsOf } from '../../../../store/state/tables/admin/formats.ts';
import { quoted } from '../../../common/names.ts';
import { countAtChange, requireConfirmed } from '../../core/consume/discards.ts';
import type { GroupContext } from '../../core/context.ts';
import { type Handlers, read, type ServeContext } from '../../core/leader/handlers.ts';
import { commandRecord, FeatureNotYet } from '../../core/leader/proposer.ts';
import { topicNotFound } from '../../core/metadata/metadata.ts';
import type { RetentionBounds } from '../../messaging/retention/retention.ts';
import { askOthers } from '../../topology/management/discard-plans.ts';
import { deletionPlan, NO_DELETION } from './deletion-plan.ts';

export function settingHandlers(
  context: GroupContext,
  bounds: RetentionBounds,
): Handlers<'settingPut' | 'settingList'> {
  return {
    settingPut: read(async (request, call) => ({
      kind: 'settingPut',
      // A command asks every broker group at once, and each passes the change to the catalogue.
      plans: [
        await (request.isDryRun
          ? put(context, bounds, request, call)
          : context.locks.withLock('settings: change', () => put(context, bounds, request, call))),
      ],
    })),
    settingList: read(() => ({ kind: 'settings', settings: list(context) })),
  };
}

async function put(
  context: GroupContext,
  bounds: RetentionBounds,
  request: SettingPutRequest,
  call: ServeContext,
): Promise<SettingPlan> {
  const { groupId: brokerGroup, proposer, replica, settings, state, time } = context;
  const { key, value } = checked(context, request);
  const { confirmed, topic, actor = '' } = request;
  const topicNumber = topic === undefined ? OF_CLUSTER.topicNumber : state.topicNumber(topic);
  const recorded = state.rows(settingRows).get({ topicNumber, key })?.value ?? '';
  const before = String(settings.get(key, topic));
  const plan = { brokerGroup, before, wasRecorded: recorded !== '', ...NO_DELETION };
  const count = () => deletionPlan(context, bounds, key, value, confirmed?.atMs);
  if (request.isDryRun) return { ...plan, ...(await count()) };
  if (recorded === value || (plan.wasRecorded && request.isIfUnrecorded)) return plan;
  if (confirmed !== undefined) {
    const others = await askOthers(context, { ...request, isDryRun: true }, call);
    const parts = [...others.flatMap(({ plans }) => plans), await countAtChange(proposer, count)];
    requireConfirmed(joinedPlan(parts)?.discards ?? [], confirmed.discards);
  }
  const ofTopic = topic === undefined ? '' : ` --topic ${topic}`;
  const line = {
    atMs: time.nowMs(),
    actor: actor.slice(0, ACCOUNT_LIMITS.actorLengthMax),
    action: `cluster settings set ${key} ${value || 'inherit'}${ofTopic}`,
    phase: 'done',
    planHash: '',
    configIndex: replica.status().membership.index,
    ...detailsOf(worded('valueBefore', { value: before })),
  };
  await proposer.propose(proposer.requireTerm(), [
    commandRecord({ kind: 'settingPut', key, value, topic: topic ?? '' }),
    commandRecord({ kind: 'admin', line, deed: { kind: 'note' } }),
  ]);
  return plan;
}

/** @returns the value in the form that the log stores @throws BrokerError */
function checked(
  { state }: GroupContext,
  { key, value, topic }: SettingPutRequest,
): { readonly key: SettingKey; readonly value: string } {
  if (!isSettingKey(key)) {
    throw brokerError('noSuchSetting', { key: quoted(key) });
  }
  if (topic !== undefined && declarationOf(key).isPerTopic !== true) {
    throw brokerError('settingNotPerTopic', { key });
  }
  if (topic !== undefined && state.topic(topic) === null) throw topicNotFound(topic);
  if (state.featureLevel < levelOfSetting(key)) throw new FeatureNotYet();
  if (topic !== undefined && value === '') return { key, value };
  const parsed = valueOfText(key, value);
  const problem = wordedValueProblem(key, parsed);
  if (problem === null) return { key, value: String(parsed) };
  throw brokerError('settingValue', { key, problem, value: quoted(value) });
}

function list({ groupId: brokerGroup, settings, state }: GroupContext): SettingDescription[] {
  const ofCluster = rowsOfValues(settings.all()).map((row) => {
    const isRecorded = settings.recorded[row.key] !== undefined;
    const gathered = settings.gathered.find(({ key }) => key === row.key)?.value;
    return { ...row, brokerGroup, isRecorded, topic: '', ...(!isRecorded && { gathered }) };
  });
  const ofTopics = [...state.rows(settingRows).rows()].flatMap(({ topicNumber, key, value }) => {
    const topic = state.tables.topics.byNumber(topicNumber)?.config.topic;
    return topic === undefined || !isSettingKey(key)
      ? []
      : [{ key, value, brokerGroup, isRecorded: true, topic }];
  });
  return [...ofCluster, ...ofTopics];
}
