/** The calls of one consumer group about one topic. The acknowledgements of one turn of the event loop share a request. */
import type { Clock } from '../../io/clock.ts';
import { CLIENT_TYPE, FILTER_TYPE } from '../../protocol/grpc-v2/enums.ts';
import { msToWireTime } from '../../protocol/grpc-v2/time.ts';
import type { Status, WireMessage } from '../../protocol/grpc-v2/types.ts';
import { CALLS, POLLS } from './limits.ts';
import type { Subscription } from './messages.ts';
import { failureOf, isTransient, OK } from './messaging-error.ts';
import type { Answer, CallLimits, Channel } from './node-channel.ts';
import type { Course, Routes } from './routes.ts';
import { type Command, Session } from './session.ts';

export interface InboxOptions extends Pick<Subscription, 'topic' | 'group' | 'tag' | 'sql'> {
  readonly routes: Routes;
  readonly clock: Clock;
  /** The id of its session, if it needs one. */
  readonly clientId: string;
  /** Set for a consumer of lite topics. It hears of each that another consumer has taken. */
  readonly onLiteLost?: ((liteTopic: string) => void) | undefined;
}

export interface Poll extends Pick<Subscription, 'tag' | 'sql' | 'signal'> {
  readonly count: number;
  readonly waitMs: number;
  readonly invisibleMs: number;
  /** Absent: the broker asks all broker groups in turn. */
  readonly brokerGroup?: string;
  /** A poll that repeats the id of another gets the deliveries whose answer was lost. */
  readonly attemptId: string;
  /** Monotonic. */
  readonly deadlineAtMs?: number;
}

/** What names a delivery. */
export interface Handle {
  readonly messageId: string;
  readonly receiptHandle: string;
  readonly liteTopic: string | null;
}

interface Ack {
  readonly handle: Handle;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

interface AckAnswer extends Answer {
  readonly entries: readonly Answer[];
}

const NO_MESSAGE = 40_401;

export class Inbox {
  readonly topic: string;
  readonly #options: InboxOptions;
  readonly #names: { readonly group: object; readonly topic: object };
  readonly #session: Session;
  /** By the broker group that has delivered. */
  readonly #acks = new Map<string, Ack[]>();
  readonly #calls = new Set<Promise<unknown>>();

