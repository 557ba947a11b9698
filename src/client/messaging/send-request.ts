/**
 * One request with sends, over all its attempts. It has parts, each of which the broker stores wholly or not at all.
 *
 * Invariant: an attempt repeats a part as it was, and stays in its broker group once an earlier one may be stored there.
 * So the broker recognises it. Only a part that the broker has refused is divided, to find the message at fault.
 */
import type { SendResultEntry, Status } from '../../protocol/grpc-v2/types.ts';
import {
  afterAttempts,
  closedError,
  type ErrorReason,
  failureOf,
  isTransient,
  type MessagingError,
  OK,
} from './messaging-error.ts';
import { type Answer, encodedRequest } from './node-channel.ts';
import { type Course, expectMessagingError, type Routes } from './routes.ts';

export interface Sendable {
  /** A request with only this message. */
  readonly bytes: Buffer;
  /** An attempt may have stored it. */
  isInDoubt: boolean;
  /** Its caller has the outcome, or has given up. */
  isSettled: boolean;
  readonly onRetry: ((failure: MessagingError) => void) | undefined;
}

export interface Part {
  readonly sends: readonly Sendable[];
  /** Exactly one of these three is called. @param entries empty if the server has one answer for all messages */
  stored(entries: readonly SendResultEntry[], brokerGroup: string): void;
  failed(failure: MessagingError): void;
  /** @returns the parts that take its place */
  divided(): readonly Part[];
}

interface SendAnswer extends Answer {
  readonly entries: readonly SendResultEntry[];
}

export interface RequestWorld {
  readonly routes: Routes;
  readonly hasWideLimits: boolean;
}

/** One message can cause these. The others would hit each of the same topic. */
const OF_ONE_MESSAGE: readonly ErrorReason[] = [
  'refused',
  'tooLarge',
  'onceConflict',
  'onceTooOld',
  'onceUndecided',
];

export class SendRequest {
  readonly #world: RequestWorld;
  readonly #course: Course;
  /** Those without an outcome. */
  #parts: readonly Part[];

  constructor(world: RequestWorld, course: Course, parts: readonly Part[]) {
    this.#world = world;
    this.#course = { ...course, onRetry: (failure) => this.#onRetry(failure) };
    this.#parts = parts;
  }

  /** Rejects only on a bug. */
  async run(): Promise<void> {
    try {
      await this.#world.routes.call(this.#course, async (channel, limits, { brokerGroup }) => {
        if (this.#parts.every(({ sends }) => sends.every(({ isSettled }) => isSettled)))
          throw closedError();
        const answer = await channel.call<SendAnswer>('sendMessage', this.#encoded(), limits);
        const status = this.#take(answer, brokerGroup.name);
        return { status: { ...status, leader: answer.status?.leader ?? null } };
      });
    } catch (error) {
      const failure = expectMessagingError(error);
      for (const part of this.#parts) this.#fail(part, failure);
    }
  }

  #encoded(): Buffer {
    const { hasWideLimits } = this.#world;
    const pieces = this.#parts.flatMap(({ sends }) => sends.map(({ bytes }) => bytes));
    const parts = this.#parts.length > 1 ? this.#parts.map(({ sends }) => sends.length) : [];
    pieces.push(encodedRequest('sendMessage', { parts, ...(hasWideLimits && { hasWideLimits }) }));
    return Buffer.concat(pieces);
  }

  /** @returns the failure for which the remaining parts are tried again; OK if none remains */
  #take({ entries: given, status }: SendAnswer, brokerGroup: string): Status {
    const asked = this.#parts;
    const count = asked.reduce((sum, { sends }) => sum + sends.length, 0);
    const entries = given.length === count ? given : [];
    // A refusal without entries is that of the whole request.
    const isJoint = entries.length === 0 && asked.length > 1;
    let [end, retried]: [number, MessagingError | null] = [0, null];
    this.#parts = asked.filter((part) => {
      end += part.sends.length;
      const own = entries.slice(end - part.sends.length, end);
      const failure = failureOf(own[0]?.status ?? status);
      if (failure === null) part.stored(own, brokerGroup);
      else if (OF_ONE_MESSAGE.includes(failure.reason) && (isJoint || part.sends.length > 1)) {
        for (const each of isJoint ? [part] : part.divided())
          void new SendRequest(this.#world, this.#course, [each]).run();
      } else if (!isTransient(failure)) this.#fail(part, failure);
      else {
        if (retried?.isInDoubt !== true) retried = failure;
        return true;
      }
      return false;
    });
    return retried === null ? OK : statusOf(retried);
  }

  #onRetry(failure: MessagingError): void {
    for (const { sends } of this.#parts) {
      for (const send of sends) {
        send.isInDoubt ||= failure.isInDoubt;
        send.onRetry?.(failure);
      }
    }
  }

  #fail(part: Part, failure: MessagingError): void {
    const isInDoubt = failure.isInDoubt || part.sends.some((send) => send.isInDoubt);
    part.failed(afterAttempts(failure, isInDoubt));
  }
}

function statusOf({ status, message }: MessagingError): Status {
  return status ?? { code: 50_000, message };
}
