/** A producer recalls a delayed message by the handle in the response to its send. */
import { RESPONSE_CODE as CODE } from '../../../protocol/remoting/codes.ts';
import { readExt } from '../../../protocol/remoting/ext-fields.ts';
import { RECALL } from '../../../protocol/remoting/requests.ts';
import { ask } from '../../common/broker-api.ts';
import { OK, Refusal } from './answer.ts';
import { type Handler, within } from './environment.ts';
import { REMOTING_LIMITS as LIMITS } from './limits.ts';

/** Clients decode RocketMQ's form to find the broker. Our handle takes the place of the message id. */
export function classicRecallHandle(topic: string, brokerName: string, handle: string): string {
  return Buffer.from(`v1 ${topic} ${brokerName} 0 ${handle}`).toString('base64url');
}

export const recallMessage: Handler = async ({ fields }, peer, environment) => {
  const { topic, handle: encoded } = readExt(RECALL, fields);
  const [, , , , handle] = Buffer.from(encoded, 'base64url').toString().split(' ');
  if (handle === undefined)
    throw new Refusal(
      CODE.invalidParameter,
      'The recall handle is invalid. Use the one from the send receipt.',
    );
  const context = within(environment, peer, LIMITS.callMs);
  const { messageId } = await ask(environment.gateway, { kind: 'recall', topic, handle }, context);
  return { ...OK, fields: { msgId: messageId } };
};
