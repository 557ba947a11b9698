/**
 * Tells a retry from a message that an application sends again on purpose (docs/messages.md#repeated-sends). Classic
 * clients keep the id in the message object, so the leader takes both for repetitions. Where the sender cannot have missed
 * the first answer, the message is sent once more, under a sender that is used for nothing else.
 */
import { crc32 } from '../../../base/crc32.ts';
import { NODE_ID, NodeId, PhysicalOffset } from '../../../base/units.ts';
import type { Clock } from '../../../io/clock.ts';
import { REQUEST_CODE } from '../../../protocol/remoting/codes.ts';
import {
  ask,
  BrokerError,
  type CallContext,
  type SendReceipt,
  type SendRequest,
} from '../../common/broker-api.ts';
import { NEVER } from '../../common/call-scope.ts';
import { CLASSIC_REPEATS as LIMITS } from '../../common/limits.ts';
import {
  NO_LISTENER,
  questionAbout,
  type Recipient,
  type SendTimes,
} from '../sessions/told-receipts.ts';
import type { Environment, Peer } from './environment.ts';

export class ProducerConnection implements Recipient {
  state: Recipient['state'] = 'open';
  readonly #clock: Clock;
  readonly #request: Peer['request'];
  #isLeaving = false;

  constructor(clock: Clock, request: Peer['request']) {
    this.#clock = clock;
    this.#request = request;
  }

  /** A Java client unregisters before it shuts down, and also when it only stops one of its producers or consumers. */
  onUnregister(): void {
    this.#isLeaving = true;
  }

  onSend(): void {
    this.#isLeaving = false;
  }

  onClose(): void {
    this.state = this.#isLeaving ? 'content' : 'cut';
  }

  /** The Java, Go and C++ clients all answer this request, with an error for a group that they do not have. */
  async responds(): Promise<boolean> {
    const patience = new AbortController();
    const timer = this.#clock.setTimer(LIMITS.probeMs, () => patience.abort());
    const fields = { consumerGroup: '-', clientId: '-', jstackEnable: 'false' };
    const code = REQUEST_CODE.getConsumerRunningInfo;
    const response = await this.#request(code, fields, new Uint8Array(0), patience.signal);
    timer.cancel();
    return response !== null || this.state === 'content';
  }
}

export interface ClassicSend extends SendTimes {
  readonly request: SendRequest;
  readonly recipient: Recipient;
  readonly context: CallContext;
}

let anewCount = 0;

/** @param receipts the leader's answer @returns the receipts for the producer */
export function receiptsToTell(
  send: ClassicSend,
  receipts: readonly SendReceipt[],
  environment: Environment,
): readonly SendReceipt[] | Promise<readonly SendReceipt[]> {
  const { brokerName, clock, told } = environment;
  const [first] = receipts;
  if (first === undefined) return receipts;
  const isTold =
    !receipts.some(({ duplicate }) => duplicate) &&
    told.tryTell(toldKeyOf(first, brokerName), send, send.recipient, clock.monotonicMs());
  return isTold ? receipts : settle(send, receipts, environment);
}

/**
 * The key under which the nodes of `teller` remember a receipt of this node. The logs of broker groups have the same
 * offsets, so those of other groups are shifted. If two keys meet, a retry is stored twice; one copy with two keys would
 * lose a message.
 */
function toldKeyOf(receipt: SendReceipt, ownGroup: string, teller = ownGroup): PhysicalOffset {
  const { physicalOffset, brokerGroup = ownGroup } = receipt;
  if (brokerGroup === teller) return physicalOffset;
  const shift = crc32(Buffer.from(brokerGroup)) * 2 ** 20;
  return PhysicalOffset((physicalOffset % 2 ** 52) + shift);
}

/** Where the first send entered the cluster. null: a node of an older version has not said it. */
function entryOf(
  { brokerGroup, entryGroup }: SendReceipt,
  ownGroup: string,
): { readonly group: string; readonly node?: NodeId } | null {
  if (entryGroup === undefined) return brokerGroup === undefined ? { group: ownGroup } : null;
  const [group, node = ''] = entryGroup.split('/');
  return {
    group: group || (brokerGroup ?? ownGroup),
    ...(NODE_ID.test(node) && { node: NodeId(node) }),
  };
}

