/** Deletions must be addressed to a master. The relay name points to a follower, and has no data of its own. */
import type { Deletion } from '../../../../client/with-ids.ts';
import { RESPONSE_CODE as CODE } from '../../../../protocol/remoting/codes.ts';
import { ask, BrokerError } from '../../../common/broker-api.ts';
import { type Answer, OK, Refusal } from '../answer.ts';
import { type Environment, type Peer, within } from '../environment.ts';
import { REMOTING_LIMITS as LIMITS } from '../limits.ts';

/** A follower answers OK only if nothing is there to delete, so a tool can continue from the master to the relay. */
export async function deleteAtMaster(
  request: Deletion,
  peer: Peer,
  environment: Environment,
): Promise<Answer> {
  const { brokerName, gateway } = environment;
  const context = within(environment, peer, LIMITS.callMs);
  const { status } = await ask(gateway, { kind: 'status' }, context);
  if (status.role === 'leader') {
    await ask(gateway, { ...request, isForThisGroup: true }, context);
    return OK;
  }
  const [question, command] =
    request.kind === 'topicDelete'
      ? [{ kind: 'topicDescribe', topic: request.topic } as const, `topic delete ${request.topic}`]
      : [{ kind: 'groupDescribe', group: request.group } as const, `group delete ${request.group}`];
  try {
    await ask(gateway, question, context);
  } catch (error) {
    const code = error instanceof BrokerError ? error.code : null;
    if (code === 'topicNotFound' || code === 'groupNotFound') return OK;
    throw error;
  }
  throw new Refusal(
    CODE.noPermission,
    `Nothing was deleted: this node is not the master of ${brokerName}, and ${brokerName}-relay has no data of its own. Ask the master, or delete it in all broker groups with: mq-raft ${command}`,
  );
}
