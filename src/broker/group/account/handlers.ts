/** The requests about the account of a topic. */
import type { GroupContext } from '../context.ts';
import { type Handlers, read } from '../leader/handlers.ts';
import { topicAccountOf } from './topic-account.ts';
import { topicLossesOf } from './topic-losses.ts';

export function accountHandlers(context: GroupContext): Handlers<'topicAccount' | 'topicLosses'> {
  return {
    topicAccount: read((request) => topicAccountOf(context, request)),
    topicLosses: read((request) => topicLossesOf(context, request)),
  };
}
