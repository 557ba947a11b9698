/** `mq-raft archive find`: a message, and what became of it. */
import { deliveredMessageOf } from '../../protocol/message-contents.ts';
import { groupOfStream } from '../../store/archive/format/records.ts';
import { type Found, findIn } from '../../store/archive/read/find.ts';
import { isoOf } from '../../store/archive/read/moment.ts';
import { CliError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { eventObject, traceText } from '../message/message-trace-output.ts';
import { jsonLine } from '../output/json.ts';
import { printable } from '../output/text.ts';
import { type KeyOptions, openArchive } from './access.ts';
import { messageObject } from './export.ts';
import { type RangeOptions, rangeOf } from './time-range.ts';

export interface FindOptions extends KeyOptions, RangeOptions {
  readonly topic?: string;
  readonly max: number;
}

const BODY_LENGTH_MAX = 1_000;
const ENDS: Readonly<Record<NonNullable<Found['end']>['why'], string>> = {
  expired: 'retention deleted it from the brokers',
  topicDeleted: 'its topic was deleted',
  lost: 'a site failover lost it',
  tooLong: 'later events are left out',
};

export async function find(
  invocation: Invocation,
  url: string,
  term: string,
  options: FindOptions,
): Promise<CliExit> {
  const { note, output, print } = invocation;
  const archive = await openArchive(invocation, url, options);
  const range = await rangeOf(invocation, archive, options);
  // The search includes what some broker groups have after the common end.
  const toMs = options.to === undefined ? Number.POSITIVE_INFINITY : range.toMs;
  let [count, hasMore] = [0, false];
  for (const [stream, { untilMs }] of range.extent.ends) {
    const query = {
      ...range,
      toMs,
      term: term.trim(),
      topic: options.topic ?? null,
      countMax: options.max - count,
    };
    const result = await findIn(archive, stream, query);
    for (const found of result.found) {
      print(
        output === 'json'
          ? foundJson(found, stream)
          : `${count > 0 ? '\n' : ''}${foundText(invocation, found, stream, untilMs)}`,
      );
      count++;
    }
    hasMore ||= result.hasMore;
  }
  if (hasMore) note('More messages match: raise --max, or give --from and --to.');
  if (range.lacks.size > 0) return CLI_EXIT.unhealthy;
  if (count > 0) return CLI_EXIT.ok;
  const what = `No message has the id or key ${printable(term)}`;
  throw new CliError({
    exit: CLI_EXIT.notFound,
    what,
    why: `the archive was read up to ${isoOf(range.toMs - 1)}`,
    todo: null,
  });
}

function foundJson({ end, events, message }: Found, stream: string): string {
  const ending = end && { why: end.why, at: isoOf(end.atMs) };
  return jsonLine({
    kind: 'archivedMessage',
    ...messageObject(message, stream),
    events: events.map(eventObject),
    end: ending,
  });
}

function foundText(
  { paint }: Invocation,
  { end, events, message }: Found,
  stream: string,
  untilMs: number,
): string {
  const delivered = deliveredMessageOf(message, { attempt: 0, handle: '', invisibleMs: 0 });
  const trace = {
    message: delivered,
    brokerGroup: groupOfStream(stream),
    events,
    groups: [],
    isPurged: false,
    scannedBytes: 0,
    stoppedAtMs: null,
  };
  const shown = messageObject(message, stream);
  const body = 'body' in shown ? shown.body : `base64 ${shown.bodyBase64}`;
  const cut =
    body.length > BODY_LENGTH_MAX
      ? `${body.slice(0, BODY_LENGTH_MAX)} ... (-o json has all)`
      : body;
  const ending =
    end === null ? `nothing else until ${isoOf(untilMs)}` : `${isoOf(end.atMs)}: ${ENDS[end.why]}`;
  return `${traceText(trace, paint)}\n${ending}\nbody  ${printable(cut)}\n`;
}
