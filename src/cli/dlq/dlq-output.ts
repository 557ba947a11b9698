/** Dead letters and replay results, as text and as JSON. */
import { createHash } from 'node:crypto';
import type { DeadLetter, ReplayOutcome } from '../../protocol/broker-api.ts';
import { ONCE_KEY_SIZE_BYTES_MAX, ONCE_PROPERTY } from '../../protocol/message/once-key.ts';
import { expandedBody } from '../message/body.ts';
import { bodyFields, bodyText, cut } from '../message/message-output.ts';
import { DEATH_TEXTS } from '../output/death-texts.ts';
import { API_VERSION, jsonLine } from '../output/json.ts';
import {
  type Column,
  cell,
  fittingTable,
  type Paint,
  plural,
  printable,
  timeText,
} from '../output/text.ts';

const COLUMNS: readonly Column[] = [
  { title: 'letter', align: 'right' },
  { title: 'died', align: 'left' },
  { title: 'message', align: 'left' },
  { title: 'attempts', align: 'right' },
  { title: 'why', align: 'left' },
  { title: 'replayed', align: 'left' },
];

export function lettersText(letters: readonly DeadLetter[], width: number, paint: Paint): string {
  const rows = letters.map((letter) => [
    cell(letter.letterOffset),
    cell(timeText(letter.diedAtMs)),
    cell(placeText(letter)),
    cell(letter.death?.attempts ?? '-'),
    cell(letter.death === null ? '-' : DEATH_TEXTS[letter.death.reason]),
    cell(markOf(letter) ?? (letter.replayedAtMs === null ? '-' : 'yes')),
  ]);
  return `${fittingTable(COLUMNS, rows, { dispensable: ['attempts', 'died'] }, width, paint).join('\n')}\n`;
}

function markOf({ isDiscarded, isHolding }: DeadLetter): string | null {
  return isHolding ? 'holds' : isDiscarded ? 'discarded' : null;
}

/** All details of one dead letter. @param columns null: the body is not truncated */
export function letterText(letter: DeadLetter, paint: Paint, columns: number | null): string {
  const { death, tag, keys, userProperties, replayedAtMs } = letter;
  const body = expandedBody(letter);
  const how =
    death === null
      ? ''
      : ` after ${plural(death.attempts, 'attempt')}, ${DEATH_TEXTS[death.reason]}`;
  const properties = Object.entries(userProperties).map(([name, value]) => `${name}=${value}`);
  const facts: readonly (readonly [string, string | null])[] = [
    ['letter', String(letter.letterOffset)],
    ['message', `${placeText(letter)}  id ${letter.messageId}`],
    ['sent', timeText(letter.bornTimestampMs)],
    ['died', `${timeText(letter.diedAtMs)}${how}`],
    ['error', death?.error ?? null],
    ['last held by', death?.clientId || null],
    [
      letter.isDiscarded ? 'discarded' : 'replayed',
      replayedAtMs === null ? 'no' : timeText(replayedAtMs),
    ],
    ['holds', letter.isHolding ? (letter.messageGroup ?? letter.liteTopic ?? 'its queue') : null],
    ['tag', tag],
    ['keys', keys.join(' ') || null],
    ['properties', properties.join(' ') || null],
    ['body', columns === null ? bodyText(body) : cut(bodyText(body), columns - BODY_AT, body)],
  ];
  const lines = facts.flatMap(([name, fact]) => {
    const label = `  ${name.padEnd(LABEL_LENGTH)}  `;
    return fact === null ? [] : [`${paint(label, 'dim')}${printable(fact)}`];
  });
  return `${lines.join('\n')}\n`;
}

const LABEL_LENGTH = 'last held by'.length;
const BODY_AT = LABEL_LENGTH + 4;

/** `orders/3@15`; only the topic if the position is unknown or is that of a retry copy. */
function placeText({ topic, death }: DeadLetter): string {
  return death?.topic !== topic ? topic : `${death.topic}/${death.queueId}@${death.queueOffset}`;
}

export function letterJson(group: string, letter: DeadLetter): string {
  return jsonLine(letterObject(group, letter));
}

/** A letter of `dlq export`, without a line end. */
export function exportedLetterJson(group: string, letter: DeadLetter): string {
  const onceKey = resendKeyOf(letter);
  return JSON.stringify({ apiVersion: API_VERSION, ...letterObject(group, letter), onceKey });
}

