/**
 * Gathers the sends of one turn of the event loop into a request for each topic and broker group. Those that come just after
 * a request wait for its answer, because a request for each send would cost both sides more time than that wait.
 *
 * Invariant: an ordered line has one part on its way, and what is called meanwhile forms the next. So nothing overtakes, and
 * a round trip carries all that has waited. When a send of such a line fails, so do those behind it.
 */
import { offAbort, onAbort } from '../../base/abort-listeners.ts';
import type { Clock, Timer } from '../../io/clock.ts';
import type { SendResultEntry } from '../../protocol/grpc-v2/types.ts';
import { SENDS } from './limits.ts';
import type { Receipt } from './messages.ts';
import { MessagingError } from './messaging-error.ts';
import { ownerOf, type Route } from './route.ts';
import type { Course } from './routes.ts';
import { type Part, type RequestWorld, type Sendable, SendRequest } from './send-request.ts';

export interface Prepared {
  readonly messageId: string;
  readonly messageGroup: string | undefined;
  /** Only messages of one shape share a part. It is empty for plain ones, which alone RocketMQ stores in batches. */
  readonly shape: string;
  readonly bytes: Buffer;
}

export interface SendTerms {
  readonly topic: string;
  /** Sends with the same name are stored in the order of the calls. */
  readonly order: string | null;
  readonly signal: AbortSignal | undefined;
  readonly onRetry: Sendable['onRetry'];
}

export interface Stored extends Receipt {
  readonly transactionId: string;
}

export interface ProducerOptions extends RequestWorld {
  readonly clock: Clock;
  readonly timeoutMs: number;
}

interface Send extends Sendable, Prepared {
  readonly calledAtMs: number;
  /** It keeps its place while a check of its body runs. */
  isChecked: boolean;
  settle(outcome: { readonly stored: Stored } | { readonly error: unknown }): void;
}

interface Line {
  readonly key: string;
  readonly isOrdered: boolean;
  waiting: Send[];
  openPartCount: number;
}

interface Outbox {
  readonly topic: string;
  /** In the order of their turns. */
  readonly lines: Map<string, Line>;
  openCount: number;
  openBytes: number;
  /** A flush is due, or waits for the route. */
  isFlushing: boolean;
  /** Runs from the last request until any answer. Meanwhile nothing leaves. */
  gathering: Timer | null;
  storedAtMs: number;
}

interface Gathered {
  readonly course: Course;
  readonly parts: Part[];
  count: number;
  sizeBytes: number;
}

export class Producer {
  readonly #options: ProducerOptions;
  /** By topic. One exists only while it has sends. */
  readonly #outboxes = new Map<string, Outbox>();
  /** Each is called once `#heldBytes` is at most its number. */
  #watchers: (readonly [number, () => void])[] = [];
  #heldBytes = 0;

  constructor(options: ProducerOptions) {
    this.#options = options;
  }

