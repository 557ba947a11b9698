/** The idempotency window of a topic (`period` in the code), and how far back its once keys are remembered. */

import { ONCE_SINCE_SETTING } from '../../../../protocol/topic-settings.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { onceTimesOf } from '../../../../store/state/features/messages/once-times.ts';
import { settingRows, topicSetting } from '../../../../store/state/features/settings/settings.ts';

/** 0 if the topic has none. */
export function periodMsOf(state: DerivedState, topic: string): number {
  return topicSetting(state.tables, state.topicNumber(topic), 'onceMs');
}

/** The earliest time since which keys are known without a gap, across all changes of the idempotency window. */
export function coveredFromMs(state: DerivedState, topic: string, nowMs: number): number {
  const row = state
    .rows(settingRows)
    .get({ topicNumber: state.topicNumber(topic), key: ONCE_SINCE_SETTING });
  return Math.max(Number(row?.value ?? 0), nowMs - periodMsOf(state, topic));
}

/** How much longer this broker group must keep the topic's keys. */
export function keysKeptMs(state: DerivedState, topic: string, nowMs: number): number {
  const periodMs = periodMsOf(state, topic);
  if (periodMs === 0) return 0;
  const { newestMs, uncheckedMs } = onceTimesOf(state.tables, state.topicNumber(topic));
  const lastMs = Math.max(newestMs, uncheckedMs);
  return lastMs === 0 ? 0 : Math.max(0, Math.ceil(lastMs + periodMs - nowMs));
}
