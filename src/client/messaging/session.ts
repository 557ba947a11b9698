/**
 * What a client has told the nodes about itself, over a telemetry stream to each. RocketMQ serves only a consumer that has
 * stated its settings, and so does mq-raft for lite topics. Brokers ask producers about transactions over the same stream.
 */
import type { ClientDuplexStream } from '@grpc/grpc-js';
import type { Clock } from '../../io/clock.ts';
import type { WireMessage } from '../../protocol/grpc-v2/types.ts';
import { CALLS } from './limits.ts';
import type { CallLimits, Channel } from './node-channel.ts';

export interface Command {
  readonly recoverOrphanedTransactionCommand?: {
    readonly message: WireMessage | null;
    readonly transactionId: string;
  } | null;
  readonly notifyUnsubscribeLiteCommand?: { readonly liteTopic: string } | null;
}

export interface SessionOptions {
  readonly clock: Clock;
  /** A client id stands for one set of settings. */
  readonly clientId: string;
  readonly heartbeat: object;
  readonly settings: object;
  readonly onCommand: (command: Command) => void;
}

interface Conversation {
  readonly stream: ClientDuplexStream<object, Command>;
  readonly answered: Promise<void>;
  /** Monotonic. */
  heardAtMs: number;
}

export class Session {
  readonly #options: SessionOptions;
  readonly #conversations = new Map<Channel, Conversation>();

  constructor(options: SessionOptions) {
    this.#options = options;
  }

  /** @returns the limits for a call in this session, once the node knows it @throws ServiceError */
  async enter(channel: Channel, given: CallLimits): Promise<CallLimits> {
    const { clientId, clock, heartbeat } = this.#options;
    const limits = { ...given, clientId };
    const conversation = this.#conversations.get(channel) ?? this.#open(channel, limits);
    await conversation.answered;
    if (clock.monotonicMs() - conversation.heardAtMs >= CALLS.heartbeatPeriodMs) {
      conversation.heardAtMs = clock.monotonicMs();
      await channel.call('heartbeat', heartbeat, limits);
    }
    limits.signal?.throwIfAborted();
    return limits;
  }

  close(): void {
    for (const { stream } of this.#conversations.values()) stream.cancel();
  }

  #open(channel: Channel, { deadlineAtMs }: CallLimits): Conversation {
    const { clientId, clock, onCommand, settings } = this.#options;
    const stream = channel.converse<object, Command>(clientId);
    const timer = clock.setTimer(deadlineAtMs - clock.wallMs(), () => stream.cancel());
    const answered = new Promise<void>((resolve, reject) => {
      const onEnd = (): void => {
        if (this.#conversations.get(channel)?.stream === stream)
          this.#conversations.delete(channel);
        // A node that refuses the settings refuses the call too, and says why.
        resolve();
      };
      stream.on('error', reject).on('error', onEnd).on('end', onEnd);
      stream.on('data', () => resolve()).on('data', onCommand);
    }).finally(() => timer.cancel());
    stream.write({ settings });
    const conversation = { stream, answered, heardAtMs: Number.NEGATIVE_INFINITY };
    this.#conversations.set(channel, conversation);
    return conversation;
  }
}
