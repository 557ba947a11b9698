/** A fixed topic of one queue that starts in broker-a, and a consumer that asks the groups directly. */
import type { TestContext } from 'node:test';
import type { DeliveredMessage, ReceiveRequest } from '../../src/broker/common/broker-api.ts';
import { ORDER_GATE } from '../../src/broker/common/limits/cluster.ts';
import { ids } from './broker-fixture.ts';
import { type BrokerGroup, openGroups } from './groups-fixture.ts';

export async function openMovedQueue(t: TestContext) {
  const scene = await openGroups(t);
  const { groups, clock, a } = scene;
  await groups.createFixed([a]);
  let owner = a;
  /** Polls twice, since the first poll only makes the group ask the earlier owners. */
  const poll = async (at: BrokerGroup, request: Partial<ReceiveRequest> = {}) => {
    const first = await at.receive(request);
    if (first.length > 0) return first;
    await clock.advanceSettling(ORDER_GATE.pauseMsMax);
    const second = await at.receive(request);
    if (second.length > 0) return second;
    await clock.advanceSettling(1);
    return at.receive(request);
  };
  return {
    ...scene,
    poll,
    /** Messages of one message group. */
    store: async (...messageIds: readonly string[]) => {
      for (const messageId of messageIds) await owner.send({ messageId, messageGroup: 'k' });
    },
    moveTo: async (to: BrokerGroup) => {
      await groups.move(0, to);
      owner = to;
    },
    /** Receives and acknowledges until no group gives anything; the latest group is asked first. */
    drain: async (): Promise<readonly string[]> => {
      const seen: string[] = [];
      for (let count = -1; count < seen.length;) {
        count = seen.length;
        for (const group of groups.all.toReversed().filter(({ isSilent }) => !isSilent)) {
          const messages = await poll(group);
          seen.push(...messages.map(({ messageId, queueOffset }) => `${messageId}@${queueOffset}`));
          if (messages.length > 0) await group.ack(...handles(messages));
        }
      }
      return seen;
    },
    polled: async (at: BrokerGroup, request: Partial<ReceiveRequest> = {}) =>
      ids(await poll(at, request)),
  };
}

export function handles(messages: readonly DeliveredMessage[]): readonly string[] {
  return messages.map(({ handle }) => handle);
}
