/**
 * What a node does with each kind of request: the folder of a feature has the handlers of its requests, and
 * broker.ts puts them together. A request that is declared and has no handler does not compile.
 */
import type { AnswerOf, RequestOf } from '../../../protocol/requests/define-request.ts';
import type { BrokerForms, BrokerRequest, BrokerResponse } from '../../common/broker-api.ts';

/** How a call is served on this node. */
export interface ServeContext {
  /** What is left of the caller's time. */
  readonly remainingMs: number;
  /** Aborted when nobody will read the answer. May be made on first use. */
  readonly signal: AbortSignal;
  /** An earlier try ended without an answer: its effect may be there already. */
  readonly isRetry: boolean;
}

/** Methods, not functions: the broker dispatches by kind. */
export interface Handler<R, A> {
  answer(request: R, context: ServeContext): Promise<A> | A;
  /** Whether an answer says only what this node has read: then a majority confirms that it is of the present. */
  isOnlyRead(answer: A): boolean;
}

export type Handlers<Kind extends BrokerRequest['kind'] = BrokerRequest['kind']> = {
  readonly [K in Kind]: Handler<RequestOf<BrokerForms[K]>, AnswerOf<BrokerForms[K]>>;
};
export type AnyHandler = Handler<BrokerRequest, BrokerResponse>;

/** The group decides it in the log, or the service proves what it has read by itself. */
export function decided<R, A>(answer: Handler<R, A>['answer']): Handler<R, A> {
  return { answer, isOnlyRead: () => false };
}

/** From derived state alone (hazard H24). */
export function read<R, A>(answer: Handler<R, A>['answer']): Handler<R, A> {
  return { answer, isOnlyRead: () => true };
}

/** Decided in the log where there was something to change, and read where it was so already. */
export function changed<R, A>(
  answer: Handler<R, A>['answer'],
  hasChanged: (answer: A) => boolean,
): Handler<R, A> {
  return { answer, isOnlyRead: (made) => !hasChanged(made) };
}
