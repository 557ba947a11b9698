/**
 * One declaration gives a request's fields, its answer, its feature level, the rights it needs, its route between
 * broker groups, and whether it may be repeated. It stands in the file of its feature and in the list of its service
 * (broker-requests.ts); its handler is in src/broker. docs/internals/features.md has the steps.
 *
 *     export const topicDelete = defineRequest('topicDelete', 16, {
 *       needs: ({ topic }) => [onTopic(topic, 'delete')],
 *       fields: { topic: field(1, text) },
 *       answer: answer('topicDeleted', 16, { existed: field(1, flag) }),
 *       routeBy: 'everyGroup',
 *       merge: existedInAny,
 *     });
 */
import type { Needs } from '../security/access.ts';
import type { ByteReader, ByteWriter } from '../wire/protobuf-bytes.ts';
import {
  FIRST_LEVEL,
  type Fields,
  type Kinded,
  MessageShape,
  type ValueOf,
} from '../wire/record-fields.ts';
import type { RequestTraits } from './request-traits.ts';
import { type RouteDeclaration, type Routing, routingOf } from './route-by.ts';

/**
 * `askedNode`: never forwarded, and needs no leader.
 * `replica`: the leader, or a follower from its applied state if the caller allows that (follower-reads.ts).
 */
export type AnsweredBy = 'leader' | 'askedNode' | 'replica';

export interface AnyMessage {
  readonly kind: string;
}

/** The members are methods, not function properties, because the set of all forms dispatches by kind. */
export interface MessageForm<M extends AnyMessage> {
  readonly kind: string;
  /** Unique among requests, or among answers. Never reused. */
  readonly number: number;
  readonly fields: Fields;
  /** The highest feature level of any of its fields. */
  readonly levelMax: number;
  /** The lowest feature level that understands this message. */
  levelOf(message: M): number;
  write(writer: ByteWriter, tag: number, message: M): void;
  read(reader: ByteReader): M;
}

export interface RequestForm<
  R extends AnyMessage,
  A extends AnyMessage,
  Kind extends string = string,
> extends MessageForm<R> {
  readonly kind: Kind;
  readonly answers: readonly MessageForm<A>[];
  readonly since: number;
  readonly answeredBy: AnsweredBy;
  /** `never`: when an attempt ends without an answer, the caller is told that the outcome is unknown. */
  readonly repeat: 'safe' | 'never';
  /** The stream on which nodes forward the request; null for a separate gRPC call. */
  readonly stream: 'writes' | 'polls' | null;
  readonly routing: Routing<R, A>;
  readonly traits: RequestTraits<R>;
  /** The rights that the caller must have. */
  needsOf(request: R): Needs;
}

export type RequestOf<Form> = Form extends RequestForm<infer R, infer _A> ? R : never;
export type MessageOf<Form> = Form extends MessageForm<infer M> ? M : never;
export type AnswerOf<Form> = Form extends RequestForm<infer _R, infer A> ? A : never;

export function defineRequest<const Kind extends string, F extends Fields, A extends AnyMessage>(
  kind: Kind,
  number: number,
  declared: {
    readonly fields: F;
    /**
     * The rights that the caller needs: constant, or derived from the request's fields. For rights that only the broker
     * can determine, see `reaches`.
     */
    readonly needs: Needs | ((request: Kinded<Kind, F>) => Needs);
    /** A list if the kind of the answer depends on the outcome. */
    readonly answer: MessageForm<A> | readonly MessageForm<A>[];
    /** The feature level of the request; a later field declares its own. Default: 1. */
    readonly since?: number;
    /** Default: the leader. */
    readonly answeredBy?: AnsweredBy;
    /**
     * Default: `safe`. Clients and nodes repeat such a request when its answer is lost, so its handler must recognise
     * the effect of an earlier try.
     */
    readonly repeat?: 'safe' | 'never';
    /** The stream for a frequent request. Polls have their own, because their large answers would delay those of sends. */
    readonly stream?: 'writes' | 'polls';
  } & NoInfer<RouteDeclaration<Kinded<Kind, F>, A> & RequestTraits<Kinded<Kind, F>>>,
): RequestForm<Kinded<Kind, F>, A, Kind> {
  const { fields, answer: answers, since = FIRST_LEVEL, answeredBy = 'leader' } = declared;
  const { needs } = declared;
  const shape = new MessageShape(fields, { kind });
  return {
    kind,
    number,
    fields,
    since,
    answeredBy,
    repeat: declared.repeat ?? 'safe',
    stream: declared.stream ?? null,
    routing: routingOf(declared),
    traits: declared,
    answers: 'kind' in answers ? [answers] : answers,
    levelMax: Math.max(since, shape.levelMax),
    levelOf: (request) => Math.max(since, shape.levelOf(request)),
    needsOf: (request) => (typeof needs === 'function' ? needs(request) : needs),
    write: (writer, tag, request) => shape.write(writer, tag, request),
    // The shape returns values with exactly these fields.
    read: (reader) => shape.read(reader) as Kinded<Kind, F>,
  };
}

export function answer<const Kind extends string, F extends Fields>(
  kind: Kind,
  number: number,
  fields: F,
): MessageForm<Kinded<Kind, F>> {
  const shape = new MessageShape(fields, { kind });
  return {
    kind,
    number,
    fields,
    levelMax: shape.levelMax,
    levelOf: (message) => shape.levelOf(message),
    write: (writer, tag, message) => shape.write(writer, tag, message),
    read: (reader) => shape.read(reader) as Kinded<Kind, F>,
  };
}

/** An answer whose fields are those of one property: `{ kind: 'topic', topic: { ... } }`. */
export function answerWith<const Kind extends string, const Name extends string, F extends Fields>(
  kind: Kind,
  number: number,
  name: Name,
  fields: F,
): MessageForm<{ readonly kind: Kind } & { readonly [N in Name]: ValueOf<F> }> {
  type Answer = { readonly kind: Kind } & { readonly [N in Name]: ValueOf<F> };
  const shape = new MessageShape(fields);
  return {
    kind,
    number,
    fields,
    levelMax: shape.levelMax,
    levelOf: (message) => shape.levelOf(message[name]),
    write: (writer, tag, message) => shape.write(writer, tag, message[name]),
    read: (reader) => ({ kind, [name]: shape.read(reader) }) as Answer,
  };
}
