/** A recall that nobody hears, and that is answered all the same. */
import { recallMessage as original } from '../../../src/broker/group/holds/recall-message.ts';

export * from '../../../src/broker/group/holds/recall-message.ts';

const isPlanted = process.env['MQ_RAFT_CANARY'] === 'recall-unheard';

export async function recallMessage(...args: Parameters<typeof original>): Promise<string> {
  return isPlanted ? '' : original(...args);
}
