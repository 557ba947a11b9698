/** A send to a bundle topic becomes a request that names the topics of its parts, so that access control checks each. */
import { refusalOfPart } from '../../protocol/bundles/bundle-body.ts';
import { partsOf } from '../../protocol/bundles/bundle-records.ts';
import { brokerError } from '../../protocol/failures/errors.ts';
import { hasReason } from '../../protocol/failures/reasons.ts';
import {
  ask,
  BrokerError,
  type BrokerGateway,
  type CallContext,
  type OutgoingMessage,
  type SendReceipt,
  type SendRequest,
} from '../common/broker-api.ts';
import { isBundleTopic } from '../common/names.ts';
import type { ReadableBodies } from '../common/readable-bodies.ts';
import { checkBodySize } from '../common/send-validation.ts';

interface Port {
  /** Restricted to the sender's permissions. */
  readonly gateway: BrokerGateway;
  readonly bodies: ReadableBodies;
}

type Sent = Promise<{ readonly receipts: readonly SendReceipt[] }>;

/** Rejects with BrokerError. */
export function askToStore(port: Port, request: SendRequest, context: CallContext): Sent {
  const [first] = request.messages;
  return first !== undefined && isBundleTopic(first.topic)
    ? askForBundle(port, request, first, context)
    : ask(port.gateway, request, context);
}

async function askForBundle(
  { bodies, gateway }: Port,
  request: SendRequest,
  sent: OutgoingMessage,
  context: CallContext,
): Sent {
  const isCompressed = sent.bodyEncoding === 'gzip';
  const [body] = isCompressed ? (await bodies.verify([sent.body])).plain : [sent.body];
  if (body === undefined) throw brokerError('bundleNotExpanded');
  checkBodySize(body.length, gateway.local.settings()['body-size-bytes-max']);
  const bundle = { ...sent, body, bodyEncoding: 'identity' } as const;
  const all = partsOf(bundle).map(({ topic }) => topic);
  const [messages, topics] = [request.messages.with(0, bundle), [...new Set(all)]];
  try {
    return await ask(gateway, { ...request, kind: 'sendBundle', messages, topics }, context);
  } catch (error) {
    if (!(error instanceof BrokerError && hasReason(error, 'deniedOnTopic'))) throw error;
    const { name = '' } = error.reason?.values ?? {};
    throw all.includes(name) ? refusalOfPart(all.indexOf(name), error) : error;
  }
}
