/** A node that repeats each question by itself, without asking the leader whether it is still open. */
import { ProducerStreams as Original } from '../../../src/broker/front/sessions/producer-streams.ts';

export * from '../../../src/broker/front/sessions/producer-streams.ts';

const AGAIN_MS = 6_000;
const isPlanted = process.env['MQ_RAFT_CANARY'] === 'asks-again';

export class ProducerStreams extends Original {
  override check(request: Parameters<Original['check']>[0]): boolean {
    if (isPlanted) setTimeout(() => super.check(request), AGAIN_MS).unref();
    return super.check(request);
  }
}
