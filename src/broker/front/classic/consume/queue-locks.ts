/** Queue locks for orderly consumers. */
import { ask } from '../../../common/broker-api.ts';
import { jsonAnswer, OK } from '../answer.ts';
import { type Environment, type Handler, type Peer, within } from '../environment.ts';
import { type Json, numberIn, objects, parsed, text } from '../json-body.ts';
import { REMOTING_LIMITS as LIMITS } from '../limits.ts';

export const lockQueues: Handler = async ({ body }, peer, environment) => {
  const lockOKMQSet = await changeLocks(parsed(body), true, peer, environment);
  return jsonAnswer({ lockOKMQSet });
};

export const unlockQueues: Handler = async ({ body }, peer, environment) => {
  await changeLocks(parsed(body), false, peer, environment);
  return OK;
};

/** @returns the queues that were locked or unlocked, as the client named them */
async function changeLocks(
  asked: Json,
  isLocked: boolean,
  peer: Peer,
  environment: Environment,
): Promise<readonly Json[]> {
  const [group, clientId] = [text(asked, 'consumerGroup'), text(asked, 'clientId')];
  const queues = objects(asked['mqSet'], LIMITS.queuesPerLockMax);
  const topics = new Set(queues.map((queue) => text(queue, 'topic')));
  const done = [...topics].map(async (topic) => {
    const ofTopic = queues.filter((queue) => text(queue, 'topic') === topic);
    const queueIds = ofTopic.map((queue) => numberIn(queue, 'queueId'));
    const brokerName = text(ofTopic[0] ?? {}, 'brokerName');
    const named = { brokerName, group, topic, queueIds };
    const request = { kind: 'queueLock', ...named, clientId, isLocked } as const;
    const context = within(environment, peer, LIMITS.lockMs);
    const answer = await ask(environment.gateway, request, context);
    return ofTopic.filter((queue) => answer.queueIds.includes(numberIn(queue, 'queueId')));
  });
  return (await Promise.all(done)).flat();
}
