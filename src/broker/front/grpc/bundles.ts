/** SendMessage to a bundle topic. Its body has to be read before its permissions are known, so it is an ordinary unary call. */
import type { SendMessageRequest } from '../../../protocol/grpc-v2/types.ts';
import { isBundleTopic } from '../../common/names.ts';
import { askToStore } from '../bundles.ts';
import type { Environment } from './environment.ts';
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
  const storing = askToStore(environment, asked, context);
  const begun = admission.begin(asked.messages[0]?.body.length ?? 0, clock.monotonicMs());
  const end = (isStored: boolean) => () => admission.end(begun, isStored);
  storing.then(end(true), end(false));
  const { receipts } = await storing;
  const user = principal?.kind === 'user' ? principal.name : undefined;
  return sendMessage.answer(environment, request, caller, { kind: 'sent', receipts }, user);
};
