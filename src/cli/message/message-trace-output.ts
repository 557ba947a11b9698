/** The history of a message as text and as JSON. */
import { unreachable } from '../../base/assert.ts';
import { sizeText } from '../../base/size-text.ts';
import type { Located } from '../../client/every-group.ts';
import type { MessageTrace } from '../../client/read-trace.ts';
import type { DeliveredMessage, TraceEvent } from '../../protocol/broker-api.ts';
import {
  BUNDLE_PROPERTY,
  type BundleReference,
  bundleOf,
} from '../../protocol/bundles/bundle-reference.ts';
import { jsonLine } from '../output/json.ts';
import {
  type Column,
  cell,
  type Paint,
  printable,
  type Style,
  tableLines,
} from '../output/text.ts';
import { groupText } from './found-message-output.ts';

export interface TracedMessage extends Located<MessageTrace> {
  readonly message: DeliveredMessage;
  /** The log before this time was skipped. */
  readonly fromMs?: number;
}

const COLUMNS: readonly Column[] = [
  { title: 'time (UTC)', align: 'left' },
  { title: 'event', align: 'left' },
  { title: 'group', align: 'left' },
  { title: 'details', align: 'left' },
];
const STYLES: Partial<Record<TraceEvent['event'], Style>> = {
  acknowledged: 'good',
  dead: 'bad',
  purged: 'bad',
};

export function traceText(trace: TracedMessage, paint: Paint): string {
  const { brokerGroup, events, fromMs, groups, message, stoppedAtMs } = trace;
  const day = isoOf(message.storeTimestampMs).slice(0, 'yyyy-mm-dd'.length);
  const timeOf = (atMs: number): string =>
    isoOf(atMs).replace(`${day}T`, '').replace('T', ' ').replace('Z', '');
  const rows = events.map((each) => [
    cell(`${timeOf(each.atMs)}${each.isApproximate === true ? '+' : ''}`),
    cell(each.event.replace('Back', ' back'), STYLES[each.event]),
    cell(each.group ?? ''),
    cell(printable(detailsOf(each, message.topic, timeOf))),
  ]);
  const facts = [
    `topic ${message.topic}`,
    ...(brokerGroup === undefined ? [] : [`broker group ${brokerGroup}`]),
    ...(message.keys.length === 0 ? [] : [`keys ${message.keys.join(' ')}`]),
    `stored on ${day}`,
  ];
  const bundle = bundleIn(message);
  const notes = groups.map(
    (each) =>
      `now, group ${each.group}: ${each.state === 'passed' ? 'past the message' : groupText(each)}`,
  );
  if (trace.isPurged) notes.push('now: purged');
  if (events.some(({ isApproximate }) => isApproximate)) notes.push('+ at this time or later');
  if (fromMs !== undefined) notes.push(`Deliveries before ${isoOf(fromMs)} may be missing.`);
  if (stoppedAtMs !== null) {
    notes.push(
      `Stopped after ${sizeText(trace.scannedBytes)} of log; later events may be missing.`,
      `Continue with --scan SIZE, or --from ${isoOf(stoppedAtMs)}`,
    );
  }
  const lines = [
    `message ${paint(printable(message.messageId), 'bold')}`,
    paint(printable(facts.join(', ')), 'dim'),
    ...(bundle === null ? [] : [paint(printable(bundleText(bundle)), 'dim')]),
    '',
    ...tableLines(COLUMNS, rows, paint),
    ...(notes.length === 0 ? [] : ['', ...notes.map(printable)]),
  ];
  return `${lines.join('\n')}\n`;
}

function bundleIn({ messageId, userProperties }: DeliveredMessage) {
  return bundleOf(messageId, userProperties[BUNDLE_PROPERTY]);
}

function bundleText({ count, messageId, number, topic }: BundleReference): string {
  return `part ${number} of ${count} of bundle ${messageId} in ${topic}`;
}

function detailsOf(each: TraceEvent, ownTopic: string, timeOf: (atMs: number) => string): string {
  const { attempt, client = '?', detail, event, topic, untilMs = 0 } = each;
  const where = topic === ownTopic ? '' : `in ${topic}: `;
  switch (event) {
    case 'sent':
      return `from ${client}`;
    case 'held':
      return detail === 'delay' ? 'until its delivery time' : 'until its transaction ends';
    case 'stored':
      return `${topic}/${detail}`;
    case 'delivered':
    case 'retried':
      return `${where}attempt ${attempt} to ${client}`;
    case 'deferred':
      return `${where}invisible until ${timeOf(untilMs)}`;
    case 'acknowledged':
      return `${where}by ${client}`;
    case 'filtered':
      return `${where}left out by the filter of ${client}`;
    case 'blocked':
      return 'behind an earlier one of its message group';
    case 'passed':
      return `${where}${detail === 'reset' ? 'skipped by a reset' : 'offset moved past it'}`;
    case 'rewound':
      return `${where}offset moved back before it`;
    case 'sentBack':
      return `attempt ${attempt} failed`;
    case 'dead':
      return `${detail} at attempt ${attempt}, to ${topic}`;
    case 'replayed':
      return detail === undefined ? '' : 'as a new message';
    case 'purged':
      return `from ${topic}`;
    case 'checked':
    case 'parked':
    case 'committed':
    case 'rolledBack':
    case 'recalled':
      return '';
    default:
      return unreachable(event);
  }
}

export function eventObject(each: TraceEvent) {
  return {
    event: each.event,
    at: isoOf(each.atMs),
    isApproximate: each.isApproximate === true,
    topic: each.topic,
    group: each.group ?? null,
    client: each.client ?? null,
    attempt: each.attempt ?? null,
    until: each.untilMs === undefined ? null : isoOf(each.untilMs),
    detail: each.detail ?? null,
  };
}

export function traceJson(trace: TracedMessage): string {
  const { brokerGroup, isPurged, message, stoppedAtMs } = trace;
  return jsonLine({
    kind: 'messageTrace',
    topic: message.topic,
    brokerGroup,
    messageId: message.messageId,
    keys: message.keys,
    bundle: bundleIn(message),
    events: trace.events.map(eventObject),
    groups: trace.groups.map(({ group, state }) => ({ group, state })),
    isPurged,
    scannedBytes: String(trace.scannedBytes),
    stoppedAt: stoppedAtMs === null ? null : isoOf(stoppedAtMs),
  });
}

/** The latest time that a Date holds. A producer may claim a later one. */
const DATE_MS_MAX = 8.64e15;

function isoOf(atMs: number): string {
  return new Date(Math.min(atMs, DATE_MS_MAX)).toISOString();
}
