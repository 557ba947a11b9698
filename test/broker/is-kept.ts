import type { DerivedState } from '../../src/store/state/derived-state.ts';
import { Needs } from '../../src/store/state/features/keeping/needs.ts';

/** Whether retention keeps a message of the topic for a consumer group. */
export function isAnyKept({ tables }: DerivedState, topic: string): boolean {
  const offsets = new Needs(tables).keptOffsetsIn(tables.topics.get(topic)!, Infinity);
  return Math.min(...offsets) < Infinity;
}