  /** @param check the send fails if it rejects */
  send(terms: SendTerms, prepared: Prepared, check: Promise<unknown> | null): Promise<Stored> {
    const { order, signal } = terms;
    const outbox = this.#outboxOf(terms.topic);
    const key = order === null ? ` ${prepared.shape}` : `>${order}`;
    const line = outbox.lines.get(key) ?? {
      key,
      isOrdered: order !== null,
      waiting: [],
      openPartCount: 0,
    };
    outbox.lines.set(key, line);
    const sizeBytes = prepared.bytes.length + SENDS.overheadBytes;
    this.#heldBytes += sizeBytes;
    const awaited = check ?? this.#refusalOf(signal);
    return new Promise((resolve, reject) => {
      const abort = (): void => this.#drop(outbox, line, send, signal?.reason);
      const send: Send = {
        messageId: prepared.messageId,
        messageGroup: prepared.messageGroup,
        shape: prepared.shape,
        bytes: prepared.bytes,
        calledAtMs: this.#options.clock.monotonicMs(),
        isChecked: awaited === null,
        isInDoubt: false,
        isSettled: false,
        onRetry: terms.onRetry,
        settle: (outcome) => {
          if (send.isSettled) return;
          send.isSettled = true;
          if (signal !== undefined) offAbort(signal, abort);
          if ('stored' in outcome) resolve(outcome.stored);
          else reject(outcome.error);
          this.#release(sizeBytes);
        },
      };
      line.waiting.push(send);
      if (signal !== undefined) onAbort(signal, abort);
      this.#flushSoon(outbox);
      awaited
        ?.then(() => this.#refusalOf(signal))
        .then(
          () => {
            send.isChecked = true;
            this.#flushSoon(outbox);
          },
          (error: unknown) => this.#drop(outbox, line, send, error),
        );
    });
  }

  /** Resolves when the unfinished sends take at most so much memory. */
  below(sizeBytes: number): Promise<void> {
    if (this.#heldBytes <= sizeBytes) return Promise.resolve();
    return new Promise((resolve) => this.#watchers.push([sizeBytes, resolve]));
  }

  #refusalOf(signal: AbortSignal | undefined): Promise<never> | null {
    if (signal?.aborted) return Promise.reject(signal.reason);
    if (this.#heldBytes <= SENDS.heldBytesMax) return null;
    const message =
      'Too many sends wait in the client. Await them, or ready(), before sending more';
    return Promise.reject(new MessagingError(null, message, { reason: 'busy' }));
  }

  #release(sizeBytes: number): void {
    this.#heldBytes -= sizeBytes;
    if (this.#watchers.length === 0 || this.#heldBytes > SENDS.readyBytesMax) return;
    for (const [limit, resolve] of this.#watchers) if (this.#heldBytes <= limit) resolve();
    this.#watchers = this.#watchers.filter(([limit]) => this.#heldBytes > limit);
  }

  #outboxOf(topic: string): Outbox {
    const known = this.#outboxes.get(topic);
    if (known !== undefined) return known;
    const outbox = {
      topic,
      lines: new Map(),
      openCount: 0,
      openBytes: 0,
      isFlushing: false,
      gathering: null,
      storedAtMs: 0,
    };
    this.#outboxes.set(topic, outbox);
    return outbox;
  }

  /** Fails a send at once. If it is on its way, it may still be stored. */
  #drop(outbox: Outbox, line: Line, send: Send, error: unknown): void {
    if (send.isSettled) return;
    send.settle({ error });
    if (line.isOrdered)
      failFollowers(line.waiting.splice(Math.max(0, line.waiting.indexOf(send))), error);
    this.#flushSoon(outbox);
  }

  #flushSoon(outbox: Outbox): void {
    if (outbox.isFlushing || outbox.gathering !== null) return;
    outbox.isFlushing = true;
    this.#options.clock.setTimer(0, () => void this.#flush(outbox));
  }

  #endGathering(outbox: Outbox): void {
    outbox.gathering?.cancel();
    outbox.gathering = null;
    this.#flushSoon(outbox);
  }

  async #flush(outbox: Outbox): Promise<void> {
    const { clock, routes } = this.#options;
    const { lines, topic } = outbox;
    const route = routes.known(topic) ?? (await this.#firstRoute(outbox));
    outbox.isFlushing = false;
    const requests: Gathered[] = [];
    for (const line of [...lines.values()]) {
      if (route === null) line.waiting = line.waiting.filter(({ isSettled }) => !isSettled);
      if (route === null && line.waiting.length > 0) this.#flushSoon(outbox);
      const hasLeft = route !== null && this.#load(outbox, line, route, requests);
      const isDone = line.waiting.length === 0 && line.openPartCount === 0;
      if (hasLeft || isDone) lines.delete(line.key);
      if (hasLeft) lines.set(line.key, line);
    }
    if (lines.size === 0 && this.#outboxes.get(topic) === outbox) this.#outboxes.delete(topic);
    if (requests.length > 0)
      outbox.gathering ??= clock.setTimer(SENDS.gatherMsMax, () => this.#endGathering(outbox));
    for (const { course, parts } of requests)
      void new SendRequest(this.#options, course, parts).run();
  }

  /** If there is none, the sends fail that have waited for the whole query. */
  async #firstRoute(outbox: Outbox): Promise<Route | null> {
    const early = [...outbox.lines.values()].map((line) => ({
      line,
      sends: line.waiting.filter(({ isSettled }) => !isSettled),
    }));
    if (early.every(({ sends }) => sends.length === 0)) return null;
    try {
      return await this.#options.routes.routeOf(outbox.topic);
    } catch (error) {
      for (const { line, sends } of early) {
        for (const send of sends) send.settle({ error });
        if (line.isOrdered && sends.length > 0) failFollowers(line.waiting.splice(0), error);
      }
      return null;
    }
  }

  /** Moves what may leave of a line into the requests. @returns whether anything has */
  #load(outbox: Outbox, line: Line, route: Route, requests: Gathered[]): boolean {
    const before = line.openPartCount;
    while (!line.isOrdered || line.openPartCount === 0) {
      if (outbox.openCount >= SENDS.openCountMax || outbox.openBytes >= SENDS.openBytesMax) break;
      const sends = this.#take(outbox, line, route.hasExtras);
      const [first] = sends;
      if (first === undefined) break;
      const owner = ownerOf(route, first);
      const { name: brokerGroup } = owner ?? this.#options.routes.anyOf(route.brokerGroups);
      // Every node passes a send on to the owner of its queue, which recognises a retry.
      const stays = owner === null || route.brokerGroups.length === 1 ? 'inDoubt' : undefined;
      const sizeBytes = sizeOf(sends);
      let request = requests.findLast(
        ({ course }) => course.brokerGroup === brokerGroup && course.stays === stays,
      );
      if (
        request === undefined ||
        !route.hasExtras ||
        request.count + sends.length > SENDS.requestCountMax ||
        request.sizeBytes + sizeBytes > SENDS.requestBytesMax
      ) {
        request = {
          course: { what: 'send', topic: outbox.topic, brokerGroup, stays },
          parts: [],
          count: 0,
          sizeBytes: 0,
        };
        requests.push(request);
      }
      request.parts.push(this.#partOf(outbox, line, sends, route.hasExtras));
      request.count += sends.length;
      request.sizeBytes += sizeBytes;
    }
    return line.openPartCount > before;
  }

  /** A send may wait for its turn as long as its topic makes progress. @returns the messages of the next part */
  #take(outbox: Outbox, line: Line, hasExtras: boolean): readonly Send[] {
    const { clock, timeoutMs } = this.#options;
    const overdueAtMs = clock.monotonicMs() - timeoutMs;
    const sends: Send[] = [];
    let [at, sizeBytes] = [0, 0];
    for (; at < line.waiting.length && sends.length < SENDS.requestCountMax; at++) {
      const send = line.waiting[at]!; // within the list
      if (send.isSettled) continue;
      if (!send.isChecked) break;
      if (
        send.calledAtMs < overdueAtMs &&
        outbox.storedAtMs < overdueAtMs &&
        outbox.openCount > 0
      ) {
        const message = `Not sent, because the earlier sends got no OK within ${timeoutMs} ms`;
        const { isInDoubt } = send;
        this.#drop(
          outbox,
          line,
          send,
          new MessagingError(null, message, { reason: 'busy', isInDoubt }),
        );
        continue;
      }
      sizeBytes += send.bytes.length;
      const shape = sends[0]?.shape;
      const joins =
        shape === send.shape && sizeBytes <= SENDS.requestBytesMax && (hasExtras || shape === '');
      if (shape !== undefined && !joins) break;
      sends.push(send);
    }
    line.waiting.splice(0, at);
    return sends;
  }

