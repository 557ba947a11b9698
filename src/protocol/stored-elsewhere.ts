/**
 * The refusals of a send that another broker group has to store. Nodes follow them (broker/cluster/send-router.ts). A
 * failure has only a code and a text on the wire, so these words must not change.
 */
import { BrokerError, type BrokerErrorCode } from './broker-error.ts';

export interface Owner {
  /** Empty: it is unknown. */
  readonly brokerGroup: string;
  readonly epoch: number;
}

export interface Elsewhere extends Owner {
  /** null: the topic is spread. */
  readonly queueId: number | null;
}

const QUEUE_ELSEWHERE =
  /^Queue (\d+) of topic "\S*" is not open here \(epoch (\d+), owner "(.*)"\)/;
const TOPIC_CLOSED = /^Topic "\S*" is closed here \(open in "(.*)"\)/;
const ADVICE = 'Nothing was stored. Try again without naming a broker group.';

export function queueElsewhere(topic: string, queueId: number, owner: Owner): BrokerError {
  const where = `epoch ${owner.epoch}, owner "${owner.brokerGroup}"`;
  const text = `Queue ${queueId} of topic "${topic}" is not open here (${where}). ${ADVICE}`;
  return new BrokerError('busy', text);
}

/** @param brokerGroup empty: none is known to be open */
export function topicClosed(topic: string, brokerGroup: string): BrokerError {
  const text = `Topic "${topic}" is closed here (open in "${brokerGroup}"). ${ADVICE}`;
  return new BrokerError('busy', text);
}

/** null: it is another refusal. */
export function elsewhereOf(code: BrokerErrorCode | undefined, message: string): Elsewhere | null {
  if (code !== 'busy') return null;
  const [, queueId, epoch, owner] = QUEUE_ELSEWHERE.exec(message) ?? [];
  if (owner !== undefined) {
    return { queueId: Number(queueId), epoch: Number(epoch), brokerGroup: owner };
  }
  const [, brokerGroup] = TOPIC_CLOSED.exec(message) ?? [];
  return brokerGroup === undefined ? null : { queueId: null, epoch: 0, brokerGroup };
}
