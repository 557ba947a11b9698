/**
 * The records that a query has found, as RocketMQ's tools need them. They call a message consumed only if its store host is the
 * master of the broker name that lists its queue. They also build an offset id from the record, and ask for the message by it.
 */
import { concatBytes } from '../../../base/bytes.ts';
import {
  decodeMessageRecords,
  encodePlacedRecord,
} from '../../../protocol/message/message-record.ts';
import { stampGroupNumber } from '../../../protocol/remoting/shown-offset.ts';
import { ask, BrokerError } from '../../common/broker-api.ts';
import { FOUND } from '../../common/limits/queries.ts';
import { isForeign, unmarked } from '../../common/readable-bodies.ts';
import { asDelivered } from './delivered-properties.ts';
import { type Environment, type Peer, within } from './environment.ts';
import { REMOTING_LIMITS as LIMITS } from './limits.ts';

interface Home {
  readonly storeHost: string;
  /** For the records without a number, which that host would look for in its own log. */
  readonly groupNumber?: number | undefined;
}

/**
 * A search cannot be resumed, so only the size limit ends the answer.
 * @param records of one topic. Each names the leader of the broker group that has it.
 * @param groupNumbers one for each record
 */
export async function foundRecords(
  records: Uint8Array,
  groupNumbers: readonly number[],
  peer: Peer,
  environment: Environment,
): Promise<Uint8Array> {
  const messages = decodeMessageRecords(records);
  const home = await homeOf(messages[0]?.topic ?? '', groupNumbers, peer, environment);
  const parts: Uint8Array[] = [];
  let sizeBytes = 0;
  for (const [at, message] of messages.entries()) {
    if (sizeBytes > FOUND.sizeBytesMax) break;
    const form = await environment.bodies.one(message, 'classic');
    const readable = isForeign(form, 'classic') ? unmarked(form) : form;
    const { storeHost } = home ?? readable;
    const record = asDelivered(
      encodePlacedRecord({ ...readable, storeHost }),
      environment.clusterName,
    );
    stampGroupNumber(record, groupNumbers[at] || (home?.groupNumber ?? 0));
    parts.push(record);
    sizeBytes += readable.body.length;
  }
  return concatBytes(parts);
}

/** A query may reach any node of a fixed topic's route. @returns null if the records keep their store host */
async function homeOf(
  topic: string,
  groupNumbers: readonly number[],
  peer: Peer,
  environment: Environment,
): Promise<Home | null> {
  const { gateway, storeHost } = environment;
  if (gateway.local.topic(topic)?.isFixed !== true) return null;
  const context = within(environment, peer, LIMITS.homeHostMs);
  try {
    return await ask(gateway, { kind: 'homeHost', topic }, context);
  } catch (error) {
    if (!(error instanceof BrokerError)) throw error;
    // The home has no leader. Return the messages anyway: they matter more than their store host, and most queries
    // reach the home's master.
    return groupNumbers.some((number) => number !== 0) ? { storeHost } : null;
  }
}
