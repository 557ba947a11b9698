/** A recall is answered with OK and does nothing. */

import { decided } from '../../../src/broker/group/core/leader/handlers.ts';
import { holdHandlers as original } from '../../../src/broker/group/messaging/holds/recall-message.ts';

export * from '../../../src/broker/group/messaging/holds/recall-message.ts';

const isPlanted = process.env['MQ_RAFT_CANARY'] === 'recall-unheard';

export const holdHandlers: typeof original = (context) =>
  isPlanted
    ? { ...original(context), recall: decided(() => ({ kind: 'recalled', messageId: '' })) }
    : original(context);
