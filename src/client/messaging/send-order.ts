/** Sends of one message group leave one after the other, in the order of the calls. A failure also fails those that wait behind it. */
import { MessagingError } from './messaging-error.ts';

export class SendOrder {
  /** By topic and message group. Settles as the last send does, once all before it have ended. */
  readonly #tails = new Map<string, Promise<unknown>>();

  /** @param prepare runs at once, since the caller may reuse its message. Its result runs in turn */
  run<Result>(key: string, prepare: () => () => Promise<Result>): Promise<Result> {
    const before = this.#tails.get(key);
    const sending = after(before, prepare);
    const tail = Promise.allSettled([before, sending]).then(() => sending);
    this.#tails.set(key, tail);
    const forget = () => this.#tails.get(key) === tail && this.#tails.delete(key);
    // The caller gets the failure from `sending`.
    tail.then(forget, forget);
    return sending;
  }
}

async function after<Result>(
  before: Promise<unknown> | undefined,
  prepare: () => () => Promise<Result>,
): Promise<Result> {
  const send = prepare();
  try {
    await before;
  } catch (error) {
    if (error instanceof NotSent) throw error;
    throw new NotSent(error instanceof MessagingError ? error.code : null, NOT_SENT, {
      cause: error,
    });
  }
  return send();
}

const NOT_SENT = 'Not sent, because an earlier message of its message group has failed';

class NotSent extends MessagingError {}
