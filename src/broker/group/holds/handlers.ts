/** The requests about messages that wait for their time. */
import type { GroupContext } from '../context.ts';
import { decided, type Handlers } from '../leader/handlers.ts';
import { recallMessage } from './recall-message.ts';

export function holdHandlers(context: GroupContext): Handlers<'recall'> {
  return {
    recall: decided(async (request) => ({
      kind: 'recalled',
      messageId: await recallMessage(context, request),
    })),
  };
}
