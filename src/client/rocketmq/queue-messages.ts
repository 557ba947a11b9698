/** Reads a range of a RocketMQ queue, one pull at a time. */
import { decodeMessageRecords, type StoredMessage } from '../../protocol/message/message-record.ts';
import { SourceError } from './classic-connection.ts';
import type { SourceCluster, SourceQueue } from './source-cluster.ts';

export function nameOf({ broker, topic, queueId }: SourceQueue): string {
  return `${topic}/${queueId} of ${broker}`;
}

/** The messages in [from, to), as far as RocketMQ has them. @throws SourceError */
export async function* messagesThere(
  there: SourceCluster,
  queue: SourceQueue,
  from: number,
  to = Number.POSITIVE_INFINITY,
): AsyncGenerator<StoredMessage, void> {
  for (let at = from; at < to;) {
    const { records, next, end } = await there.pull(queue, at, 0);
    for (const message of decodeMessageRecords(records))
      if (message.queueOffset < to) yield message;
    if (at >= end || next >= end) return;
    if (next <= at) throw new SourceError(`RocketMQ cannot read ${nameOf(queue)} at ${at}`);
    at = next;
  }
}
