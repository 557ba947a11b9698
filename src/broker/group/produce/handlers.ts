/** The requests of producers, and what consumers say about lite topics. */
import { isAboutState } from '../leader/fresh-answer.ts';
import { changed, decided, type Handlers } from '../leader/handlers.ts';
import type { LiteTopics } from '../lite/lite-topics.ts';
import type { SendDrafts } from './send-drafts.ts';
import type { SendMessage } from './send-message.ts';

export function produceHandlers(
  service: SendMessage,
  drafts: SendDrafts,
  lite: LiteTopics,
): Handlers<'send' | 'sendEach' | 'sendDrafts' | 'liteSync'> {
  return {
    send: decided(async (request) => ({ kind: 'sent', receipts: await service.send(request) })),
    sendEach: {
      answer: async ({ sends }) => ({ kind: 'sentEach', outcomes: await service.sendEach(sends) }),
      isOnlyRead: ({ outcomes }) =>
        outcomes.some(({ failure }) => failure !== undefined && isAboutState(failure)),
    },
    sendDrafts: decided(async (request) => ({
      kind: 'draftsSent',
      receipts: await drafts.send(request),
    })),
    liteSync: changed(
      async (request) => ({ kind: 'liteSynced', hasChanged: await lite.sync(request) }),
      ({ hasChanged }) => hasChanged,
    ),
  };
}
