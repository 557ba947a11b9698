/**
 * A consumer gives a message up. Clients repeat this until they hear that it worked, so a message
 * that this handle no longer holds counts as done: it is acknowledged, or on its way to someone else.
 */

import { unreachable } from '../../../base/assert.ts';
import type { HandleOutcome } from '../../../store/state/derived-state.ts';
import type { DeadLetterRequest } from '../../common/broker-api.ts';
import type { GroupContext } from '../context.ts';
import { freshAnswer } from '../leader/fresh-answer.ts';
import { handleFor, invalidHandle } from '../pop/handles.ts';
import type { DeadLetterMover } from './dead-letter-mover.ts';

export async function deadLetter(
  request: DeadLetterRequest,
  { replica, wake }: GroupContext,
  deadLetterMover: DeadLetterMover,
): Promise<void> {
  const handle = handleFor(replica.state, request, request.handle);
  if (handle === null) throw invalidHandle('is not one of this group and topic');
  const move = async (): Promise<HandleOutcome> => {
    if (replica.state.topic(handle.topic) === null) return 'gone';
    return deadLetterMover.move(handle, 'givenUp').finally(() => wake(handle.group, handle.topic));
  };
  const outcome = await freshAnswer(replica, move, (made) => made === 'gone');
  switch (outcome) {
    case 'ok':
    case 'gone':
      return;
    case 'stale':
      throw invalidHandle('was replaced by a later delivery');
    default:
      unreachable(outcome);
  }
}
