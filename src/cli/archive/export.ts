/** `mq-raft archive export`: the messages of a topic as JSON lines. */
import { isUtf8 } from 'node:buffer';
import type { StoredMessage } from '../../protocol/message/message-record.ts';
import { contentsOf } from '../../protocol/message-contents.ts';
import { topicOfLiteHome } from '../../protocol/reserved-topics.ts';
import { groupOfStream } from '../../store/archive/format/records.ts';
import { messagesOf } from '../../store/archive/read/messages.ts';
import { isoOf } from '../../store/archive/read/moment.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { expandedBody } from '../message/body.ts';
import { jsonLine } from '../output/json.ts';
import { plural } from '../output/text.ts';
import { type KeyOptions, openArchive } from './access.ts';
import { type RangeOptions, rangeOf } from './time-range.ts';

/** Output that is gathered before it is written. */
const BUFFERED_LENGTH_MAX = 256 * 1024;
/** The latest time that a Date holds. A producer may claim a later one. */
const DATE_MS_MAX = 8.64e15;

export function messageObject(message: StoredMessage, stream: string) {
  const contents = contentsOf(message);
  const {
    bornHost,
    bornTimestampMs,
    keys,
    liteTopic,
    messageGroup,
    messageId,
    priority,
    tag,
    userProperties,
  } = contents;
  const plain = expandedBody(contents);
  const body = Buffer.from(plain.buffer, plain.byteOffset, plain.length);
  return {
    topic: topicOfLiteHome(message.topic) ?? message.topic,
    messageId,
    brokerGroup: groupOfStream(stream),
    queueId: message.queueId,
    storedAt: isoOf(message.storeTimestampMs),
    bornAt: isoOf(Math.min(bornTimestampMs, DATE_MS_MAX)),
    bornHost,
    tag,
    keys,
    properties: userProperties,
    messageGroup,
    liteTopic,
    priority,
    ...(isUtf8(body) ? { body: body.toString() } : { bodyBase64: body.toString('base64') }),
  };
}

export async function exportTopic(
  invocation: Invocation,
  url: string,
  topic: string,
  options: KeyOptions & RangeOptions,
): Promise<CliExit> {
  const { environment, note, print, signal } = invocation;
  const archive = await openArchive(invocation, url, options);
  const range = await rangeOf(invocation, archive, options);
  let [count, lines] = [0, ''];
  for await (const { message, stream } of messagesOf(archive, range.extent, topic, range)) {
    count++;
    lines += jsonLine({ kind: 'message', ...messageObject(message, stream) });
    if (lines.length < BUFFERED_LENGTH_MAX) continue;
    print(lines);
    lines = '';
    await environment.stdout.drained();
    signal.throwIfAborted();
  }
  print(lines);
  note(`${plural(count, 'message')}, stored before ${isoOf(range.toMs)}`);
  return range.lacks.size > 0 ? CLI_EXIT.unhealthy : CLI_EXIT.ok;
}
