/**
 * Official clients of other languages, each in a program of its own below java/, python/ and rust/. They are called
 * with the same arguments and write the same lines, fields divided by tabs:
 *
 *     tour|load|order|transactions|later|member|pop|kinds|mortal|admin|steps ENDPOINTS tls|plaintext TOPIC
 *
 *     sent      ID BODY                            acknowledged by the broker
 *     failed    BODY REASON                        given up by the client
 *     received  push|simple|pull ID ATTEMPT TAG KEYS BODY
 *     stopped                                      no send is on its way any more
 *     closed                                       all clients were shut down in order
 *
 * `tour` sends a greeting and a message that is consumed at the second attempt only, and ends by itself. `load`
 * sends and consumes until it is told to stop, and consumes until its input ends. `order` does so with
 * message groups: each body is a group and a number, and what ends in 17 fails at the first attempt. Java's lanes then
 * pause for SEND_PAUSE_MS after each message; its classic client selects the queue by the group, and fails nothing.
 * Both Java clients also pause in `load`.
 * `transactions` does what lines of its input say, such as `half COMMIT body`, `commit body` and `rollback body`, and
 * writes `ready`, `done COMMAND BODY` and `checked BODY`. When it is asked how a transaction ended, it answers what its
 * message has as tag.
 * `later` sends messages for some seconds later, writes `recalled ID` where it has taken one back, and `stopped`; then
 * it consumes until its input ends.
 * `member`, of the classic clients, and `pop`, of Java alone, consume in the group TOPIC-members, the second as the broker tells it, write
 * `ready`, and send each line of their input. What begins with `bad` they fail to consume.
 * `kinds`, of Java and Python, sends messages with priorities and consumes them, then to lite topics, of which it subscribes to
 * one; writes `stopped`, and ends with its input.
 * `mortal`, of Java, consumes until it meets the body `lethal`. Then it writes `dying` and halts. A body that begins with
 * `slow` takes it 0.5 s. `mortal-simple` uses a simple consumer. `hanging` fetches messages and finishes none.
 * `admin` runs commands of mqadmin (java/AdminShell.java), and `steps` those of java/ClassicSituations.java. java/BacklogReader.java
 * and java/ProxiedClient.java also take `steps`.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import type { ForeignProgram } from './foreign-programs.ts';
import type { Owner } from './owner.ts';
import { waitFor } from './test-cluster.ts';

/** A push consumer of Java ends its long polls before it stops, and those last 20 s. */
const END_TIMEOUT_MS = 120_000;

export interface ReceivedLine {
  readonly way: string;
  readonly messageId: string;
  readonly attempt: number;
  readonly tag: string;
  readonly keys: string;
  readonly body: string;
}

export interface ForeignArguments {
  readonly mode:
    | 'tour'
    | 'load'
    | 'order'
    | 'transactions'
    | 'later'
    | 'member'
    | 'pop'
    | 'kinds'
    | 'mortal'
    | 'mortal-simple'
    | 'hanging'
    | 'admin'
    | 'steps';
  readonly endpoints: string;
  readonly security: 'tls' | 'plaintext';
  readonly topic: string;
}

export class ForeignClient {
  /** Body by message id. */
  readonly sent = new Map<string, string>();
  readonly failures: string[] = [];
  readonly received: ReceivedLine[] = [];
  /** Other lines, fields divided by blanks. */
  readonly said: string[] = [];
  hasStopped = false;
  hasClosed = false;
  readonly #name: string;
  readonly #child: ChildProcess;
  readonly #lines: (readonly string[])[] = [];
  #listener: (fields: readonly string[]) => void = () => undefined;
  #unfinishedLine = '';
  #stderr = '';
  #exit: number | NodeJS.Signals | null = null;

  constructor(owner: Owner, program: ForeignProgram, options: ForeignArguments) {
    const { mode, endpoints, security, topic } = options;
    const [file, ...args] = program.command;
    this.#name = program.name;
    this.#child = spawn(file, [...args, mode, endpoints, security, topic], { stdio: 'pipe' });
    this.#child.stdout?.setEncoding('utf8').on('data', (text: string) => this.#read(text));
    this.#child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.#stderr = `${this.#stderr}${text}`.slice(-STDERR_LENGTH_MAX);
    });
    // A line for a program that has just ended is lost, and `until` reports the exit.
    this.#child.stdin?.on('error', (error) => {
      this.#stderr += error.message;
    });
    const ended = new Promise<void>((resolve) => {
      this.#child.once('close', (code, signal) => {
        this.#exit = code ?? signal;
        resolve();
      });
    });
    owner.after(async () => {
      if (this.#exit === null) this.#child.kill('SIGKILL');
      await ended;
    });
  }

  get isRunning(): boolean {
    return this.#exit === null;
  }

  /** Waits for a condition, and fails at once when the program ends with an error before. */
  async until(what: string, isSo: () => boolean, timeoutMs?: number): Promise<void> {
    const ask = async (): Promise<true | null> => {
      if (isSo()) return true;
      if (this.#exit === null || this.#exit === 0) return null;
      throw new Error(`${this.#name} ended with ${this.#exit} and wrote: ${this.#stderr}`);
    };
    try {
      await waitFor(`${what}, of ${this.#name}`, ask, timeoutMs);
    } catch (error) {
      const { sent, received, failures } = this;
      const state = `${sent.size} sent, ${received.length} received, ${failures.length} failed`;
      throw new Error(`${state}: ${failures.at(-1)}; it wrote: ${this.#stderr}`, { cause: error });
    }
  }

  /** Gets the fields of every line, from the first one on. */
  listen(listener: (fields: readonly string[]) => void): void {
    for (const fields of this.#lines) listener(fields);
    this.#listener = listener;
  }

  tell(line: string): void {
    this.#child.stdin?.write(`${line}\n`);
  }

  async kill(): Promise<void> {
    this.#child.kill('SIGKILL');
    await waitFor(`the end of ${this.#name}`, async () => this.#exit);
  }

  /** No more sends; it still consumes. */
  async stopSending(): Promise<void> {
    this.#child.stdin?.write('stop\n');
    await this.until('the last sends', () => this.hasStopped, END_TIMEOUT_MS);
  }

  async ended(): Promise<void> {
    this.#child.stdin?.end();
    await this.until('an orderly end', () => this.#exit === 0 && this.hasClosed, END_TIMEOUT_MS);
  }

  #read(text: string): void {
    const lines = `${this.#unfinishedLine}${text}`.split('\n');
    this.#unfinishedLine = lines.pop()!;
    for (const fields of lines.map((line) => line.split('\t'))) {
      this.#lines.push(fields);
      this.#readLine(fields);
      this.#listener(fields);
    }
  }

  #readLine([kind, ...fields]: string[]): void {
    if (kind === 'sent') {
      const [messageId, body] = fields;
      this.sent.set(messageId!, body!);
    } else if (kind === 'failed') this.failures.push(fields.join(': '));
    else if (kind === 'received') {
      const [way, messageId, attempt, tag, keys, body] = fields;
      this.received.push({
        way: way!,
        messageId: messageId!,
        attempt: Number(attempt),
        tag: tag!,
        keys: keys!,
        body: body!,
      });
    } else if (kind === 'stopped') this.hasStopped = true;
    else if (kind === 'closed') this.hasClosed = true;
    else this.said.push([kind, ...fields].join(' '));
  }
}

const STDERR_LENGTH_MAX = 4_000;