  #partOf(outbox: Outbox, line: Line, sends: readonly Send[], hasExtras: boolean): Part {
    const sizeBytes = sizeOf(sends);
    const count = (sign: number): void => {
      line.openPartCount += sign;
      outbox.openCount += sign * sends.length;
      outbox.openBytes += sign * sizeBytes;
      if (sign < 0) this.#endGathering(outbox);
    };
    count(1);
    return {
      sends,
      stored: (entries, brokerGroup) => {
        outbox.storedAtMs = this.#options.clock.monotonicMs();
        for (const [at, send] of sends.entries())
          send.settle({
            stored: storedOf(outbox.topic, send, entries[at], hasExtras ? brokerGroup : null),
          });
        count(-1);
      },
      failed: (error) => {
        for (const send of sends) send.settle({ error });
        if (line.isOrdered) failFollowers(line.waiting.splice(0), error);
        count(-1);
      },
      divided: () => {
        const [front, back] = [sends.slice(0, sends.length >> 1), sends.slice(sends.length >> 1)];
        if (line.isOrdered) line.waiting.unshift(...back);
        count(-1);
        return (line.isOrdered ? [front] : [front, back]).map((half) =>
          this.#partOf(outbox, line, half, hasExtras),
        );
      },
    };
  }
}

function sizeOf(sends: readonly Send[]): number {
  return sends.reduce((sum, { bytes }) => sum + bytes.length, 0);
}

function failFollowers(followers: readonly Send[], cause: unknown): void {
  const code = cause instanceof MessagingError ? cause.code : null;
  const message = 'Not sent, because an earlier message of its message group has failed';
  for (const send of followers) {
    const { isInDoubt } = send;
    send.settle({
      error: new MessagingError(code, message, { reason: 'earlierFailed', isInDoubt, cause }),
    });
  }
}

function storedOf(
  topic: string,
  send: Send,
  entry: SendResultEntry | undefined,
  askedGroup: string | null,
): Stored {
  return {
    topic,
    // The repeat of a once key gets the id of the first message.
    messageId: entry?.messageId || send.messageId,
    recallHandle: entry?.recallHandle || null,
    isDuplicate: entry?.isDuplicate === true,
    queueOffset: entry?.offset ?? 0,
    queueId: entry?.queueId ?? null,
    physicalOffset: entry?.physicalOffset ?? null,
    brokerGroup: entry?.brokerGroup ?? askedGroup,
    transactionId: entry?.transactionId ?? '',
  };
}
