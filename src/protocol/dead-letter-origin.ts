/**
 * The origin and cause of a dead letter, as one property: `group topic queue offset attempts type reason client`. Names
 * contain no blanks; the client id may, so it comes last, but for the handler's error after a line feed. The type is that of the original message; the dead letter itself has
 * none and is unordered.
 */
import { printable } from '../base/printable.ts';
import { QueueOffset } from '../base/units.ts';
import { isPropertyText } from './message/message-properties.ts';
import { DEATH_REASONS, type Death } from './requests/dead-letters.ts';

export interface DeathInGroup extends Death {
  readonly group: string;
  readonly messageType: string | null;
}

export function formatDeath(death: DeathInGroup): string {
  const { group, topic, queueId, queueOffset, attempts, messageType, reason, clientId } = death;
  const client = isPropertyText(clientId) && !clientId.includes('\n') ? clientId : '';
  const type = messageType ?? NO_TYPE;
  const text = death.error ? `${client}\n${printable(death.error)}` : client;
  const { read } = new TextEncoder().encodeInto(text, new Uint8Array(CLIENT_SIZE_BYTES_MAX));
  return [group, topic, queueId, queueOffset, attempts, type, reason, text.slice(0, read)].join(
    ' ',
  );
}

/** Every record has room for the longest client id. The error gets what the id leaves of that. */
const CLIENT_SIZE_BYTES_MAX = 768;
const NO_TYPE = '-';

/** @returns null for what `formatDeath` did not write */
export function parseDeath(text: string | undefined): DeathInGroup | null {
  const found = /^(\S+) (\S+) (\d{1,10}) (\d{1,15}) (\d{1,10}) (\S+) (\S+) (.*)$/s.exec(text ?? '');
  if (found === null) return null;
  const [, group = '', topic = '', queueId, queueOffset, attempts, type, word, last = ''] = found;
  const [clientId = '', error] = last.split('\n');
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
    ...(error !== undefined && { error }),
    messageType: type === NO_TYPE ? null : (type ?? null),
  };
}
