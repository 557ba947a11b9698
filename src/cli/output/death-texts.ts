/** Why a message became a dead letter. */
import type { DeathReason } from '../../protocol/broker-api.ts';

export const DEATH_TEXTS: Readonly<Record<DeathReason, string>> = {
  failed: 'consumer failed',
  expired: 'no answer',
  givenUp: 'given up',
  tooLarge: 'too large',
  unwanted: 'not requested',
};
