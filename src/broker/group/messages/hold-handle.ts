/** Converts between a hold of this log and its handle, whose offset differs after a site failover. */

import { PhysicalOffset } from '../../../base/units.ts';
import { formatHoldHandle, parseHoldHandle } from '../../../protocol/message/hold-handle.ts';
import type { DerivedState } from '../../../store/state/derived-state.ts';

export interface HoldName {
  readonly topic: string;
  readonly holdId: PhysicalOffset;
  readonly messageId: string;
}

export function encodeHoldHandle(
  state: DerivedState,
  { topic, holdId, messageId }: HoldName,
): string {
  return formatHoldHandle({ topic, messageId, shownOffset: state.forks.log.shown(holdId) });
}

/** @returns null unless `encodeHoldHandle` made the handle for this topic, and no failover has lost the hold */
export function decodeHoldHandle(
  state: DerivedState,
  topic: string,
  text: string,
): HoldName | null {
  const shown = parseHoldHandle(topic, text);
  const holdId = shown === null ? null : state.forks.log.survivor(shown.shownOffset);
  if (shown === null || holdId === null) return null;
  return { topic, holdId: PhysicalOffset(holdId), messageId: shown.messageId };
}
