/** Consumer groups as tools set and list them, in RocketMQ's form. */
import { classicPolicyOf, delaysOfClassicPolicy } from '../../../../protocol/group-policy.ts';
import { RESPONSE_CODE as CODE } from '../../../../protocol/remoting/codes.ts';
import { readExt } from '../../../../protocol/remoting/ext-fields.ts';
import { DELETE_GROUP, GROUP } from '../../../../protocol/remoting/requests.ts';
import { ask, type GroupChangeRequest, type GroupDescription } from '../../../common/broker-api.ts';
import { DEFAULT_MAX_ATTEMPTS } from '../../../common/limits/metadata.ts';
import { TOOLS_GROUP } from '../../../common/names.ts';
import { jsonAnswer, OK, Refusal } from '../answer.ts';
import { type Handler, within } from '../environment.ts';
import { numberIn, objectIn, parsed, text } from '../json-body.ts';
import { REMOTING_LIMITS as LIMITS } from '../limits.ts';
import { attributeListIn, groupChangeOf } from './attributes.ts';
import { deleteAtMaster } from './master-only.ts';

/** Retries are the attempts after the first. */
function configOf({
  group,
  isPaused,
  maxAttempts,
  retry,
}: Pick<GroupDescription, 'group' | 'isPaused' | 'maxAttempts' | 'retry'>): object {
  return {
    groupName: group,
    retryMaxTimes: maxAttempts - 1,
    retryQueueNums: 1,
    consumeEnable: isPaused !== true,
    consumeBroadcastEnable: true,
    consumeFromMinEnable: true,
    notifyConsumerIdsChangedEnable: true,
    brokerId: 0,
    whichBrokerWhenConsumeSlowly: 1,
    ...(retry !== null && { groupRetryPolicy: classicPolicyOf(retry) }),
  };
}

/** The dashboard takes one broker's empty list to mean an empty cluster. RocketMQ always lists this group. */
const OF_FOLLOWER = [{ group: TOOLS_GROUP, maxAttempts: DEFAULT_MAX_ATTEMPTS, retry: null }];

/**
 * Only the master lists the groups. Tools take the relay for another broker, and would show the settings and the lag of
 * each group that it lists a second time.
 */
export const getAllGroupConfig: Handler = async (_, peer, environment) => {
  const { gateway } = environment;
  const context = within(environment, peer, LIMITS.listMs);
  // A follower asks too: the request checks the caller's permission, and waits for a leader.
  const listed = await ask(gateway, { kind: 'groupList' }, context);
  const { status } = await ask(gateway, { kind: 'status' }, context);
  const groups = status.role === 'leader' ? listed.groups : OF_FOLLOWER;
  const table = Object.fromEntries(groups.map((each) => [each.group, configOf(each)]));
  const dataVersion = { counter: 0, stateVersion: 0, timestamp: 0 };
  return jsonAnswer({ dataVersion, forbiddenTable: {}, subscriptionGroupTable: table });
};

export const getGroupConfig: Handler = async ({ fields }, peer, environment) => {
  const request = { kind: 'groupDescribe', ...readExt(GROUP, fields) } as const;
  const answer = await ask(environment.gateway, request, within(environment, peer, LIMITS.callMs));
  return jsonAnswer(configOf(answer.group));
};

/** Creates the group, or sets its retry policy and attributes, and pauses or resumes it. */
export const putGroup: Handler = async ({ body }, peer, environment) => {
  const wanted = parsed(body);
  if (wanted['retryQueueNums'] !== undefined && numberIn(wanted, 'retryQueueNums') <= 0) {
    throw new Refusal(
      CODE.invalidParameter,
      'A consumer group cannot drop the messages that it fails. With 0 retries (-r 0) they become dead letters at once.',
    );
  }
  // Tools send a policy without delays if the user gave none; the group then keeps its own.
  const delays = delaysOfClassicPolicy(objectIn(wanted, 'groupRetryPolicy'));
  if (typeof delays === 'string') throw new Refusal(CODE.invalidParameter, delays);
  const { consumeEnable } = wanted;
  const hasRetries = wanted['retryMaxTimes'] !== undefined;
  const request: GroupChangeRequest = {
    kind: 'groupChange',
    group: text(wanted, 'groupName'),
    mayCreate: true,
    isForThisGroup: true,
    ...(typeof consumeEnable === 'boolean' && { isPaused: !consumeEnable }),
    ...(hasRetries && { maxAttempts: Math.max(0, numberIn(wanted, 'retryMaxTimes') + 1) }),
    ...delays,
    ...groupChangeOf(attributeListIn(wanted)),
  };
  await ask(environment.gateway, request, within(environment, peer, LIMITS.callMs));
  return OK;
};

/** Leaves the retry and dead-letter topics: tools delete those with separate requests. */
export const deleteGroup: Handler = async ({ fields }, peer, environment) => {
  const wanted = readExt(DELETE_GROUP, fields);
  return deleteAtMaster({ kind: 'groupDelete', ...wanted, withTopics: false }, peer, environment);
};
