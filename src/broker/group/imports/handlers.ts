/** The requests of `mq-raft import`. */
import { decided, type Handlers, read } from '../leader/handlers.ts';
import { type ImportMessagesOptions, importMessages, progressOf } from './import-messages.ts';
import { type ImportOffsetsOptions, importOffsets } from './import-offsets.ts';

type Kind = 'importMessages' | 'importOffsets' | 'importProgress';

export function importHandlers(
  options: ImportMessagesOptions & ImportOffsetsOptions,
): Handlers<Kind> {
  const { state } = options;
  return {
    importMessages: decided(async (request) => ({
      kind: 'messagesImported',
      isStored: await importMessages(options, request),
      progress: progressOf(state, request.topic),
    })),
    importProgress: read(({ topic }) => ({
      kind: 'importProgress',
      progress: progressOf(state, topic),
    })),
    importOffsets: read(async (request) => ({
      kind: 'offsetsImported',
      queues: await importOffsets(options, request),
    })),
  };
}
