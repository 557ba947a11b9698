/** Undecided transactions, as text and as JSON. */
import type { Decision, OpenTransaction } from '../../protocol/broker-api.ts';
import { expandedBody } from '../message/body.ts';
import { bodyText, decodedUtf8 } from '../message/message-output.ts';
import { jsonLine } from '../output/json.ts';
import {
  type Column,
  cell,
  fittingTable,
  type Paint,
  plural,
  printable,
  timeText,
} from '../output/text.ts';

export interface TransactionList {
  readonly transactions: readonly OpenTransaction[];
  readonly openCount: number;
  readonly parkedCount: number;
}

export interface DecidedTransaction extends OpenTransaction {
  readonly decision: Decision;
  readonly isDryRun: boolean;
}

const COLUMNS: readonly Column[] = [
  { title: 'message', align: 'left' },
  { title: 'topic', align: 'left' },
  { title: 'sent', align: 'left' },
  { title: 'asked', align: 'right' },
];

export function transactionListText(list: TransactionList, width: number, paint: Paint): string {
  const { transactions, openCount, parkedCount } = list;
  const rows = transactions.map(({ message, checkCount, nextCheckMs }) => [
    cell(printable(message.messageId), nextCheckMs === null ? 'bad' : 'plain'),
    cell(message.topic),
    cell(timeText(message.storeTimestampMs)),
    cell(nextCheckMs === null ? 'parked' : checkCount),
  ]);
  const counts = [
    `${plural(openCount, 'transaction')} without a decision`,
    ...(parkedCount > 0 ? [paint(`${parkedCount} parked: decide yourself`, 'bad')] : []),
    ...(openCount > rows.length ? [`${rows.length} shown`] : []),
  ];
  return `${[counts.join(', '), '', ...fittingTable(COLUMNS, rows, { dispensable: ['sent'] }, width, paint)].join('\n')}\n`;
}

export function transactionText(found: OpenTransaction, paint: Paint): string {
  const { message, transactionId, checkCount, nextCheckMs } = found;
  const { tag, keys, userProperties } = message;
  const lines: readonly (readonly [string, string])[] = [
    ['message', printable(message.messageId)],
    ['topic', message.topic],
    ['sent', `${timeText(message.storeTimestampMs)} by ${message.bornHost}`],
    ...(keys.length > 0 ? [['keys', keys.map(printable).join(' ')] as const] : []),
    ...(tag === null ? [] : [['tag', printable(tag)] as const]),
    ...Object.entries(userProperties).map(
      ([name, value]) => [printable(name), printable(value)] as const,
    ),
    ['asked', `${plural(checkCount, 'time')}, ${nextText(nextCheckMs)}`],
    ['transaction', transactionId],
    ['body', bodyText(expandedBody(message))],
  ];
  const width = Math.max(...lines.map(([name]) => name.length));
  return `${lines.map(([name, value]) => `${paint(name.padEnd(width), 'dim')}  ${value}`).join('\n')}\n`;
}

function nextText(nextCheckMs: number | null): string {
  if (nextCheckMs === null) return 'no more checks: an operator must decide';
  return `next at ${timeText(nextCheckMs)}`;
}

export function decidedText({ message, decision, isDryRun }: DecidedTransaction, paint: Paint) {
  const what = decision === 'commit' ? 'delivered' : 'dropped';
  const verb = isDryRun ? `would be ${what}` : paint(what, 'good');
  return `message ${printable(message.messageId)} of topic ${message.topic} ${verb}\n`;
}

export function transactionListJson({ transactions, ...counts }: TransactionList): string {
  return jsonLine({
    kind: 'transactionList',
    openCount: String(counts.openCount),
    parkedCount: String(counts.parkedCount),
    transactions: transactions.map(transactionObject),
  });
}

export function transactionJson(found: OpenTransaction): string {
  const body = expandedBody(found.message);
  const text = decodedUtf8(body);
  const content =
    text === null ? { bodyBase64: Buffer.from(body).toString('base64') } : { body: text };
  return jsonLine({ kind: 'transaction', ...transactionObject(found), ...content });
}

export function decidedJson({ decision, isDryRun, ...found }: DecidedTransaction): string {
  return jsonLine({ kind: 'transactionEnded', decision, isDryRun, ...transactionObject(found) });
}

function transactionObject(found: OpenTransaction): object {
  const { message, transactionId, checkCount, nextCheckMs } = found;
  return {
    transactionId,
    state: nextCheckMs === null ? 'parked' : 'open',
    topic: message.topic,
    messageId: message.messageId,
    keys: message.keys,
    tag: message.tag,
    properties: message.userProperties,
    bornHost: message.bornHost,
    storedAt: new Date(message.storeTimestampMs).toISOString(),
    checkCount,
    nextCheckAt: nextCheckMs === null ? null : new Date(nextCheckMs).toISOString(),
  };
}
