/**
 * The refusals of a send that another broker group has to store. Nodes follow their `elsewhere` (broker/cluster/send-batcher.ts).
 * The code is `busy`, which tells every other caller what it needs: nothing was stored, and a later try can succeed.
 */

import { BrokerError, type Owner } from './broker-error.ts';
import { verbatim, type Worded, worded } from './failures/reasons.ts';

export function queueElsewhere(topic: string, queueId: number, owner: Owner): BrokerError {
  const { brokerGroup, epoch } = owner;
  const { message, reason } = worded('queueElsewhere', {
    queueId,
    topic,
    owner: openIn(brokerGroup),
  });
  return new BrokerError('busy', message, { reason, elsewhere: { brokerGroup, epoch, queueId } });
}

/** @param brokerGroup empty: none is known to be open */
export function topicClosed(topic: string, brokerGroup: string): BrokerError {
  const { message, reason } = worded('topicClosed', { topic, owner: openIn(brokerGroup) });
  return new BrokerError('busy', message, { reason, elsewhere: { brokerGroup, epoch: 0 } });
}

/** @param brokerGroup the topic's order home; empty: it is being chosen */
export function orderedElsewhere(topic: string, brokerGroup: string): BrokerError {
  const { message, reason } = worded('orderedElsewhere', { topic, owner: openIn(brokerGroup) });
  return new BrokerError('busy', message, { reason, elsewhere: { brokerGroup, epoch: 0 } });
}

/** The node tries again, because a move is the usual cause. */
export function noSoleOwner(topic: string): BrokerError {
  const { message, reason } = worded('onceOwnerChanging', { topic });
  return new BrokerError('busy', message, { reason, elsewhere: { brokerGroup: '', epoch: 0 } });
}

function openIn(brokerGroup: string): Worded {
  return brokerGroup === '' ? verbatim('') : worded('takenBy', { brokerGroup });
}
