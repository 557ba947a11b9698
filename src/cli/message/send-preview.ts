/** `mq-raft send --dry-run`: reads all input and has the leader judge each message, so that a fault in the last one shows before any is sent. */
import { sizeText } from '../../base/size-text.ts';
import { NoNodesKnown } from '../../client/node-directory.ts';
import { BrokerError, type OutgoingMessage } from '../../protocol/broker-api.ts';
import { ONCE_PROPERTY } from '../../protocol/message/once-key.ts';
import { textsLengthOf } from '../../protocol/message-contents.ts';
import { refusalIn, SEND_CHECK } from '../../protocol/requests/produce.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { jsonLine } from '../output/json.ts';
import { plural } from '../output/text.ts';
import { holderFor } from './holder-choice.ts';
import type { SourceMessage } from './message-source.ts';
import type { ManySends } from './send-many.ts';

/** Bounds the memory for the keys of the input, at about 100 MB. */
const COMPARED_KEYS_MAX = 500_000;

export async function previewSends(
  invocation: Invocation,
  { complete, messages, topic }: ManySends,
): Promise<CliExit> {
  const { output, print, signal } = invocation;
  const checks = new SendChecks(invocation, topic);
  let [count, sizeBytes] = [0, 0];
  let previous: SourceMessage | null = null;
  for await (const read of messages) {
    for (const own of read) {
      signal.throwIfAborted();
      count++;
      sizeBytes += own.body.length;
      // `--count` repeats one object.
      if (own !== previous) await checks.add(complete(own));
      previous = own;
    }
  }
  await checks.flush();
  const facts = { topic, messageCount: String(count), sizeBytes: String(sizeBytes) };
  const text = `would send ${plural(count, 'message')} to ${topic}, ${sizeText(sizeBytes)} in all\n`;
  print(output === 'json' ? jsonLine({ kind: 'sendPlan', ...facts }) : text);
  return CLI_EXIT.ok;
}

/** Its methods throw the first refusal. */
class SendChecks {
  readonly #invocation: Invocation;
  readonly #topic: string;
  /** The first message of the input with each once key. */
  readonly #firsts = new Map<string, { readonly number: number; readonly digest: string }>();
  #waiting: OutgoingMessage[] = [];
  #waitingBytes = 0;
  #acceptedCount = 0;
  #onlyCounts = false;

  constructor(invocation: Invocation, topic: string) {
    this.#invocation = invocation;
    this.#topic = topic;
  }

  async add(message: OutgoingMessage): Promise<void> {
    const sizeBytes = message.body.length + textsLengthOf(message);
    const isFull = this.#waiting.length === SEND_CHECK.messagesMax;
    if (isFull || this.#waitingBytes + sizeBytes > SEND_CHECK.sizeBytesMax) await this.flush();
    this.#waiting.push(message);
    this.#waitingBytes += sizeBytes;
  }

  async flush(): Promise<void> {
    const messages = this.#waiting;
    [this.#waiting, this.#waitingBytes] = [[], 0];
    const answer = messages.length === 0 || this.#onlyCounts ? null : await this.#ask(messages);
    if (answer === null) return;
    for (const [at, digest] of answer.digests.entries()) {
      const key = messages[at]?.userProperties[ONCE_PROPERTY.key];
      if (key !== undefined && digest !== '') this.#compare(key, digest);
      this.#acceptedCount++;
    }
    const refusal = answer.refusal && refusalIn(answer.refusal);
    if (refusal) this.#refuse(refusal);
  }

  /** @returns null if there are no brokers: scripts use the command to count */
  async #ask(messages: readonly OutgoingMessage[]) {
    const { client, note, signal } = this.#invocation;
    const via = await holderFor(this.#invocation, this.#topic, '');
    try {
      return await client().checkSends(this.#topic, messages, { signal, ...(via && { via }) });
    } catch (error) {
      if (!(error instanceof NoNodesKnown)) throw error;
      this.#onlyCounts = true;
      note('no node was found, so the messages are only counted');
      return null;
    }
  }

  #compare(key: string, digest: string): void {
    const first = this.#firsts.get(key);
    if (first !== undefined && first.digest !== digest) {
      const why = `ONCE_CONFLICT: key ${JSON.stringify(key)} belongs to message ${first.number} of the input, which has other contents.`;
      this.#refuse(new BrokerError('illegalKey', why));
    }
    if (first !== undefined || this.#firsts.size === COMPARED_KEYS_MAX) return;
    this.#firsts.set(key, { number: this.#acceptedCount + 1, digest });
    if (this.#firsts.size === COMPARED_KEYS_MAX)
      this.#invocation.note(
        `keys after the first ${COMPARED_KEYS_MAX} are not compared with each other`,
      );
  }

  #refuse(refusal: BrokerError): never {
    this.#invocation.note(`message ${this.#acceptedCount + 1} would be refused:`);
    throw refusal;
  }
}
