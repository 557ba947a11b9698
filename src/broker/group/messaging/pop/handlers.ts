/** The requests of pop consumers, and the operator requests on dead letters. */

import { unreachable } from '../../../../base/assert.ts';
import type { HandleOutcome } from '../../../../store/state/derived-state.ts';
import type { DeadLetterRequest } from '../../../common/broker-api.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { NAME_LIMITS } from '../../../common/limits/metadata.ts';
import { logEndOf } from '../../../common/log-ends.ts';
import type { GroupContext } from '../../core/context.ts';
import { freshAnswer } from '../../core/leader/fresh-answer.ts';
import { decided, type Handlers, read } from '../../core/leader/handlers.ts';
import { handleFor, invalidHandle } from '../../core/messages/in-flight.ts';
import type { DeadLetterMover } from '../dead-letters/dead-letter-mover.ts';
import type { DeadLetters } from '../dead-letters/dead-letters.ts';
import { AckMessage } from './ack-message.ts';
import { ChangeInvisible } from './change-invisible.ts';
import type { InvisibilityRenewer } from './invisibility-renewer.ts';
import type { ReceiveMessage } from './receive-message.ts';

export interface ConsumeServices {
  readonly receiving: ReceiveMessage;
  readonly deadLetterMover: DeadLetterMover;
  readonly deadLetters: DeadLetters;
  readonly renewer: InvisibilityRenewer;
}

type ClientKind = 'clientSeen' | 'clientGone' | 'connectionLost';
type LetterKind = 'deadLetterList' | 'deadLetterReplay';
type MessageKind = 'receive' | 'ack' | 'renew' | 'changeInvisible' | 'deadLetter';

export function consumeHandlers(
  context: GroupContext,
  { receiving, deadLetterMover, deadLetters, renewer }: ConsumeServices,
): Handlers<MessageKind | ClientKind | LetterKind> {
  const { clients } = context;
  const acknowledging = new AckMessage(context, (group, topic) =>
    receiving.onAcknowledged(group, topic),
  );
  const hiding = new ChangeInvisible(context, deadLetterMover);
  const noteGone = (clientId: string, userName?: string): void => {
    if (!clients.gone(clientId, userName)) return;
    receiving.trials.forget(clientId);
    renewer.release(clientId, receiving.issuedSoFar());
  };
  return {
    receive: decided((request, call) => {
      const polling = receiving.receive(request, call);
      if (request.knownEnds === undefined) return polling;
      return polling.then((received) => ({ ...received, logEnds: [logEndOf(context.replica)] }));
    }),
    ack: decided(async (request) => ({
      kind: 'acked',
      outcomes: await acknowledging.acknowledge(request),
    })),
    renew: decided(async (request) => ({ kind: 'acked', outcomes: await renewer.renew(request) })),
    changeInvisible: decided(async (request, { isRetry }) => ({
      kind: 'invisibleChanged',
      handle: await hiding.change(request, isRetry),
    })),
    deadLetter: decided(async (request) => {
      await deadLetter(request, context, deadLetterMover);
      return { kind: 'deadLettered' };
    }),
    deadLetterList: read((request) => deadLetters.list(request)),
    deadLetterReplay: read(async (request) => ({
      kind: 'deadLettersReplayed',
      outcomes: await deadLetters.replay(request),
    })),
    clientSeen: decided(({ clientId, userName }) => {
      clients.seen(checkedClientId(clientId), userName);
      return { kind: 'noted' };
    }),
    clientGone: decided(({ clientId, userName }) => {
      noteGone(checkedClientId(clientId), userName);
      return { kind: 'noted' };
    }),
    connectionLost: decided(({ clientId, isGone, userName }) => {
      clients.disconnected(checkedClientId(clientId));
      if (isGone) noteGone(clientId, userName);
      return { kind: 'noted' };
    }),
  };
}

function checkedClientId(clientId: string): string {
  if (clientId !== '' && clientId.length <= NAME_LIMITS.clientIdLengthMax) return clientId;
  throw new BrokerError(
    'badRequest',
    `A client id has ${clientId.length} characters; 1 to ${NAME_LIMITS.clientIdLengthMax} are allowed.`,
  );
}

/**
 * A consumer gives up on a message. Clients repeat this until it succeeds, so a message that is no longer in flight
 * counts as done.
 */
async function deadLetter(
  request: DeadLetterRequest,
  { replica, wake }: GroupContext,
  deadLetterMover: DeadLetterMover,
): Promise<void> {
  const handle = handleFor(replica.state, request, request.handle);
  if (handle === null) throw invalidHandle('does not belong to this consumer group and topic');
  const reason = request.isTooLarge ? 'tooLarge' : 'givenUp';
  const move = async (): Promise<HandleOutcome> => {
    if (replica.state.topic(handle.topic) === null) return 'gone';
    return deadLetterMover
      .move(handle, reason, request.failure)
      .finally(() => wake(handle.group, handle.topic));
  };
  const outcome = await freshAnswer(replica, move, (made) => made === 'gone');
  switch (outcome) {
    case 'ok':
    case 'gone':
      return;
    case 'stale':
      throw invalidHandle('names a delivery that was replaced or undone');
    default:
      unreachable(outcome);
  }
}
