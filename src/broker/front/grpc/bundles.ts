/** SendMessage to a bundle topic. Its body has to be read before its permissions are known, so it is an ordinary unary call. */

import { assert } from '../../../base/assert.ts';
import type { SendMessageRequest } from '../../../protocol/grpc-v2/types.ts';
import { checkedAnswer } from '../../../protocol/requests/broker-requests.ts';
import { awaited, type BrokerGateway } from '../../common/broker-api.ts';
import { bodyBytesOf } from '../../common/held-bodies.ts';
import { isBundleTopic } from '../../common/names.ts';
import { askToStore } from '../bundles.ts';
import type { Environment } from './environment.ts';
import { submitParts } from './send-parts.ts';
import { sendMessage } from './sending.ts';
import { trackingClient, type UnaryHandler, type UnaryWork, unary } from './unary.ts';

export function withBundles(
  environment: Environment,
  others: UnaryHandler<SendMessageRequest>,
): UnaryHandler<SendMessageRequest> {
  const bundles = unary(environment, sendMessage.kind, trackingClient(sendBundle));
  return (call) =>
    (isBundleTopic(call.request.messages[0]?.topic?.name ?? '') ? bundles : others)(call);
}

const sendBundle: UnaryWork<SendMessageRequest> = async (environment, request, caller, context) => {
  const { admission, clock, principal } = environment;
  const asked = sendMessage.ask(environment, request, caller);
  const call: BrokerGateway['call'] = async (each, within) => {
    assert(each.kind === 'send', 'each part of the request is a send');
    return { kind: 'sent', receipts: (await askToStore(environment, each, within)).receipts };
  };
  // Our own client puts several bundles into one request.
  const storing = awaited(context, (waiter) => submitParts({ call }, asked, waiter, request));
  const begun = admission.begin(bodyBytesOf(asked), clock.monotonicMs());
  const end = (isStored: boolean) => () => admission.end(begun, isStored);
  storing.then(end(true), end(false));
  const sent = checkedAnswer(asked, await storing);
  const user = principal?.kind === 'user' ? principal.name : undefined;
  return sendMessage.answer(environment, request, caller, sent, user);
};
