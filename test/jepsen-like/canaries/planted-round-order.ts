/** A message does not wait for the one before it in its message group. */
import { RoundOrder as Original } from '../../../src/broker/group/messaging/pop/round-order.ts';

export * from '../../../src/broker/group/messaging/pop/round-order.ts';

const isPlanted = process.env['MQ_RAFT_CANARY'] === 'order-forgotten';

export class RoundOrder extends Original {
  override mayTake(...args: Parameters<Original['mayTake']>): boolean {
    return isPlanted || super.mayTake(...args);
  }
}
