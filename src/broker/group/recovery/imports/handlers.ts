/** The requests of `mq-raft import`. */

import type { GroupContext } from '../../core/context.ts';
import { decided, type Handlers, read } from '../../core/leader/handlers.ts';
import { progressOf } from '../../core/metadata/import-progress.ts';
import type { PutBack } from '../../messaging/put-back/put-back.ts';
import { importMessages, withLastImported } from './import-messages.ts';
import { importOffsets } from './import-offsets.ts';

type Kind = 'importMessages' | 'importOffsets' | 'importProgress';

export function importHandlers(context: GroupContext, putBack: PutBack): Handlers<Kind> {
  const { state } = context;
  return {
    importMessages: decided(async (request) => ({
      kind: 'messagesImported',
      isStored: await importMessages(context, putBack, request),
      progress: progressOf(state, request.topic),
    })),
    importProgress: read(async ({ topic }) => {
      const orderedCount = state.orderedQueueCount(topic);
      const progress = await withLastImported(context, topic);
      return { kind: 'importProgress', progress, ...(orderedCount !== null && { orderedCount }) };
    }),
    importOffsets: read(async (request) => ({
      kind: 'offsetsImported',
      queues: await importOffsets(context, request),
    })),
  };
}
