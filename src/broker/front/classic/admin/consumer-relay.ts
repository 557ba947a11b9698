/**
 * Requests of tools that the broker relays to one consumer. Consumers send heartbeats to every node of a route, so the
 * node that is asked has a connection to each of them.
 */
import {
  RESPONSE_CODE as CODE,
  REQUEST_CODE as REQUEST,
} from '../../../../protocol/remoting/codes.ts';
import { readExt } from '../../../../protocol/remoting/ext-fields.ts';
import { CONSUME_DIRECTLY, RUNNING_INFO } from '../../../../protocol/remoting/requests.ts';
import { quoted } from '../../../common/names.ts';
import { type Answer, Refusal } from '../answer.ts';
import type { Environment, Handler, Peer } from '../environment.ts';
import { REMOTING_LIMITS as LIMITS } from '../limits.ts';
import { placeOfId } from '../place-id.ts';
import { recordAt } from '../queries.ts';
import { grpcClients } from './connections.ts';

/** Queues, cached messages, rates and optionally the threads of a consumer. */
export const getConsumerRunningInfo: Handler = async ({ fields }, peer, environment) =>
  relay(
    REQUEST.getConsumerRunningInfo,
    readExt(RUNNING_INFO, fields),
    new Uint8Array(0),
    peer,
    environment,
  );

/** Runs a consumer's listener on one stored message. No offset or retry count changes. */
export const consumeDirectly: Handler = async ({ fields }, peer, environment) => {
  const header = { ...readExt(CONSUME_DIRECTLY, fields), brokerName: environment.brokerName };
  const place = placeOfId(header.msgId);
  if (place === null) {
    throw new Refusal(
      CODE.invalidParameter,
      `"${quoted(header.msgId)}" is not the offset id of a message.`,
    );
  }
  return relay(
    REQUEST.consumeDirectly,
    header,
    await recordAt(place, peer, environment),
    peer,
    environment,
  );
};

async function relay(
  code: number,
  header: { readonly consumerGroup: string; readonly clientId: string },
  body: Uint8Array,
  tool: Peer,
  environment: Environment,
): Promise<Answer> {
  const { clock, members } = environment;
  const { clientId, consumerGroup } = header;
  const who = `Client "${quoted(clientId)}" of consumer group "${quoted(consumerGroup)}"`;
  const consumer = [...members.consumersOf(consumerGroup)].find(
    ({ heartbeat }) => heartbeat?.clientId === clientId,
  );
  if (consumer === undefined) {
    const wanted = { grpcRole: 'consumer', group: consumerGroup, mayAskOtherGroups: true } as const;
    const others = consumerGroup === '' ? [] : await grpcClients(wanted, tool, environment);
    const why = others.some((each) => each.clientId === clientId)
      ? 'is connected through gRPC, and only classic consumers take this request'
      : 'is not connected';
    throw new Refusal(CODE.systemError, `${who} ${why}.`);
  }
  const waiting = new AbortController();
  const giveUp = (): void => waiting.abort();
  const timer = clock.setTimer(LIMITS.relayMs, giveUp);
  consumer.signal.addEventListener('abort', giveUp);
  const response = await consumer.request(code, header, body, waiting.signal);
  consumer.signal.removeEventListener('abort', giveUp);
  timer.cancel();
  if (response !== null) {
    const { remark } = response;
    return { code: response.code, body: response.body, ...(remark !== null && { remark }) };
  }
  if (consumer.signal.aborted) throw new Refusal(CODE.systemError, `${who} has disconnected.`);
  throw new Refusal(CODE.consumerTimeout, `${who} did not answer within ${LIMITS.relayMs} ms.`);
}
