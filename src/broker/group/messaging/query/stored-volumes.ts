/** Sums the messages that an entry stored, by topic. */
import type { RecordResult } from '../../../../store/state/derived-state.ts';
import type { Volume } from '../../../common/traffic.ts';

export interface StoredVolume extends Volume {
  /** The queues that have grown. One may be there several times. */
  readonly queueIds: number[];
}

export function storedVolumes(results: readonly RecordResult[]): ReadonlyMap<string, StoredVolume> {
  const volumes = new Map<string, StoredVolume>();
  for (const result of results) {
    if (result.kind !== 'messageStored') continue;
    const { topic, queueId, sizeBytes } = result;
    const volume = volumes.get(topic);
    if (volume === undefined) {
      volumes.set(topic, { messageCount: 1, sizeBytes, queueIds: [queueId] });
      continue;
    }
    volume.messageCount++;
    volume.sizeBytes += sizeBytes;
    if (volume.queueIds.at(-1) !== queueId) volume.queueIds.push(queueId);
  }
  return volumes;
}
