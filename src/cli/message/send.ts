/**
 * `mq-raft send`: sends one message, or many with a summary. Retries keep the message id, so each message is stored
 * once.
 */

import { type Command, Option } from 'commander';
import { ambiguityOf, parseDuration, parseTime } from '../../base/quantities.ts';
import { onceEach } from '../../base/warn-once.ts';
import { collected } from '../../config/repeated-options.ts';
import type { OutgoingMessage } from '../../protocol/broker-api.ts';
import { oncePropertiesOf } from '../../protocol/message/once-key.ts';
import { brokerGroupOption } from '../change/change-options.ts';
import { usageError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import {
  type Invocation,
  parseCount,
  parseSizeBytes,
  parseTimeMs,
  type Run,
} from '../invocation/invocation.ts';
import { Progress } from '../invocation/progress.ts';
import { receiptJson, receiptText } from './message-output.ts';
import {
  BODY_SIZE_BYTES_MAX,
  type Each,
  inputNamed,
  messagesOf,
  type Reading,
  type SourceMessage,
  wholeOf,
} from './message-source.ts';
import { newMessageOf, withMessaging } from './messaging.ts';
import { atomicSenderOf, withAtomicOptions } from './send-atomic.ts';
import { BATCH, sendMany } from './send-many.ts';
import { previewSends } from './send-preview.ts';

const COUNT_MAX = 100_000_000;
const IN_FLIGHT_DEFAULT = 64;
const IN_FLIGHT_MAX = 1024;
const RATE_MAX = 1_000_000;
/** Clients send a priority in 31 bits. */
const PRIORITY_MAX = 2 ** 31 - 1;

interface SendOptions {
  readonly key: readonly string[];
  readonly tag?: string;
  readonly onceKey?: string;
  readonly onceSince?: number;
  readonly property: readonly string[];
  readonly messageGroup?: string;
  readonly priority?: number;
  readonly deliver?: DeliveryTime;
  readonly text?: true;
  readonly files?: readonly string[];
  readonly dryRun?: true;
  readonly atomic?: true;
  readonly bundleTopic?: string;
  readonly bundleKey?: string;
  readonly each?: Each;
  readonly count: number;
  readonly size?: number;
  readonly rate?: number;
  readonly inFlight?: number;
}

type DeliveryTime =
  | { readonly atMs: number; readonly afterMs?: never }
  | { readonly atMs?: never; readonly afterMs: number };

export function addSendCommand(program: Command, run: Run): Command {
  const command = program
    .command('send')
    .description('send a message, or many')
    .argument('<topic>', 'an existing topic')
    .argument('[body]', 'text, @FILE, or - for standard input; may be left out with --size')
    .option(
      '--files <files...>',
      'instead of a body: each file is a message, or is split by --each',
    )
    .option('--key <key>', 'index key, may be repeated; a space separates two keys', collected, [])
    .addOption(
      new Option('--once-key <key>', 'ONCE_KEY: a topic with --once stores it once').conflicts([
        'each',
        'files',
      ]),
    )
    .option(
      '--once-since <time>',
      'ONCE_SINCE: the earliest time at which the key may have been sent',
      parseTimeMs('--once-since'),
    )
    .option('--tag <tag>', 'tag that consumers can filter by')
    .option('--property <name=value>', 'property, may be repeated', collected, [])
    .option('--message-group <name>', 'messages of one message group are consumed in order')
    .option(
      '--priority <n>',
      'consumers get the highest first',
      parseCount('--priority', 0, PRIORITY_MAX),
    )
    .option('--deliver <when>', 'delivery delay, such as 10m, or a time', parseDelivery)
    .option('--text', "take the body literally, even '-' and '@file'")
    .addOption(
      new Option('--each <part>', 'of @FILE or -: each line is a message, or a JSON object')
        .choices(['line', 'json'])
        .conflicts(['text', 'size']),
    )
    .option('--count <n>', 'how many messages', parseCount('--count', 1, COUNT_MAX), 1)
    .option(
      '--size <bytes>',
      'pad the body to this size',
      parseSizeBytes('--size', 1, BODY_SIZE_BYTES_MAX),
    )
    .option('--rate <n>', 'maximum messages per second', parseCount('--rate', 1, RATE_MAX))
    .option(
      '--in-flight <n>',
      'concurrent sends (default: 64; in order, one batch at a time)',
      parseCount('--in-flight', 1, IN_FLIGHT_MAX),
    )
    .addOption(brokerGroupOption())
    .option('--dry-run', 'ask whether each message would be accepted, and store none');
  return withAtomicOptions(command)
    .addHelpText('after', HELP)
    .action((topic: string, body: string | undefined, options: SendOptions) =>
      run(command, (invocation) => send(invocation, topic, body, options), 'write'),
    );
}

/** `10m`, `2h30m`, or a time. */
function parseDelivery(text: string): DeliveryTime {
  const afterMs = parseDuration(text, 1_000);
  if (afterMs !== null) return { afterMs };
  const atMs = parseTime(text);
  if (atMs !== null) return { atMs };
  throw usageError(
    `--deliver '${text}' is not a time`,
    ambiguityOf(text, 'duration') ?? 'for example 10m, or 2026-11-20T10:03:00Z',
  );
}

async function send(
  invocation: Invocation,
  topic: string,
  text: string | undefined,
  options: SendOptions,
): Promise<CliExit> {
  const { count, each, files, messageGroup, size } = options;
  const { input } = invocation.environment;
  const reading = { input, note: onceEach(invocation.note), hasTopics: options.atomic === true };
  const source = options.text === true ? null : inputNamed(text ?? '');
  const complete = (own: SourceMessage) => messageOf(invocation, topic, own, options);
  const isOrdered = each !== undefined || files !== undefined || messageGroup !== undefined;
  const inFlight = options.inFlight ?? (isOrdered ? 1 : IN_FLIGHT_DEFAULT);
  const isBatched = isOrdered && options.inFlight === undefined;
  const many = { topic, complete, inFlight, isBatched, perSecond: options.rate ?? null };
  const atomic = atomicSenderOf(options);
  const sendAll = atomic ?? (options.dryRun === true ? previewSends : sendMany);
  if (files !== undefined) {
    if (text !== undefined || count !== 1 || size !== undefined)
      throw usageError('--files cannot be combined with a body, --count or --size');
    return sendAll(invocation, { ...many, messages: fromFiles(reading, files, each), count: null });
  }
  if (each !== undefined) {
    if (source === null || count !== 1) {
      throw usageError(`--each ${each} is for one input`, 'give @FILE, or - for standard input');
    }
    const messages = messagesOf(reading, source.path, each);
    return sendAll(invocation, { ...many, messages, count: null });
  }
  if (text === undefined && size === undefined) {
    throw usageError('There is nothing to send', 'give a body, or --size BYTES');
  }
  const given = source === null ? Buffer.from(text ?? '') : await wholeOf(input, source.path);
  const own = { body: padded(given, size) };
  if (count === 1 && sendAll === sendMany) return sendOne(invocation, complete(own));
  return sendAll(invocation, { ...many, messages: repeated(own, count), count });
}

async function* fromFiles(
  reading: Reading,
  paths: readonly string[],
  each: Each | undefined,
): AsyncGenerator<readonly SourceMessage[], void> {
  for (const path of paths) {
    if (each === undefined) yield [{ body: await wholeOf(reading.input, path) }];
    else yield* messagesOf(reading, path, each);
  }
}

function* repeated(own: SourceMessage, count: number): Generator<readonly SourceMessage[], void> {
  for (let left = count; left > 0; left -= BATCH.countMax)
    yield Array(Math.min(left, BATCH.countMax)).fill(own);
}

function padded(given: Uint8Array, sizeBytes = given.length): Uint8Array {
  if (given.length > sizeBytes) {
    throw usageError(`The body has ${given.length} bytes, --size allows ${sizeBytes}`);
  }
  return Buffer.concat([given, Buffer.alloc(sizeBytes - given.length, '.')]);
}

/** Fields from the input override the options. */
function messageOf(
  { environment }: Invocation,
  topic: string,
  own: SourceMessage,
  options: SendOptions,
): OutgoingMessage {
  const bornTimestampMs = environment.clock.wallMs();
  const { deliver, messageGroup, priority } = options;
  return {
    topic,
    messageId: environment.newId(),
    bodyEncoding: 'identity',
    tag: options.tag ?? null,
    keys: options.key,
    bornTimestampMs,
    bornHost: '127.0.0.1:0',
    traceContext: null,
    ...(messageGroup !== undefined && { messageGroup }),
    ...(priority !== undefined && { priority }),
    ...(deliver !== undefined && {
      deliverAtMs: deliver.atMs ?? bornTimestampMs + deliver.afterMs,
    }),
    ...own,
    userProperties: {
      ...Object.fromEntries(options.property.map(propertyOf)),
      ...oncePropertiesOf(options.onceKey, options.onceSince),
      ...own.userProperties,
    },
  };
}

function propertyOf(text: string): [string, string] {
  const at = text.indexOf('=');
  if (at < 1) throw usageError(`--property '${text}' is not name=value`);
  return [text.slice(0, at), text.slice(at + 1)];
}

async function sendOne(invocation: Invocation, message: OutgoingMessage): Promise<CliExit> {
  const { environment, output, paint, signal } = invocation;
  const { clock, stderr } = environment;
  const { messageId, topic } = message;
  const target = { topic, named: invocation.brokerGroup.brokerGroup };
  const startedAtMs = clock.monotonicMs();
  const waiting = new Progress(stderr, clock, () => 'waiting for an answer ...');
  const receipt = await withMessaging(invocation, target, ({ mq, shown }) =>
    mq.send(newMessageOf(message), { messageId, signal }).then(shown),
  ).finally(() => waiting.stop());
  const tookMs = clock.monotonicMs() - startedAtMs;
  invocation.print(
    output === 'json' ? receiptJson(receipt, tookMs) : receiptText(receipt, tookMs, paint),
  );
  return CLI_EXIT.ok;
}

const HELP = `
SEND_OK means: on the disks of a majority, and applied. After exit code 6 the
message may or may not be stored: look before sending it again as a new one.
orders/2@7 is the place of a message: topic orders, queue 2, offset 7.
Several broker groups share the messages, unless one is named. Ordered
messages and those of a fixed topic go to the owner of their queue.

The lines of a file are stored in their order, in batches; --in-flight sends
them singly, in any order. A JSON object is what \`consume -o json\` and
\`dlq export\` print: body or bodyBase64, tag, keys, properties,
messageGroup, priority. It may also have onceKey, and the times onceSince and
deliverAt. With --atomic, up to 1,000 messages are one bundle, and an object
may name another topic.

Examples:
  mq-raft send orders "hello" --key A-1 --tag paid
  mq-raft send orders @order.xml
  mq-raft send payments "10 EUR" --once-key p-1
  mq-raft send orders --files outbox/*.xml --dry-run
  mq-raft dlq export billing | mq-raft send orders - --each json --rate 100
  mq-raft send debits @payment.jsonl --each json --atomic
  mq-raft send reminders "call back" --deliver 2h30m
  mq-raft send orders --size 1k --count 10000
  mq-raft send orders "{}" --property source=shop -o json`;
