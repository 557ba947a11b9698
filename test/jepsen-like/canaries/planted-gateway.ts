/** Gateways that tell clients what they cannot know, or forget what clients have said. */
import {
  createGateway as create,
  type Gateway,
  type GatewayOptions,
} from '../../../src/broker/cluster/gateway.ts';
import type { BrokerCall } from '../../../src/protocol/broker-api.ts';
import { withOverrides } from '../../stack/planted/with-overrides.ts';
import { clingsToLeadership } from './clinging-replica.ts';

export * from '../../../src/broker/cluster/gateway.ts';

/** As slow as a slave that copies the offsets of its master now and then. */
const ACK_DELAY_MS = 2_500;

export function createGateway(options: GatewayOptions): Gateway {
  switch (process.env['MQ_RAFT_CANARY']) {
    case 'offsets-outside-log':
      return acknowledgesLater(create(options));
    case 'commits-always':
      return commitsAlways(create(options));
    case 'stale-read':
      return create({ ...options, replica: clingsToLeadership(options.replica) });
    default:
      return create(options);
  }
}

/** The clients of the suite come in over the port for peers and administration: hops counts from there. */
export function isFromClient({ hops }: BrokerCall): boolean {
  return hops === 0;
}

/** Whatever a producer decides about its transaction. */
function commitsAlways(gateway: Gateway): Gateway {
  return withOverrides(gateway, {
    answer: (call, signal) => {
      const { request } = call;
      if (request.kind !== 'transactionEnd') return gateway.answer(call, signal);
      return gateway.answer({ ...call, request: { ...request, decision: 'commit' } }, signal);
    },
  });
}

function acknowledgesLater(gateway: Gateway): Gateway {
  return withOverrides(gateway, {
    // The clients' own ports come in here.
    call: async (request, context) => {
      if (request.kind !== 'ack') return gateway.call(request, context);
      const later = { ...context, signal: new AbortController().signal };
      setTimeout(() => void Promise.allSettled([gateway.call(request, later)]), ACK_DELAY_MS);
      return { kind: 'acked', outcomes: request.handles.map(() => 'ok' as const) };
    },
    answer: async (call, signal) => {
      const { request } = call;
      if (request.kind !== 'ack' || !isFromClient(call)) return gateway.answer(call, signal);
      // Whether it worked is what this bug does not care about.
      setTimeout(() => void gateway.answer(call, new AbortController().signal), ACK_DELAY_MS);
      const outcomes = request.handles.map(() => 'ok' as const);
      return { kind: 'answer', response: { kind: 'acked', outcomes } };
    },
  });
}