/** Whether the broker group that took the first send lets this one have the receipt. In doubt it does not. */
async function isReleased(
  first: SendReceipt,
  send: SendTimes,
  { brokerName, clock, nodeGateway }: Environment,
): Promise<boolean> {
  const entry = entryOf(first, brokerName);
  if (entry === null) return false;
  const claimedFrom = entry.group;
  if (claimedFrom === brokerName) return true;
  const physicalOffset = toldKeyOf(first, brokerName, claimedFrom);
  const question = questionAbout({ ...send, physicalOffset }, clock);
  const claim = { ...question, claimedFrom, ...(entry.node && { entryNode: entry.node }) };
  const context = { deadlineAtMonotonicMs: clock.monotonicMs() + LIMITS.claimMs, signal: NEVER };
  try {
    return !(await ask(nodeGateway, claim, context)).isHeard;
  } catch (error) {
    if (!(error instanceof BrokerError)) throw error;
    return false;
  }
}

async function settle(
  send: ClassicSend,
  receipts: readonly SendReceipt[],
  environment: Environment,
): Promise<readonly SendReceipt[]> {
  const { request, recipient, bornTimestampMs, arrivedAtMs } = send;
  const first = receipts[0]!; // the caller has seen it
  const gapMs = bornTimestampMs - (first.firstBornTimestampMs ?? bornTimestampMs);
  if (recipient.state === 'cut') return receipts;
  if (gapMs <= -LIMITS.patienceMs && recipient !== NO_LISTENER) {
    // This attempt was held up in a stalled node. If its client still waits, an error is safe.
    throw new BrokerError(
      'timeout',
      'A later attempt to send this message has overtaken this one.',
    );
  }
  const isOwnCopy = first.firstBornTimestampMs === undefined;
  const isSameQueue = (request.queueId ?? first.queueId) === first.queueId;
  const canBeRetry =
    isOwnCopy ||
    (recipient !== NO_LISTENER &&
      gapMs <= (isSameQueue ? LIMITS.retryMs : LIMITS.otherQueueRetryMs));
  // A batch is retried as a whole. Its first receipt stands for all.
  const isPartlyNew = receipts.some(({ duplicate }) => duplicate !== first.duplicate);
  const physicalOffset = toldKeyOf(first, environment.brokerName);
  const entry = entryOf(first, environment.brokerName);
  const entryNode = entry?.group === environment.brokerName ? entry.node : undefined;
  const use = { physicalOffset, bornTimestampMs, arrivedAtMs, entryNode };
  const mayHave = async () => isOwnCopy || isReleased(first, use, environment);
  const isGranted =
    canBeRetry && (await environment.told.claim(use, recipient, isOwnCopy, mayHave));
  if (isGranted && !isPartlyNew) return receipts;
  const anew = receipts.flatMap(({ duplicate }, at) => (duplicate || !isPartlyNew ? at : []));
  const stored = await storeAnew(send, anew, environment);
  const byPosition = new Map(anew.map((at, number) => [at, stored[number]]));
  return receipts.map((receipt, at) => byPosition.get(at) ?? receipt);
}

/** @param positions of the messages in the send */
async function storeAnew(
  { request, context }: ClassicSend,
  positions: readonly number[],
  { bootId, clock, gateway }: Environment,
): Promise<readonly SendReceipt[]> {
  if (clock.monotonicMs() >= context.deadlineAtMonotonicMs) {
    throw new BrokerError('timeout', 'The group did not answer in time. Send the message again.');
  }
  const clientId = `${request.clientId} ${bootId} ${anewCount++}`;
  const messages = positions.map((at) => request.messages[at]!); // one for each receipt
  return (await ask(gateway, { ...request, clientId, messages }, context)).receipts;
}
