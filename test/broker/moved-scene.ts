/** For the tests of sends and held messages across a move. */
import { QueueOffset } from '../../src/base/units.ts';
import { readMessage } from '../../src/broker/group/core/messages/message-reader.ts';
import { queueOfGroup } from '../../src/protocol/message/message-group.ts';
import { messageIdOf } from '../../src/protocol/message/message-record.ts';
import { TOPIC } from './broker-fixture.ts';
import type { BrokerGroup, Groups } from './groups-fixture.ts';

/** The ids in the local queue, with the offsets that clients see. */
export async function storedAt(group: BrokerGroup, queueId = 0, topic = TOPIC) {
  const { state, log } = group.replica;
  const queue = state.shownQueue(topic, queueId);
  const { min, next } = state.queueRange(topic, queueId);
  const found: { id: string | null; offset: number }[] = [];
  for (let at: number = min; at < next; at++) {
    const message = await readMessage(
      { log, state },
      state.queueUnit(topic, queueId, QueueOffset(at))!,
    );
    found.push({ id: message && messageIdOf(message), offset: queue.shown(at) });
  }
  return found;
}

/** The ids in a fixed queue, by offset. @throws unless the offsets are dense */
export async function wholeQueue(groups: Groups, queueId = 0, topic = TOPIC) {
  const parts = await Promise.all(groups.all.map((group) => storedAt(group, queueId, topic)));
  const all = parts.flat().sort((a, b) => a.offset - b.offset);
  if (all.some(({ offset }, at) => offset !== at)) throw new Error(JSON.stringify(parts));
  return all.map(({ id }) => id);
}

export function keyOfQueue(queueId: number, queueCount: number): string {
  for (let number = 0; ; number++) {
    if (queueOfGroup(`key${number}`, queueCount) === queueId) return `key${number}`;
  }
}

/** Lets the clock run until the promise has settled. */
export async function finished<T>({ clock }: Groups, promise: Promise<T>): Promise<T> {
  let isOver = false;
  const end = () => {
    isOver = true;
  };
  promise.then(end, end);
  for (let stepMs = 1; !isOver && stepMs < 1_000; stepMs++) await clock.advanceSettling(stepMs);
  if (!isOver) throw new Error('It does not end');
  return promise;
}
