/** Turns the sends of both endpoints into drafts (ADR-15), after access control and quotas have seen them. */
import { assert } from '../../base/assert.ts';
import {
  ask,
  BrokerError,
  type BrokerGateway,
  type BrokerResponse,
  type CallContext,
  type SendRequest,
} from '../common/broker-api.ts';
import { draftsOf } from '../common/drafts.ts';

export function drafting(gateway: BrokerGateway): BrokerGateway {
  return {
    call: (request, context) =>
      request.kind === 'send' ? send(gateway, request, context) : gateway.call(request, context),
    local: gateway.local,
    makeTopic: (...asked) => gateway.makeTopic(...asked),
    elsewhere: (topic) => gateway.elsewhere(topic),
  };
}

function send(
  gateway: BrokerGateway,
  request: SendRequest,
  context: CallContext,
): Promise<BrokerResponse> {
  const drafts = gateway.local.takesDrafts?.(true) === true ? draftsOf(request) : null;
  if (drafts === null) return gateway.call(request, context);
  return ask(gateway, drafts, context).then(
    ({ outcomes: [outcome] }) => {
      assert(outcome !== undefined && outcome.failure === undefined, 'a lone refusal is a failure');
      return { kind: 'sent', receipts: outcome.receipts };
    },
    (error: unknown) => {
      if (!(error instanceof BrokerError) || error.code !== 'unsupported') throw error;
      // The topic is in a broker group that runs an older version, which has executed nothing.
      return gateway.call(request, context);
    },
  );
}
