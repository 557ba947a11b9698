/** Below feature level 3, the sends of one turn travel decoded, in one `sendEach`. */
import type { BrokerError, BrokerResponse, Send } from '../protocol/broker-api.ts';
import { refusalIn } from '../protocol/requests/produce.ts';

export const SEND_EACH = {
  join: (_first: Send, sends: readonly Send[]) => ({ kind: 'sendEach', sends }) as const,
  split: (response: BrokerResponse): readonly (BrokerResponse | BrokerError)[] =>
    (response.kind === 'sentEach' ? response.outcomes : []).map(
      (outcome) => refusalIn(outcome) ?? { kind: 'sent', receipts: outcome.receipts },
    ),
};