  constructor(options: InboxOptions) {
    const { clientId, clock, onLiteLost } = options;
    const [group, topic] = [{ name: options.group }, { name: options.topic }];
    const clientType = onLiteLost ? CLIENT_TYPE.liteSimpleConsumer : CLIENT_TYPE.simpleConsumer;
    const subscriptions = [{ topic, expression: filterOf(options) }];
    const subscription = { group, subscriptions, longPollingTimeout: msToWireTime(POLLS.waitMs) };
    const settings = { clientType, subscription, requestTimeout: msToWireTime(CALLS.attemptMsMax) };
    const onCommand = ({ notifyUnsubscribeLiteCommand: lost }: Command): void => {
      if (lost) onLiteLost?.(lost.liteTopic);
    };
    this.topic = options.topic;
    this.#options = options;
    this.#names = { group, topic };
    this.#session = new Session({
      clientId,
      clock,
      heartbeat: { group, clientType },
      settings,
      onCommand,
    });
  }

  /** @throws MessagingError, or the reason of the signal */
  async poll(
    poll: Poll,
  ): Promise<{ readonly messages: readonly WireMessage[]; readonly brokerGroup: string }> {
    const { routes } = this.#options;
    const { brokerGroup, deadlineAtMs, signal, waitMs } = poll;
    const request = {
      group: this.#names.group,
      filterExpression: filterOf(poll),
      invisibleDuration: msToWireTime(poll.invisibleMs),
      longPollingTimeout: msToWireTime(waitMs),
      attemptId: poll.attemptId,
      ...(brokerGroup !== undefined && { isForOneGroup: true }),
    };
    const stays = brokerGroup === undefined ? undefined : 'always';
    const course = {
      what: 'receive',
      topic: this.topic,
      brokerGroup,
      signal,
      waitMs,
      stays,
    } as const;
    return routes.call({ ...course, deadlineAtMs }, async (channel, given, place) => {
      const route = routes.known(this.topic);
      const limits = await this.#limitsAt(channel, given);
      const batchSize = Math.min(poll.count, route?.batchSizeMax ?? POLLS.count);
      const elements = await channel.collect<Answer & { readonly message: WireMessage | null }>(
        'receiveMessage',
        { ...request, batchSize, messageQueue: place.brokerGroup.queue },
        limits,
      );
      const messages: WireMessage[] = [];
      for (const { message } of elements) if (message !== null) messages.push(message);
      const status = elements.find((element) => element.status !== null)?.status ?? null;
      // An empty poll is not an error.
      return {
        status: status?.code === NO_MESSAGE ? OK : status,
        messages,
        brokerGroup: place.brokerGroup.name,
      };
    });
  }

  /** @throws MessagingError */
  ack(handle: Handle, brokerGroup: string): Promise<void> {
    return new Promise((resolve, reject) => {
      const ack = { handle, resolve, reject };
      const gathered = this.#acks.get(brokerGroup);
      if (gathered !== undefined && gathered.length < POLLS.acksPerRequestMax) {
        gathered.push(ack);
        return;
      }
      const acks = [ack];
      this.#acks.set(brokerGroup, acks);
      const turn = new Promise<void>((next) => this.#options.clock.setTimer(0, next));
      void this.#tracked(turn.then(() => this.#acknowledge(acks, brokerGroup)));
    });
  }

  /** Any other call. @throws MessagingError */
  call<Response extends Answer>(
    method: string,
    fields: object,
    brokerGroup?: string,
  ): Promise<Response> {
    const { routes } = this.#options;
    const course = { what: method, topic: this.topic, brokerGroup };
    return this.#tracked(
      routes.call(course, async (channel, given) => {
        const limits = await this.#limitsAt(channel, given);
        return channel.call<Response>(method, { ...this.#names, ...fields }, limits);
      }),
    );
  }

  /** Waits for the calls that are on their way, but for polls. */
  async close(): Promise<void> {
    while (this.#calls.size > 0) await Promise.allSettled(this.#calls);
    this.#session.close();
  }

  /** RocketMQ fails a poll, a change and a dead letter of a client id that has no session. */
  async #limitsAt(channel: Channel, given: CallLimits): Promise<CallLimits> {
    const { onLiteLost, routes } = this.#options;
    const needsSession = onLiteLost !== undefined || routes.known(this.topic)?.hasExtras === false;
    return needsSession ? this.#session.enter(channel, given) : given;
  }

  #tracked<Result>(call: Promise<Result>): Promise<Result> {
    const tracked = call.finally(() => this.#calls.delete(tracked));
    this.#calls.add(tracked);
    return tracked;
  }

  async #acknowledge(acks: readonly Ack[], brokerGroup: string): Promise<void> {
    if (this.#acks.get(brokerGroup) === acks) this.#acks.delete(brokerGroup);
    const course: Course = { what: 'an acknowledgement', topic: this.topic, brokerGroup };
    let open = acks;
    try {
      await this.#options.routes.call(course, async (channel, limits) => {
        const request = { ...this.#names, entries: open.map(({ handle }) => handle) };
        const { entries, status } = await channel.call<AckAnswer>('ackMessage', request, limits);
        if (entries.length !== open.length) return { status };
        let retried: Status = OK;
        open = open.filter(({ resolve, reject }, at) => {
          const own = entries[at]?.status ?? OK;
          const failure = failureOf(own);
          const isOpen = failure !== null && isTransient(failure);
          if (isOpen) retried = own;
          else if (failure === null) resolve();
          else reject(failure);
          return isOpen;
        });
        return { status: { ...retried, leader: status?.leader ?? null } };
      });
      for (const { resolve } of open) resolve();
    } catch (error) {
      for (const { reject } of open) reject(error);
    }
  }
}

function filterOf({ tag, sql }: Pick<Subscription, 'tag' | 'sql'>): object {
  if (sql != null) return { type: FILTER_TYPE.sql, expression: sql };
  return { type: FILTER_TYPE.tag, expression: tag ?? '*' };
}
