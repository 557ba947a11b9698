/**
 * A recall frees the once key for a new message, but not for a repeat of the recalled one: a send with the same contents and
 * the same delivery time. A relative delay gives every send another delivery time.
 */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import type { StoredMessage } from '../../../../protocol/message/message-record.ts';
import { contentsOf, type Timing } from '../../../../protocol/message-contents.ts';
import type { SoughtTimer } from '../../../../protocol/requests/once-keys.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { PURGED, RECALLED } from '../../../../store/state/features/holds/commands.ts';
import type { OutgoingMessage } from '../../../common/broker-api.ts';
import type { GroupContext } from '../../core/context.ts';
import { describeContents, differencesOf } from './contents.ts';

/** Whether the outcome of a hold must be kept for the idempotency window. */
export function keepsKey({ featureLevel }: DerivedState, outcome: string): boolean {
  return outcome === PURGED || (outcome === RECALLED && featureLevel >= LEVEL_OF.timers);
}

/** @returns undefined unless the message is sent for a given time @throws BrokerError */
export async function timerOf(
  context: GroupContext,
  use: { readonly message: OutgoingMessage; readonly timing?: Timing },
): Promise<SoughtTimer | undefined> {
  const deliverAtMs = use.timing && givenTimeOf(use.timing);
  if (deliverAtMs === undefined) return undefined;
  return { deliverAtMs, ...(await describeContents(context, use.message)) };
}

/** @throws BrokerError */
export async function repeatsRecalled(
  context: GroupContext,
  timer: SoughtTimer,
  held: StoredMessage,
  hold: { readonly outcome: string } | null,
): Promise<boolean> {
  if (hold?.outcome !== RECALLED || !keepsKey(context.state, hold.outcome)) return false;
  const recalled = contentsOf(held);
  if (givenTimeOf(recalled) !== timer.deliverAtMs) return false;
  return (await differencesOf(context, timer, recalled)).length === 0;
}

/** A delay takes precedence over a time. No message was ever held for a time that a request cannot carry. */
function givenTimeOf({ delayLevel = 0, delayMs, deliverAtMs = 0 }: Timing): number | undefined {
  const isGiven = delayLevel === 0 && delayMs === undefined;
  return isGiven && Number.isSafeInteger(deliverAtMs) && deliverAtMs > 0 ? deliverAtMs : undefined;
}
