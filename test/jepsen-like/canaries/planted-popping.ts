/** The classic port answers acknowledgements with OK, and nobody hears of them. */
import { OK } from '../../../src/broker/front/classic/answer.ts';
import { acknowledge as original } from '../../../src/broker/front/classic/consume/popping.ts';

export * from '../../../src/broker/front/classic/consume/popping.ts';

const isPlanted = process.env['MQ_RAFT_CANARY'] === 'classic-ack-unheard';

export const acknowledge: typeof original = async (...asked) =>
  isPlanted ? OK : original(...asked);
