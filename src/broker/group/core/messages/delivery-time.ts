/** When a message is due: by its delay level, which takes precedence, or by its own delivery time. */

import { DAY_MS } from '../../../../base/durations.ts';
import { delayMsOfLevel } from '../../../../protocol/delay-levels.ts';
import type { Timing } from '../../../../protocol/message-contents.ts';
import { BrokerError } from '../../../common/broker-api.ts';

export interface DelayLimits {
  /** The setting `delay-levels`. */
  readonly levels: string;
  /** The longest allowed delay. */
  readonly aheadMsMax: number;
  /** The most delayed messages in the broker group; null: unlimited. */
  readonly waitingCountMax: number | null;
}

/**
 * @returns null for immediate delivery, also if the time is in the past
 * @throws BrokerError illegalDeliveryTime
 */
export function deliveryTimeOf(
  { delayLevel = 0, delayMs, deliverAtMs: namedMs }: Timing,
  nowMs: number,
  { aheadMsMax, levels }: DelayLimits,
): number | null {
  if (delayLevel > 0) return nowMs + delayMsOfLevel(levels, delayLevel);
  const deliverAtMs = delayMs === undefined ? namedMs : nowMs + delayMs;
  if (deliverAtMs === undefined || deliverAtMs <= nowMs) return null;
  if (deliverAtMs - nowMs <= aheadMsMax) return deliverAtMs;
  const [days, daysMax] = [deliverAtMs - nowMs, aheadMsMax].map((ms) => (ms / DAY_MS).toFixed(1));
  throw new BrokerError(
    'illegalDeliveryTime',
    `The message is to be delivered in ${days} days; the limit is ${daysMax}. Send it later, or let the broker hold it longer (setting delay-days-max).`,
  );
}
