/**
 * The origin and cause of a dead letter, as one property: `group topic queue offset attempts type reason client`. Names
 * contain no blanks; the client id may, so it comes last. The type is that of the original message; the dead letter itself has
 * none and is unordered.
 */
import { QueueOffset } from '../base/units.ts';
import { isPropertyText } from './message/message-properties.ts';
import { DEATH_REASONS, type Death } from './requests/dead-letters.ts';

export interface DeathInGroup extends Death {
  readonly group: string;
  readonly messageType: string | null;
}

export function formatDeath(death: DeathInGroup): string {
  const { group, topic, queueId, queueOffset, attempts, messageType, reason, clientId } = death;
  const client = isPropertyText(clientId) ? clientId : '';
  const type = messageType ?? NO_TYPE;
  return [group, topic, queueId, queueOffset, attempts, type, reason, client].join(' ');
}

const NO_TYPE = '-';

/** @returns null for what `formatDeath` did not write */
export function parseDeath(text: string | undefined): DeathInGroup | null {
  const found = /^(\S+) (\S+) (\d{1,10}) (\d{1,15}) (\d{1,10}) (\S+) (\S+) (.*)$/s.exec(text ?? '');
  if (found === null) return null;
  const [, group = '', topic = '', queueId, queueOffset, attempts, type, word, clientId = ''] =
    found;
  const reason = DEATH_REASONS.find((known) => known === word);
  if (reason === undefined) return null;
  return {
    group,
    topic,
    queueId: Number(queueId),
    queueOffset: QueueOffset(Number(queueOffset)),
    attempts: Number(attempts),
    reason,
    clientId,
    messageType: type === NO_TYPE ? null : (type ?? null),
  };
}
