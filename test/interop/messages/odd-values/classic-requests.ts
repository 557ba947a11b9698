/** A valid request of each kind that the classic port reads values from. */
import type { REQUEST_CODE } from '../../../../src/protocol/remoting/codes.ts';
import type { Scene } from './variants.ts';

/** The fields of the header, beside these two. */
export interface ClassicRequest {
  readonly properties?: object;
  readonly json?: object;
  readonly [field: string]: unknown;
}

type Cases = (readonly [keyof typeof REQUEST_CODE, ClassicRequest])[];

export function classicRequests(scene: Scene): Cases {
  return [...producing(scene), ...consuming(scene), ...administering(scene)];
}

function producing({ topic, group }: Scene): Cases {
  const send = { producerGroup: 'p', topic, queueId: 0, sysFlag: 0, bornTimestamp: 1, flag: 0 };
  const reply = { REPLY_TO_CLIENT: 'c', CORRELATION_ID: 'r', TTL: 1_000 };
  const retry = { topic: `%RETRY%${group}`, reconsumeTimes: 1, maxReconsumeTimes: 3 };
  const usual = {
    UNIQ_KEY: 'id',
    KEYS: 'k',
    TAGS: 't',
    TRACE_CONTEXT: 't',
    own: 'v',
    __SHARDINGKEY: 's',
  };
  const numbered = [
    'DELAY',
    'TIMER_DELAY_SEC',
    'TIMER_DELAY_MS',
    'TIMER_DELIVER_MS',
    '_SYS_MSG_PRIORITY_',
  ];
  return [
    ['sendMessage', { ...send, properties: { ...usual, ...reply } }],
    ...numbered.map((name) => ['sendMessage', { ...send, properties: { [name]: 1 } }] as const),
    [
      'sendMessage',
      { ...send, sysFlag: 4, properties: { PGROUP: 'p', CHECK_IMMUNITY_TIME_IN_SECONDS: 1 } },
    ],
    ['sendMessage', { ...send, ...retry, properties: { ...usual, RETRY_TOPIC: topic, DELAY: 1 } }],
    ['sendReply', { ...send, properties: reply }],
    ['endTransaction', { transactionId: `${topic}/x`, commitOrRollback: 8 }],
    ['recallMessage', { topic, recallHandle: btoa('v1 t b 0 handle') }],
  ];
}

function consuming({ topic, group, physicalOffset }: Scene): Cases {
  const names = { consumerGroup: group, topic };
  const queue = { ...names, queueId: 0 };
  const popped = { ...queue, offset: 0, extraInfo: '0 0 0 1 0 broker-a 0 0' };
  const subscriptionDataSet = [{ topic, subString: '*', expressionType: 'TAG', subVersion: 1 }];
  const consumerDataSet = [
    { groupName: group, messageModel: 1, consumeType: 1, subscriptionDataSet },
  ];
  const locks = { json: { consumerGroup: group, clientId: 'c', mqSet: [{ topic, queueId: 0 }] } };
  const pull = {
    queueOffset: 0,
    maxMsgNums: 1,
    sysFlag: 7,
    commitOffset: 0,
    suspendTimeoutMillis: 0,
  };
  const pop = { maxMsgNums: 1, invisibleTime: 20_000, pollTime: 0, attemptId: '' };
  return [
    [
      'heartbeat',
      { json: { clientID: 'c', consumerDataSet, producerDataSet: [{ groupName: 'p' }] } },
    ],
    ['unregisterClient', { clientID: 'c', producerGroup: 'p', consumerGroup: group }],
    ['getConsumerList', { consumerGroup: group }],
    ['pullMessage', { ...queue, ...pull, subscription: '*', expressionType: 'TAG' }],
    ['popMessage', { ...names, ...pop, exp: '*', expType: 'TAG' }],
    ['notification', { ...queue, pollTime: 0 }],
    ['ackMessage', popped],
    [
      'batchAckMessage',
      { json: { acks: [{ c: group, t: topic, q: 0, so: 0, rq: 1, b: 'Aw==' }] } },
    ],
    ['changeInvisibleTime', { ...popped, invisibleTime: 20_000 }],
    [
      'consumerSendMessageBack',
      { group, offset: physicalOffset, delayLevel: 1, maxReconsumeTimes: 3 },
    ],
    ['queryConsumerOffset', queue],
    ['updateConsumerOffset', { ...queue, commitOffset: 1 }],
    ['searchOffsetByTimestamp', { topic, queueId: 0, timestamp: 1 }],
    ['getMaxOffset', { topic, queueId: 0 }],
    ['getEarliestStoreTime', { topic, queueId: 0 }],
    ['lockQueues', locks],
    ['unlockQueues', locks],
    ['queryAssignment', { json: { ...names, clientId: 'c', messageModel: 'CLUSTERING' } }],
    ['setRequestMode', { json: { ...names, mode: 'POP' } }],
  ];
}

function administering({ topic, group, physicalOffset }: Scene): Cases {
  const shape = { readQueueNums: 2, writeQueueNums: 2, perm: 6 };
  const exponentialRetryPolicy = { initial: 1_000, max: 9_000, multiplier: 2 };
  const groupRetryPolicy = { type: 'EXPONENTIAL', exponentialRetryPolicy };
  const entries = [
    { resource: 'Topic:t', actions: ['Pub'], sourceIps: ['10.0.0.1'], decision: 'Allow' },
  ];
  return [
    ['queryMessage', { topic, key: 'k', maxNum: 1, beginTimestamp: 0, endTimestamp: '9' }],
    ['viewMessageById', { offset: physicalOffset }],
    ['putTopic', { topic, ...shape }],
    ['putTopics', { json: { topicConfigList: [{ topicName: topic, ...shape }] } }],
    ['deleteTopicInBroker', { topic }],
    ['deleteTopics', { json: { topicList: [topic] } }],
    ['deleteGroups', { json: { groupNameList: [group], cleanOffset: true } }],
    ['getTopicConfig', { topic }],
    ['getTopicStats', { topic }],
    ['getGroupsOfTopic', { topic }],
    ['putGroup', { json: { groupName: group, retryMaxTimes: 3, groupRetryPolicy } }],
    ['deleteGroup', { groupName: group }],
    ['getGroupConfig', { group }],
    ['getTopicsOfGroup', { group }],
    ['getConsumeTimeSpans', { group, topic }],
    ['viewStatistic', { statsName: 'GROUP_GET_NUMS', statsKey: `${topic}@${group}` }],
    [
      'checkClientConfig',
      { json: { subscriptionData: { expressionType: 'SQL92', subString: 'a > 1' } } },
    ],
    ['getConsumeStats', { consumerGroup: group, topic }],
    ['resetOffset', { group, topic, timestamp: 1, queueId: 0, offset: 1 }],
    ['resetOffset', { group, topic, timestamp: 1 }],
    ['consumeDirectly', { consumerGroup: group, clientId: 'c', msgId: '0'.repeat(32) }],
    ['createUser', { username: 'odd', json: { password: 'a-long-secret-1', userType: 'Normal' } }],
    ['createAcl', { subject: 'User:odd', json: { policies: [{ entries }] } }],
    ['deleteAcl', { subject: 'User:odd', resource: 'Topic:t' }],
    ['deleteUser', { username: 'odd' }],
  ];
}
