/**
 * Queue assignment by the broker (`setClientRebalance(false)`). It uses the clients' own algorithm, so that members of both
 * kinds agree. In POP mode every member receives from all queues.
 */
import { RESPONSE_CODE as CODE } from '../../../../protocol/remoting/codes.ts';
import { ask, type PopModeRequest } from '../../../common/broker-api.ts';
import { quoted } from '../../../common/names.ts';
import { type Answer, jsonAnswer, OK, Refusal } from '../answer.ts';
import { type Environment, type Handler, type Peer, within } from '../environment.ts';
import { parsed, text } from '../json-body.ts';
import { REMOTING_LIMITS as LIMITS } from '../limits.ts';
import { isRetryTopic } from '../send-back.ts';
import { membersFor } from './membership.ts';

const ALL_QUEUES = -1;

export const queryAssignment: Handler = async ({ body }, peer, environment) => {
  const asked = parsed(body);
  const [consumerGroup, topic] = [text(asked, 'consumerGroup'), text(asked, 'topic')];
  const brokers = await brokersWith(topic, peer, environment);
  const isForAll = text(asked, 'messageModel') === 'BROADCASTING';
  const isAsked = !isForAll && !isRetryTopic(topic);
  if (
    isAsked &&
    (await popModeOf({ group: consumerGroup, topic, wanted: null }, peer, environment))
  ) {
    const queues = brokers.map(({ brokerName }) => ({ brokerName, queueId: ALL_QUEUES, topic }));
    return assignment(queues, 'POP');
  }
  const queues = brokers.flatMap(({ brokerName, queueCount }) => {
    return range(0, queueCount).map((queueId) => ({ brokerName, queueId, topic }));
  });
  if (isForAll) return assignment(queues, 'PULL');
  const members = await membersFor(consumerGroup, peer, environment);
  const divide = text(asked, 'strategyName') === 'AVG_BY_CIRCLE' ? queuesRoundRobin : ownQueues;
  const own = divide(members, text(asked, 'clientId'), queues.length);
  return assignment(
    queues.filter((_queue, at) => own.includes(at)),
    'PULL',
  );
};

function assignment(queues: readonly object[], mode: 'POP' | 'PULL'): Answer {
  return jsonAnswer({
    messageQueueAssignments: queues.map((messageQueue) => ({ messageQueue, mode })),
  });
}

interface BrokerQueues {
  readonly brokerName: string;
  readonly queueCount: number;
}

/** The broker groups of the cluster that have the topic, in the order in which clients sort queues. */
async function brokersWith(
  topic: string,
  peer: Peer,
  environment: Environment,
): Promise<readonly BrokerQueues[]> {
  const { brokerName, gateway } = environment;
  const request = { kind: 'topicDescribe', topic } as const;
  const answer = await ask(gateway, request, within(environment, peer, LIMITS.callMs));
  if (answer.topic.isFixed === true) {
    const { home = brokerName, queues } = await ask(
      gateway,
      { kind: 'queueProgress', topic, group: null },
      within(environment, peer, LIMITS.callMs),
    );
    return [{ brokerName: home, queueCount: queues.length }];
  }
  const others = (await gateway.elsewhere(topic)).flatMap((route) => {
    return route.topic === null
      ? []
      : [{ brokerName: route.group, queueCount: route.topic.queueCount }];
  });
  const own =
    answer.topic.isUnused === true ? [] : [{ brokerName, queueCount: answer.topic.queueCount }];
  return [...own, ...others].sort((a, b) => (a.brokerName < b.brokerName ? -1 : 1));
}

/** RocketMQ can restrict each POP member to some queues; here each gets all, so no member is left idle. */
export const setRequestMode: Handler = async ({ body }, peer, environment) => {
  const asked = parsed(body);
  const [consumerGroup, topic] = [text(asked, 'consumerGroup'), text(asked, 'topic')];
  const mode = text(asked, 'mode');
  if (mode !== 'POP' && mode !== 'PULL') {
    throw new Refusal(
      CODE.invalidParameter,
      `The mode is "${quoted(mode)}"; only PULL and POP are supported.`,
    );
  }
  if (isRetryTopic(topic)) {
    throw new Refusal(
      CODE.noPermission,
      'Members always pull the retry topic of their consumer group.',
    );
  }
  await popModeOf({ group: consumerGroup, topic, wanted: mode === 'POP' }, peer, environment);
  return OK;
};

async function popModeOf(
  asked: Omit<PopModeRequest, 'kind'>,
  peer: Peer,
  environment: Environment,
): Promise<boolean> {
  const context = within(environment, peer, LIMITS.callMs);
  return (await ask(environment.gateway, { kind: 'popMode', ...asked }, context)).isPop;
}

/** RocketMQ's AllocateMessageQueueAveragely: adjacent queues, with one extra for the first members. @returns their indexes */
export function ownQueues(
  members: readonly string[],
  clientId: string,
  queueCount: number,
): readonly number[] {
  const at = members.indexOf(clientId);
  if (at < 0) return [];
  const rest = queueCount % members.length;
  const count = Math.floor(queueCount / members.length);
  const first = at * count + Math.min(at, rest);
  return range(first, first + count + (at < rest ? 1 : 0));
}

/** RocketMQ's AllocateMessageQueueAveragelyByCircle. The other strategies need parameters that only the client has. */
function queuesRoundRobin(
  members: readonly string[],
  clientId: string,
  queueCount: number,
): readonly number[] {
  return range(0, queueCount).filter((at) => members[at % members.length] === clientId);
}

function range(from: number, end: number): readonly number[] {
  return Array.from({ length: end - from }, (_, at) => from + at);
}
