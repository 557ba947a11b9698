/**
 * The front of a node is all that faces clients: the endpoints (grpc/, classic/, native/, http/), access control, quotas
 * and sessions. It holds no log. It reaches the broker through a BrokerGateway, and is reached through `answer`
 * and the updates of its StateCopy.
 */

import { unreachable } from '../../base/assert.ts';
import type { Clock } from '../../io/clock.ts';
import type { DiscoverProvider } from '../../io/identity-provider.ts';
import {
  type AnswerTo,
  BrokerError,
  type BrokerResponse,
  type ReplyRequest,
} from '../common/broker-api.ts';
import { clientListOf } from '../common/client-list.ts';
import type { AskFront, FrontRequest, OtherNodes } from '../common/front-requests.ts';
import { MESSAGE_LIMITS } from '../common/limits/messages.ts';
import { Meters } from '../common/quota-meters.ts';
import type { AccessGate } from './access/access-gate.ts';
import { People } from './access/people.ts';
import { ProducerStreams } from './sessions/producer-streams.ts';
import { SentReceipts } from './sessions/sent-receipts.ts';
import { ConnectedConsumers, Notifier, type Sessions } from './sessions/sessions.ts';
import type { StateCopy } from './state-copy.ts';

export interface FrontOptions {
  readonly access: AccessGate;
  readonly copy: StateCopy;
  readonly nodes: OtherNodes;
  readonly clock: Clock;
  readonly discoverProvider: DiscoverProvider;
}

export class Front {
  readonly sessions: Sessions;
  readonly meters: Meters;
  readonly people: People;
  readonly #options: FrontOptions;

  constructor(options: FrontOptions) {
    this.#options = options;
    this.meters = new Meters(options.copy);
    this.people = new People({ ...options, settings: () => options.copy.settings() });
    this.sessions = {
      producers: new ProducerStreams(),
      consumers: new ConnectedConsumers(),
      replyTakers: new Notifier(),
      liteLosses: new Notifier(),
      told: new SentReceipts(options.nodes, options.clock),
    };
  }

  // Each case below returns the answer declared for its request.
  readonly answer: AskFront = <R extends FrontRequest>(request: R) =>
    this.#answer(request) as Promise<AnswerTo<R>>;

  async #answer(request: FrontRequest): Promise<BrokerResponse> {
    const { access } = this.#options;
    const { consumers, liteLosses, producers, told } = this.sessions;
    switch (request.kind) {
      case 'transactionProducers':
        return {
          kind: 'transactionProducers',
          topics: request.topics.flatMap((topic) => producers.producersOf(topic) ?? []),
          groups: producers.groups(),
        };
      case 'transactionCheck':
        return { kind: 'transactionChecked', isAsked: producers.check(request) };
      case 'nodeConsumers':
        return {
          kind: 'nodeConsumers',
          consumers: request.group === null ? [] : consumers.describe(request.group),
          groups: request.group === null ? consumers.memberships() : [],
        };
      case 'clientList':
        return clientListOf(consumers.clients(), request);
      case 'liteLost':
        return { kind: 'liteLossTold', isTold: liteLosses.notify(request) };
      case 'reply':
        return { kind: 'replied', isTaken: await this.#deliverReply(request) };
      case 'receiptHeard':
        return told.answer(request);
      case 'auditSearch':
        return { kind: 'auditFound', ...(await access.audit.search(request)) };
      case 'accessReport':
        return {
          kind: 'accessReported',
          mode: access.mode,
          refusals: access.audit.refusals(),
          oldSecretUses: access.oldSecretUses(),
        };
      case 'keyReport':
        return access.keyUses.report();
      case 'signInProvider':
        return { kind: 'signInProvider', ...this.people.deviceClient() };
      case 'signIn': {
        const { principal, token } = await this.people.signIn(request, request.from ?? '');
        const { expiresAtMs, name: user, person } = principal;
        return { kind: 'signedIn', token, expiresAtMs, person, user };
      }
      case 'quotaList':
        return { kind: 'quotas', quotas: this.meters.all() };
      default:
        return unreachable(request);
    }
  }

  /** @returns whether the waiting producer was found, on this node or another */
  async #deliverReply(reply: ReplyRequest): Promise<boolean> {
    const { copy, nodes } = this.#options;
    checkSize(reply, copy.settings()['body-size-bytes-max']);
    if (this.sessions.replyTakers.notify(reply)) return true;
    if (reply.isLast) return false;
    const asked = nodes.others().map((node) => nodes.ask(node, { ...reply, isLast: true }));
    return (await Promise.all(asked)).some((answer) => answer?.isTaken === true);
  }
}

/** A reply is not stored, but it must fit in a frame. */
function checkSize(
  { body, properties, producerGroup, bornHost }: ReplyRequest,
  bodySizeBytesMax: number,
): void {
  const { storedPropertiesSizeBytesMax } = MESSAGE_LIMITS;
  const sizeBytes = Buffer.byteLength(properties + producerGroup + bornHost);
  if (body.length <= bodySizeBytesMax && sizeBytes <= storedPropertiesSizeBytesMax) return;
  throw new BrokerError(
    'bodyTooLarge',
    `The reply has a body of ${body.length} bytes and ${sizeBytes} bytes of properties; the limit is ${bodySizeBytesMax} and ${storedPropertiesSizeBytesMax}.`,
  );
}