/**
 * The once key under which an edited letter can be sent, because the original still has its own. Every export of the
 * message gives the same, from whichever consumer group, so that its correction is stored once.
 * @returns undefined if the message had no key, or came from a topic that left its key in the properties
 */
export function resendKeyOf({ messageId, userProperties }: DeadLetter): string | undefined {
  const key = userProperties[ONCE_PROPERTY.stored];
  if (key === undefined || ONCE_PROPERTY.key in userProperties) return undefined;
  // A key is free again after its period, and may then belong to another message.
  const hash = createHash('sha256').update(`${messageId} ${key}`).digest('hex');
  const suffix = `-resent-${hash.slice(0, RESEND_HASH_LENGTH)}`;
  const room = new Uint8Array(ONCE_KEY_SIZE_BYTES_MAX - suffix.length);
  return key.slice(0, new TextEncoder().encodeInto(key, room).read) + suffix;
}

/** 64 bits, because long keys that are cut may differ only in these. */
const RESEND_HASH_LENGTH = 16;

function letterObject(group: string, letter: DeadLetter): object {
  const { death, messageGroup, priority } = letter;
  const at = (ms: number): string => new Date(ms).toISOString();
  return {
    kind: 'deadLetter',
    group,
    letter: String(letter.letterOffset),
    topic: letter.topic,
    queueId: death?.queueId ?? null,
    queueOffset: death === null ? null : String(death.queueOffset),
    messageId: letter.messageId,
    keys: letter.keys,
    tag: letter.tag,
    properties: letter.userProperties,
    ...(messageGroup !== undefined && { messageGroup }),
    ...(priority !== undefined && { priority }),
    attempts: death?.attempts ?? null,
    reason: death?.reason ?? null,
    ...(death?.error !== undefined && { error: death.error }),
    lastClientId: death?.clientId || null,
    bornAt: at(letter.bornTimestampMs),
    diedAt: at(letter.diedAtMs),
    replayedAt: letter.replayedAtMs === null ? null : at(letter.replayedAtMs),
    ...(letter.isDiscarded && { isDiscarded: true }),
    ...(letter.isHolding && { isHolding: true }),
    ...bodyFields(expandedBody(letter)),
  };
}

export type ReplayTally = Readonly<Record<ReplayOutcome, number>>;

export interface ReplaySummary {
  readonly group: string;
  readonly copyTo: string | null;
  readonly isDryRun: boolean;
  readonly isDiscard?: boolean;
  readonly tally: ReplayTally;
}

export function replayText({ group, copyTo, isDiscard, isDryRun, tally }: ReplaySummary): string {
  const to = copyTo === null ? `to consumer group ${group}` : `to topic ${copyTo}`;
  const verb = isDryRun ? 'would be' : tally.replayed === 1 ? 'was' : 'were';
  const again = copyTo === null ? 'again ' : '';
  const done = isDiscard ? 'discarded' : `sent ${again}${to}`;
  const notes: readonly (readonly [number, string])[] = [
    [
      tally.before,
      isDiscard ? 'replayed or discarded before' : 'replayed before; --again repeats it',
    ],
    [tally.held, 'already delivered to the consumer group, or waiting for delivery'],
    [
      tally.originalGone,
      'no longer in the log; --copy-to TOPIC sends the stored copy to every consumer group',
    ],
    [tally.gone, 'not a dead letter of this consumer group, or deleted meanwhile'],
  ];
  const lines = notes.flatMap(([count, why]) => (count === 0 ? [] : [`  ${count} ${why}`]));
  return `${[`${plural(tally.replayed, 'message')} ${verb} ${done}`, ...lines].join('\n')}\n`;
}

export function replayJson({ group, copyTo, isDiscard, isDryRun, tally }: ReplaySummary): string {
  if (isDiscard) {
    const [discarded, before, gone] = [tally.replayed, tally.before, tally.gone].map(String);
    return jsonLine({ kind: 'deadLettersDiscarded', group, isDryRun, discarded, before, gone });
  }
  const counts = Object.entries(tally).map(([outcome, count]) => [outcome, String(count)]);
  return jsonLine({
    kind: 'deadLettersReplayed',
    group,
    copyTo,
    isDryRun,
    ...Object.fromEntries(counts),
  });
}
