import { BrokerError, type OffsetPutRequest } from '../common/broker-api.ts';

/** For a client that waits for the answer to a save which the fence has stopped (common/pull-fence.ts). */
export function fencedSaveRefusal({
  group,
  queueId,
  topic,
}: Pick<OffsetPutRequest, 'group' | 'queueId' | 'topic'>): BrokerError {
  return new BrokerError(
    'forbidden',
    `The offset of consumer group "${group}" in queue ${queueId} of "${topic}" was reset or restored, and this client has not pulled from it since. Pull first, or use: mq-raft group reset-offset`,
  );
}
