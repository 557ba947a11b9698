/**
 * Whose retries a topic of RocketMQ holds. It has `%RETRY%group` for a classic group, and `%RETRY%group_topic` or
 * `%RETRY%group+topic` for each topic that a group pops. Names can contain `_`, so the name alone does not tell.
 */
import { MESSAGE_PROPERTY } from '../../protocol/message/message-properties.ts';
import type { StoredMessage } from '../../protocol/message/message-record.ts';

export const RETRY = '%RETRY%';
/** Properties of a POP consumer's retry. Older releases of version 5 lack the first. */
const ORIGIN_GROUP = 'ORIGIN_GROUP';
const FIRST_POP_TIME = '1ST_POP_TIME';

export interface Names {
  readonly groups: Pick<ReadonlySet<string>, 'has'>;
  readonly topics: ReadonlySet<string>;
  /** `topic@group` for each topic in which a group has offsets. */
  readonly rows: ReadonlySet<string>;
  /** By retry topic: its owner in the previous plan. A slave that has become the master may lack the offsets. */
  readonly earlier: ReadonlyMap<string, string | null>;
}

/** The ways to read the name, longest group first. The topic of a classic group is empty. */
function readingsOf(retryTopic: string) {
  const rest = retryTopic.slice(RETRY.length);
  const cuts = [...rest.matchAll(/[_+](?!$)|$/g)].map(({ index }) => index).reverse();
  return cuts.map((cut) => ({ group: rest.slice(0, cut), topic: rest.slice(cut + 1) }));
}

/**
 * RocketMQ gives a group an offset in a POP retry topic when it creates the topic, so that offset decides.
 *
 * @returns the groups that can own the topic: none if its group or topic was deleted, several if nothing decides
 */
export function ownersOf(
  retryTopic: string,
  { earlier, groups, topics, rows }: Names,
): readonly string[] {
  const readings = readingsOf(retryTopic).filter(({ group }) => groups.has(group));
  const choices = [
    readings.filter(({ group }) => rows.has(`${retryTopic}@${group}`)),
    readings.filter(({ group }) => group === earlier.get(retryTopic)),
    readings.filter(({ topic }) => topic === ''),
    readings.filter(({ group, topic }) => rows.has(`${topic}@${group}`)),
    readings.filter(({ topic }) => topics.has(topic)),
  ];
  return (choices.find(({ length }) => length > 0) ?? []).map(({ group }) => group);
}

/** Whether the message's own properties show that another group has failed it, which shares the topic's name. */
export function isForeignRetry({ topic, properties }: StoredMessage, owner: string): boolean {
  const [named, origin] = [ORIGIN_GROUP, MESSAGE_PROPERTY.retryTopic].map((name) =>
    properties.get(name),
  );
  const isPopped = properties.has(FIRST_POP_TIME);
  if (topic === RETRY + owner) return isPopped && origin === undefined;
  if (!isPopped) return origin !== undefined && origin !== topic.slice(`${RETRY}${owner}_`.length);
  return named !== owner && readingsOf(topic).some(({ group }) => group === named);
}
