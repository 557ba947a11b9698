/** When a message is due: by one of RocketMQ's delay levels, which takes precedence, or by its own delivery time. */
import type { OutgoingMessage } from '../../common/broker-api.ts';
import { BrokerError } from '../../common/broker-api.ts';
import { DELAY_LEVELS_MS } from '../../common/limits/messages.ts';

const SECOND_MS = 1_000;
const MINUTE_MS = 60 * SECOND_MS;
const DAY_MS = 24 * 60 * MINUTE_MS;

export interface DelayLimits {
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
  { delayLevel = 0, delayMs, ...message }: OutgoingMessage,
  nowMs: number,
  { aheadMsMax }: DelayLimits,
): number | null {
  // As in RocketMQ a level beyond the last one means the last one.
  const levelMs = DELAY_LEVELS_MS[Math.min(delayLevel, DELAY_LEVELS_MS.length) - 1];
  if (levelMs !== undefined) return nowMs + levelMs;
  const deliverAtMs = delayMs === undefined ? message.deliverAtMs : nowMs + delayMs;
  if (deliverAtMs === undefined || deliverAtMs <= nowMs) return null;
  if (deliverAtMs - nowMs <= aheadMsMax) return deliverAtMs;
  const [days, daysMax] = [deliverAtMs - nowMs, aheadMsMax].map((ms) => (ms / DAY_MS).toFixed(1));
  throw new BrokerError(
    'illegalDeliveryTime',
    `The message is to be delivered in ${days} days, the most is ${daysMax}. Send it later, or let the broker hold it longer (setting delay-days-max).`,
  );
}
