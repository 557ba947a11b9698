/** Administrative requests about topics. */
import { messageTypeName } from '../../../../protocol/message/message-types.ts';
import { RESPONSE_CODE as CODE } from '../../../../protocol/remoting/codes.ts';
import { readExt } from '../../../../protocol/remoting/ext-fields.ts';
import { PUT_TOPIC, TOPIC } from '../../../../protocol/remoting/requests.ts';
import { ask, type TopicDescription } from '../../../common/broker-api.ts';
import { LMQ_PREFIX } from '../../../common/names.ts';
import { jsonAnswer, OK, Refusal } from '../answer.ts';
import { type Handler, within } from '../environment.ts';
import { queueKeyedJson } from '../json-body.ts';
import { REMOTING_LIMITS as LIMITS } from '../limits.ts';
import { topicChangeOf } from './attributes.ts';
import { deleteAtMaster } from './master-only.ts';

/** RocketMQ 5.0 tools fail on any other type. */
const SHOWN_TYPES = ['NORMAL', 'FIFO', 'DELAY', 'TRANSACTION'];

/** RocketMQ's form of a topic. */
function configOf({ messageTypes, permission, queueCount, topic }: TopicDescription): object {
  const type = messageTypes.map(messageTypeName).join().toUpperCase();
  const attributes = SHOWN_TYPES.includes(type) ? { 'message.type': type } : {};
  return {
    attributes,
    order: false,
    perm: permission,
    topicFilterType: 'SINGLE_TAG',
    readQueueNums: queueCount,
    writeQueueNums: queueCount,
    topicName: topic,
    topicSysFlag: 0,
  };
}

export const getTopicConfig: Handler = async ({ fields }, peer, environment) => {
  const request = { kind: 'topicDescribe', ...readExt(TOPIC, fields) } as const;
  const answer = await ask(environment.gateway, request, within(environment, peer, LIMITS.callMs));
  return jsonAnswer(configOf(answer.topic));
};

export const getAllTopicConfig: Handler = async (_, peer, environment) => {
  const context = within(environment, peer, LIMITS.listMs);
  const { topics } = await ask(environment.gateway, { kind: 'topicList' }, context);
  const topicConfigTable = Object.fromEntries(topics.map((each) => [each.topic, configOf(each)]));
  const dataVersion = { counter: 0, stateVersion: 0, timestamp: 0 };
  return jsonAnswer({ dataVersion, topicConfigTable });
};

/** Marks a template for new topics in RocketMQ, and has no effect here. */
const INHERIT_BIT = 1;

/** Creates the topic, or sets its permission and attributes and gives it more queues. */
export const putTopic: Handler = async ({ fields }, peer, environment) => {
  const { attributes, permission, readQueueCount, sysFlag, topic, writeQueueCount } = readExt(
    PUT_TOPIC,
    fields,
  );
  if (topic.startsWith(LMQ_PREFIX)) {
    throw new Refusal(
      CODE.invalidParameter,
      'There are no light message queues (LMQ). Use tags or lite topics.',
    );
  }
  if (sysFlag !== 0) {
    throw new Refusal(CODE.invalidParameter, 'There are no unit topics: leave -u and -s out.');
  }
  if (readQueueCount !== writeQueueCount) {
    throw new Refusal(
      CODE.invalidParameter,
      `${readQueueCount} queues to read and ${writeQueueCount} to write: the two counts must be equal.`,
    );
  }
  // Tools send back the count of the route, which includes the queues for priorities.
  const isSameCount = environment.gateway.local.topic(topic)?.queueCount === writeQueueCount;
  const request = {
    kind: 'topicChange',
    topic,
    mayCreate: true,
    isForThisGroup: true,
    messageTypes: [],
    ...topicChangeOf(attributes),
    ...(!isSameCount && { queueCount: Math.max(0, writeQueueCount) }),
    permission: (permission & ~INHERIT_BIT) >>> 0,
  } as const;
  await ask(environment.gateway, request, within(environment, peer, LIMITS.callMs));
  return OK;
};

export const deleteTopic: Handler = ({ fields }, peer, environment) =>
  deleteAtMaster({ kind: 'topicDelete', ...readExt(TOPIC, fields) }, peer, environment);

export const getTopicStats: Handler = async ({ fields }, peer, environment) => {
  const { brokerName, gateway } = environment;
  const { topic } = readExt(TOPIC, fields);
  const request = { kind: 'queueProgress', topic, group: null } as const;
  const { queues, home = brokerName } = await ask(
    gateway,
    request,
    within(environment, peer, LIMITS.callMs),
  );
  const rows = queues.map(({ lastStoredMs, minOffset, nextOffset, queueId }) => {
    const stats = { lastUpdateTimestamp: lastStoredMs, maxOffset: nextOffset, minOffset };
    return [{ brokerName: home, queueId, topic }, stats] as const;
  });
  return { ...OK, body: queueKeyedJson('offsetTable', rows) };
};

export const getGroupsOfTopic: Handler = async ({ fields }, peer, environment) => {
  const request = { kind: 'groupsOfTopic', ...readExt(TOPIC, fields) } as const;
  const answer = await ask(environment.gateway, request, within(environment, peer, LIMITS.callMs));
  return jsonAnswer({ groupList: answer.groups });
};
