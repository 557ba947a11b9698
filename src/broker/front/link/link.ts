/**
 * One end of the link between a node and a front process. Broker requests are frequent, and are encoded as between
 * nodes. Questions (messages.ts) are copied as they are: both ends run the same program.
 */

import { deserialize, serialize } from 'node:v8';
import { InvariantError } from '../../../base/assert.ts';
import { Term } from '../../../base/units.ts';
import type { Clock } from '../../../io/clock.ts';
import type { FailureReason } from '../../../protocol/failure-reason.ts';
import { BROKER_CALLS } from '../../../protocol/requests/broker-requests.ts';
import { CodecError } from '../../../protocol/schema.ts';
import {
  BrokerError,
  type BrokerErrorCode,
  type BrokerGateway,
  type BrokerReply,
} from '../../common/broker-api.ts';
import { NEVER } from '../../common/call-scope.ts';
import { checkNumbers } from '../../common/request-bounds.ts';
import type { EndpointLogger } from '../endpoint-logger.ts';
import { Channel, type ChannelOptions } from './channel.ts';

/** What one end answers, by the name of the question. An answer may fail with BrokerError. */
export type Answers<Side> = {
  readonly [Name in keyof Side]: (argument: never, signal: AbortSignal) => unknown;
};
type ArgumentOf<Side extends Answers<Side>, Name extends keyof Side> = Parameters<Side[Name]>[0];
export type ResultOf<Side extends Answers<Side>, Name extends keyof Side> = Awaited<
  ReturnType<Side[Name]>
>;

interface Failure {
  readonly kind: 'failure';
  readonly code: BrokerErrorCode;
  readonly message: string;
  readonly reason?: FailureReason | undefined;
}

export interface LinkOptions<Own> extends Pick<ChannelOptions, 'stream' | 'onClose'> {
  readonly clock: Clock;
  readonly logger: EndpointLogger;
  readonly answers: Own;
  /** Serves the broker requests; null: this end is the front. */
  readonly call: BrokerGateway['call'] | null;
}

const NO_TERM = Term(0);

export class Link<Own extends Answers<Own>, Other extends Answers<Other>> {
  readonly #options: LinkOptions<Own>;
  readonly #channel: Channel;

  constructor(options: LinkOptions<Own>) {
    this.#options = options;
    const { call } = options;
    this.#channel = new Channel({
      ...options,
      isNode: call !== null,
      answer: (subject, bytes, signal) =>
        subject === 'call' && call !== null
          ? this.#answerCall(call, bytes, signal)
          : this.#answerQuestion(bytes, signal),
    });
  }

  /** A write ends soon, so it is not cancelled: its signal would cost more than the rest of the call. */
  readonly call: BrokerGateway['call'] = async (request, context) => {
    this.#channel.requireRoom();
    const remainingMs = context.deadlineAtMonotonicMs - this.#options.clock.monotonicMs();
    const { authorizedUsers } = context;
    const call = {
      remainingMs,
      hops: 0,
      leaderTerm: NO_TERM,
      retried: false,
      request,
      authorizedUsers,
    };
    const signal = BROKER_CALLS.formOf(request).stream === 'writes' ? NEVER : context.signal;
    const bytes = await this.#channel.request('call', BROKER_CALLS.encodeCall(call), signal);
    const reply = BROKER_CALLS.decodeReply(bytes);
    if (reply.kind === 'answer') return reply.response;
    if (reply.kind === 'notLeader') throw new InvariantError('a node finds the leader itself');
    // The node could not read the call if one of its numbers is out of range.
    if (reply.code === 'unsupported') checkNumbers(request);
    throw new BrokerError(reply.code, reply.message, { reason: reply.reason });
  };

  /** @throws BrokerError the answer's, or timeout if the link closes first */
  async ask<Name extends keyof Other>(
    name: Name,
    argument: ArgumentOf<Other, Name>,
    signal = NEVER,
  ): Promise<ResultOf<Other, Name>> {
    const bytes = await this.#channel.request('question', serialize({ name, argument }), signal);
    const reply: Failure | { kind: 'answer'; result: ResultOf<Other, Name> } = deserialize(bytes);
    if (reply.kind === 'failure')
      throw new BrokerError(reply.code, reply.message, { reason: reply.reason });
    return reply.result;
  }

  /** `ask` for a question that a client causes. @throws BrokerError also busy */
  async askForClient<Name extends keyof Other>(
    name: Name,
    argument: ArgumentOf<Other, Name>,
    signal = NEVER,
  ): Promise<ResultOf<Other, Name>> {
    this.#channel.requireRoom();
    return await this.ask(name, argument, signal);
  }

  tell<Name extends keyof Other>(name: Name, argument: ArgumentOf<Other, Name>): void {
    this.#channel.notify(serialize({ name, argument }));
  }

  /** Idempotent. */
  close(): void {
    this.#channel.close();
  }

  async #answerCall(
    call: BrokerGateway['call'],
    bytes: Buffer,
    signal: AbortSignal,
  ): Promise<Uint8Array> {
    let reply: BrokerReply;
    try {
      const { authorizedUsers, request, remainingMs } = BROKER_CALLS.decodeCall(bytes);
      const deadlineAtMonotonicMs = this.#options.clock.monotonicMs() + remainingMs;
      const context = { deadlineAtMonotonicMs, signal, authorizedUsers };
      reply = { kind: 'answer', response: await call(request, context) };
    } catch (error) {
      reply = this.#failureOf(error);
    }
    return BROKER_CALLS.encodeReply(reply);
  }

  async #answerQuestion(bytes: Buffer, signal: AbortSignal): Promise<Uint8Array> {
    const { name, argument }: { name: keyof Own; argument: never } = deserialize(bytes);
    try {
      const result = await this.#options.answers[name](argument, signal);
      return serialize({ kind: 'answer', result });
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      return serialize(this.#failureOf(error));
    }
  }

  /** As at the gRPC port: a broken invariant ends the process, any other bug only its request. */
  #failureOf(error: unknown): Failure {
    const kind = 'failure';
    if (error instanceof BrokerError)
      return { kind, code: error.code, message: error.message, reason: error.reason };
    if (error instanceof CodecError) return { kind, code: 'unsupported', message: error.message };
    if (error instanceof InvariantError) throw error;
    this.#options.logger.error({ event: 'grpc.unexpected', err: error }, 'Request failed on a bug');
    const message =
      "The request failed for an unexpected reason; the broker's log has the details.";
    return { kind, code: 'internal', message };
  }
}
