/** Converts log records for RocketMQ 4 clients: a body that they can decompress, and the properties of a delivery. */
import { concatBytes, viewOf } from '../../../base/bytes.ts';
import type { QueueOffset } from '../../../base/units.ts';
import { verifyZlib } from '../../../protocol/compression/compressed-body.ts';
import {
  decodeMessageRecords,
  encodePlacedRecord,
  isBodyCompressed,
  messageLayoutAt,
  type StoredMessage,
  SYS_FLAG_AT,
} from '../../../protocol/message/message-record.ts';
import { type AnswerTo, ask, type CallContext, type PullRequest } from '../../common/broker-api.ts';
import { deadLetterTopicOf, TOOLS_GROUP } from '../../common/names.ts';
import { isForeign, unmarked } from '../../common/readable-bodies.ts';
import { asDelivered } from './delivered-properties.ts';
import type { Environment } from './environment.ts';

type Pulled = AnswerTo<PullRequest>;

/** @returns the answer with as many records as fit. A message that the client could not read becomes a dead letter */
export async function readablePull(
  pulled: Pulled,
  group: string,
  environment: Environment,
  context: CallContext,
): Promise<Pulled> {
  const { bodies, clusterName, gateway, storeHost } = environment;
  if (group !== TOOLS_GROUP && !hasCompressedBody(pulled.records))
    return { ...pulled, records: asDelivered(pulled.records, clusterName) };
  const messages = decodeMessageRecords(pulled.records);
  const after = (count: number): QueueOffset => messages[count]?.queueOffset ?? pulled.nextOffset;
  let fitting = await verified(await bodies.fit(messages, 'classic'), environment);
  const [first] = messages;
  if (first !== undefined && fitting.length === 0) {
    if (becomesDeadLetter(group, first.topic, environment)) {
      const place = { physicalOffset: first.physicalOffset, groupNumber: pulled.groupNumber };
      await ask(gateway, { ...GIVE_UP, group, ...place }, context);
      return { ...pulled, outcome: 'passed', records: new Uint8Array(0), nextOffset: after(1) };
    }
    fitting = [unmarked(first)];
  }
  // Tools call a message consumed only if its store host is the master, from which they pull.
  const shown = group === TOOLS_GROUP ? fitting.map((each) => ({ ...each, storeHost })) : fitting;
  const records = asDelivered(concatBytes(shown.map(encodePlacedRecord)), clusterName);
  return { ...pulled, records, nextOffset: after(fitting.length) };
}

const GIVE_UP = {
  kind: 'sendBack',
  copy: null,
  reconsumeTimes: 0,
  delayLevel: 0,
  isGivenUp: true,
} as const;

/** Decides about a body that is too large to expand. Tools only look, and a reader of its own dead letters would copy it for ever. */
export function becomesDeadLetter(
  group: string,
  topic: string,
  { gateway, logger }: Environment,
): boolean {
  const letters = deadLetterTopicOf(gateway.local.group(group) ?? { group, deadLetterTopic: null });
  if (group === TOOLS_GROUP || topic === letters) return false;
  const fields = { event: 'remoting.message_too_large', group, topic };
  logger.warn(fields, 'A body is too large to expand for the consumer, so it is a dead letter');
  return true;
}

/**
 * The Java client stops decoding at a damaged body, and saves an offset past the whole answer. So the answer ends with such
 * a body, unmarked. One that is too large to expand comes alone.
 *
 * @returns none if the first is too large, and cannot be verified
 */
async function verified(messages: readonly StoredMessage[], { bodies }: Environment) {
  const compressed = messages.filter(isBodyCompressed);
  if (compressed.length === 0) return messages;
  // `fit` has failed to expand it. Go, C++ and older Java clients read only zlib.
  if (compressed.some((each) => isForeign(each, 'classic'))) return [];
  const { plain, isNextDamaged } = await bodies.verify(compressed.map(({ body }) => body));
  const next = compressed[plain.length];
  if (next === undefined) return messages;
  const before = messages.slice(0, messages.indexOf(next));
  if (isNextDamaged) return [...before, unmarked(next)];
  // The bodies before it may have used up room or time, so the next pull tries again.
  if (before.length > 0) return before;
  const verdict = await verifyZlib(next.body);
  return verdict === 'beyondLimit' ? [] : [verdict === 'valid' ? next : unmarked(next)];
}

/** Runs on every pull, so it does not decode the records. */
function hasCompressedBody(records: Uint8Array): boolean {
  const view = viewOf(records);
  for (let at = 0; at < records.length; at += messageLayoutAt(view, at).sizeBytes) {
    if (isBodyCompressed({ sysFlag: view.getInt32(at + SYS_FLAG_AT) })) return true;
  }
  return false;
}
