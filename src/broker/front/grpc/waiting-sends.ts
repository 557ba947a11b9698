/** Passes each `SendMessage` through the admission before it is decoded. */
import { KIB } from '../../../base/sizes.ts';
import type { Intake, UndecodedCall } from '../../../rpc/http2/service.ts';
import { BUSY_TEXT, type OfferedSend, SendLine } from '../admission/send-admission.ts';
import { workMs } from './budgets.ts';
import type { Environment } from './environment.ts';
import { CODE } from './status-codes.ts';

export const BUSY = { status: { code: CODE.tooManyRequests, message: BUSY_TEXT } } as const;
/**
 * Deliberately more than a waiting send's objects take, so that waiting sends leave a third of a user's open calls to
 * its consumers.
 */
const WAITING_BYTES = 8 * KIB;

type Surroundings = Pick<Environment, 'admission' | 'counters'>;

export function sendIntake(environment: Surroundings): Intake {
  const { admission } = environment;
  const lines = new WeakMap<object, SendLine>();
  const lineOf = ({ host: connection }: UndecodedCall): SendLine => {
    const known = lines.get(connection);
    if (known !== undefined) return known;
    const line = new SendLine(connection);
    lines.set(connection, line);
    return line;
  };
  return {
    announce: (call, sizeBytes, nowMs) => {
      const send = new WaitingCall(environment, call, sizeBytes, null, nowMs);
      if (admission.refuses(lineOf(call), send, nowMs)) send.refuse();
    },
    take: (call, request, nowMs) => {
      const line = lineOf(call);
      if (admission.isOpen(line, request.length)) call.deliver(request);
      else
        admission.offer(
          line,
          new WaitingCall(environment, call, request.length, request, nowMs),
          nowMs,
        );
    },
  };
}

class WaitingCall implements OfferedSend {
  readonly sizeBytes: number;
  readonly budgetMs: number;
  readonly #environment: Surroundings;
  readonly #call: UndecodedCall;
  /** null: it has not arrived. */
  readonly #request: Buffer | null;

  constructor(
    environment: Surroundings,
    call: UndecodedCall,
    sizeBytes: number,
    request: Buffer | null,
    nowMs: number,
  ) {
    this.sizeBytes = sizeBytes;
    this.budgetMs = workMs(Math.max(0, call.getDeadline() - nowMs));
    this.#environment = environment;
    this.#call = call;
    this.#request = request;
  }

  get heldBytes(): number {
    return this.sizeBytes + WAITING_BYTES;
  }

  get isGone(): boolean {
    return this.#call.cancelled;
  }

  start(): void {
    if (this.#request !== null) this.#call.deliver(this.#request);
  }

  refuse(): void {
    this.#environment.counters.countRejection(BUSY.status.code);
    this.#call.write(BUSY);
    this.#call.end();
  }
}
