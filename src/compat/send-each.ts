/** Below feature level 3, the sends of one turn travel decoded, in one `sendEach`. */
import { BrokerError, type BrokerResponse, type Send } from '../protocol/broker-api.ts';

export const SEND_EACH = {
  join: (_first: Send, sends: readonly Send[]) => ({ kind: 'sendEach', sends }) as const,
  split: (response: BrokerResponse): readonly (BrokerResponse | BrokerError)[] =>
    (response.kind === 'sentEach' ? response.outcomes : []).map(({ failure, message, receipts }) =>
      failure === undefined ? { kind: 'sent', receipts } : new BrokerError(failure, message),
    ),
};
