/** The requests of consumers, and those about them. */
import { BrokerError } from '../../common/broker-api.ts';
import { NAME_LIMITS } from '../../common/limits.ts';
import { type DeadLetterOptions, deadLetter } from '../dead-letters/dead-letter-record.ts';
import type { DeadLetters } from '../dead-letters/dead-letters.ts';
import { decided, type Handlers, read } from '../leader/handlers.ts';
import type { AckMessage } from '../pop/ack-message.ts';
import type { ChangeInvisible } from '../pop/change-invisible.ts';
import type { InvisibilityRenewer } from '../pop/invisibility-renewer.ts';
import type { ReceiveMessage } from '../pop/receive-message.ts';
import type { ClientTable } from './clients.ts';
import { type ResetOffsetOptions, resetOffset } from './reset-offset.ts';

export interface ConsumeServices extends DeadLetterOptions, ResetOffsetOptions {
  readonly receiving: ReceiveMessage;
  readonly acknowledging: AckMessage;
  readonly hiding: ChangeInvisible;
  readonly deadLetters: DeadLetters;
  readonly clients: ClientTable;
  readonly renewer: InvisibilityRenewer;
}

type ClientKind = 'clientSeen' | 'clientGone';
type LetterKind = 'deadLetterList' | 'deadLetterReplay';
type MessageKind = 'receive' | 'ack' | 'changeInvisible' | 'deadLetter';

export function consumeHandlers(
  services: ConsumeServices,
): Handlers<MessageKind | ClientKind | LetterKind | 'resetOffset'> {
  const { receiving, acknowledging, hiding, deadLetters, clients, renewer } = services;
  return {
    receive: decided(async (request, context) => ({
      kind: 'received',
      messages: await receiving.receive(request, context),
    })),
    ack: decided(async (request) => ({
      kind: 'acked',
      outcomes: await acknowledging.acknowledge(request),
    })),
    changeInvisible: decided(async (request, { isRetry }) => ({
      kind: 'invisibleChanged',
      handle: await hiding.change(request, isRetry),
    })),
    deadLetter: decided(async (request) => {
      await deadLetter(request, services);
      return { kind: 'deadLettered' };
    }),
    deadLetterList: read((request) => deadLetters.list(request)),
    deadLetterReplay: read(async (request) => ({
      kind: 'deadLettersReplayed',
      outcomes: await deadLetters.replay(request),
    })),
    resetOffset: read(async (request) => ({
      kind: 'offsetReset',
      queues: await resetOffset(services, request),
    })),
    clientSeen: decided(({ clientId }) => {
      clients.seen(checkedClientId(clientId));
      return { kind: 'noted' };
    }),
    clientGone: decided(({ clientId }) => {
      clients.gone(checkedClientId(clientId));
      renewer.release(clientId);
      return { kind: 'noted' };
    }),
  };
}

function checkedClientId(clientId: string): string {
  if (clientId !== '' && clientId.length <= NAME_LIMITS.clientIdLengthMax) return clientId;
  throw new BrokerError(
    'badRequest',
    `A client id has ${clientId.length} characters, from 1 to ${NAME_LIMITS.clientIdLengthMax} are allowed.`,
  );
}
