/** The requests about messages that wait for their time. */
import { decided, type Handlers } from '../leader/handlers.ts';
import { type RecallMessageOptions, recallMessage } from './recall-message.ts';

export function holdHandlers(options: RecallMessageOptions): Handlers<'recall'> {
  return {
    recall: decided(async (request) => ({
      kind: 'recalled',
      messageId: await recallMessage(options, request),
    })),
  };
}
