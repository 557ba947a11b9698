/** Transactions that do not end as their producers say. */
import type { Gateway } from '../../../src/broker/cluster/gateway.ts';
import type { ProducerSource } from '../../../src/broker/front/sessions/producer-streams.ts';
import type { Clock } from '../../../src/io/clock.ts';
import { withOverrides } from './with-overrides.ts';

const AGAIN_MS = 4_000;

/** Whatever a producer decides, its message is delivered. */
export function commitsAlways(gateway: Gateway): Gateway {
  return withOverrides(gateway, {
    call: (request, context) => {
      const isEnd = request.kind === 'transactionEnd';
      return gateway.call(isEnd ? { ...request, decision: 'commit' } : request, context);
    },
  });
}

/** A node repeats each question by itself, without asking the leader whether it is still open. */
export function asksAgain(source: ProducerSource, clock: Clock): ProducerSource {
  return withOverrides(source, {
    check: (request) => {
      clock.setTimer(AGAIN_MS, () => source.check(request));
      return source.check(request);
    },
  });
}
