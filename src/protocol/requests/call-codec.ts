/**
 * One unary gRPC method for all requests of a kind of service: a call says what is asked and how, a reply
 * what the node answers. Both are a protobuf message with one of several cases set.
 *
 * A request that takes a feature level above the first has another number for each: `number + 100 * (level - 1)`.
 * So a program that does not know a field of it refuses the call, and does not overlook the field.
 */

import { assert } from '../../base/assert.ts';
import { CorruptionError } from '../../base/errors.ts';
import type { TaskReport } from '../../base/task-progress.ts';
import type { NodeId, Term } from '../../base/units.ts';
import type { Elsewhere } from '../broker-error.ts';
import type { FailureReason } from '../failure-reason.ts';
import { CodecError, type MethodDefinition } from '../schema.ts';
import { ByteReader, ByteWriter, SIZED } from '../wire/protobuf-bytes.ts';
import {
  FIRST_LEVEL,
  type Field,
  type Fields,
  type FieldType,
  field,
  MessageShape,
  nodeId,
  text,
  type ValueOf,
} from '../wire/record-fields.ts';
import { elsewhere, failureReason, orNull, term, word } from './call-fields.ts';
import { type AnyMessage, answer, type MessageForm, type RequestForm } from './define-request.ts';
import { taskReports } from './task-report.ts';

/** Also bounds the numbers of answers, of which 1 and 2 are `failure` and `notLeader`. */
const NUMBERS_PER_LEVEL = 100;
/** Numbers continue at 1000, 2000 and so on, which leaves room for ten levels. */
const NUMBERS_PER_BLOCK = 1_000;

export type CallOf<Envelope extends Fields, R> = ValueOf<Envelope> & { readonly request: R };

export type ReplyOf<A, Code extends string> =
  | { readonly kind: 'answer'; readonly response: A }
  | {
      readonly kind: 'failure';
      readonly code: Code;
      readonly message: string;
      readonly reason?: FailureReason | undefined;
      /** Only a node that is still starting sends its tasks. */
      readonly tasks?: readonly TaskReport[];
      readonly elsewhere?: Elsewhere | undefined;
    }
  /** The asked node does not lead; it reports its term and the leader that it knows. */
  | { readonly kind: 'notLeader'; readonly term: Term; readonly leader: NodeId | null };

export interface CallCodecOptions<
  R extends AnyMessage,
  A extends AnyMessage,
  Envelope extends Fields,
  Code extends string,
> {
  /** `mqraft.Broker` */
  readonly service: string;
  readonly requests: readonly RequestForm<R, A>[];
  /** What a call says besides the request; numbers below those of the requests. */
  readonly envelope: Envelope;
  readonly failureCodes: readonly Code[];
  /** The code that replaces one that only a newer program knows. */
  readonly otherFailure: Code;
}

export class CallCodec<
  R extends AnyMessage,
  A extends AnyMessage,
  Envelope extends Fields,
  Code extends string,
> {
  readonly #options: CallCodecOptions<R, A, Envelope, Code>;
  readonly #byKind: ReadonlyMap<string, RequestForm<R, A>>;
  readonly #call: MessageShape;
  readonly #reply: MessageShape;
  readonly #writer = new ByteWriter('call');

  constructor(options: CallCodecOptions<R, A, Envelope, Code>) {
    const { requests, envelope, failureCodes, otherFailure } = options;
    this.#options = options;
    this.#byKind = new Map(requests.map((form) => [form.kind, form]));
    assert(this.#byKind.size === requests.length, 'a request has a kind of its own');
    this.#call = new MessageShape({ ...envelope, request: oneMessage<R>(requests, true) });
    const answers = new Set<MessageForm<AnyMessage>>(requests.flatMap((form) => form.answers));
    const failure = answer('failure', 1, {
      code: field(1, word(failureCodes, otherFailure)),
      message: field(2, text),
      tasks: field(3, taskReports),
      elsewhere: field(4, elsewhere),
      reason: field(5, failureReason),
    });
    const notLeader = answer('notLeader', 2, {
      term: field(1, term),
      leader: field(2, orNull(nodeId)),
    });
    this.#reply = new MessageShape({
      reply: oneMessage<AnyMessage>([failure, notLeader, ...answers], false),
    });
  }

  formOf({ kind }: AnyMessage): RequestForm<R, A> {
    const form = this.#byKind.get(kind);
    assert(form !== undefined, 'a request is declared', () => ({ kind }));
    return form;
  }

  /** Answers from other nodes are not trusted. */
  isAnswerTo(request: AnyMessage, response: AnyMessage): boolean {
    for (const { kind } of this.formOf(request).answers) if (kind === response.kind) return true;
    return false;
  }

  get requests(): readonly RequestForm<R, A>[] {
    return this.#options.requests;
  }

  encodeCall(call: CallOf<Envelope, R>): Buffer {
    return this.writeCall(call).take();
  }

  /** @returns the writer, which holds the bytes until anything else is encoded. So does `writeReply` */
  writeCall(call: CallOf<Envelope, R>): ByteWriter {
    return this.#encode(this.#call, call);
  }

  /** @throws CodecError when the bytes are no call, or ask for what this program does not know */
  decodeCall(bytes: Uint8Array): CallOf<Envelope, R> {
    return decode(this.#call, bytes, 'call') as CallOf<Envelope, R>;
  }

  encodeReply(reply: ReplyOf<A, Code>): Buffer {
    return this.writeReply(reply).take();
  }

  writeReply(reply: ReplyOf<A, Code>): ByteWriter {
    return this.#encode(this.#reply, { reply: reply.kind === 'answer' ? reply.response : reply });
  }

  /** @throws CodecError when the bytes are no reply that this program knows */
  decodeReply(bytes: Uint8Array): ReplyOf<A, Code> {
    const { reply } = decode(this.#reply, bytes, 'reply') as { readonly reply: AnyMessage };
    // Nearly every failure lacks these fields, and then gets no properties for them.
    for (const name of reply.kind === 'failure' ? ['tasks', 'elsewhere', 'reason'] : [])
      if (Reflect.get(reply, name) === undefined) Reflect.deleteProperty(reply, name);
    const isAnswer = reply.kind !== 'failure' && reply.kind !== 'notLeader';
    // The shape built the reply from one of the forms above.
    return (isAnswer ? { kind: 'answer', response: reply } : reply) as ReplyOf<A, Code>;
  }

  /** The definition for a gRPC service or client, with values instead of bytes on both sides. */
  definition(): { readonly call: MethodDefinition; readonly calls: MethodDefinition } {
    return {
      call: {
        path: `/${this.#options.service}/Call`,
        requestStream: false,
        responseStream: false,
        // grpc-js hands over what this class's own types describe, typed as object.
        requestSerialize: (call) => this.encodeCall(call as CallOf<Envelope, R>),
        requestDeserialize: (bytes) => this.decodeCall(bytes),
        responseSerialize: (reply) => this.encodeReply(reply as ReplyOf<A, Code>),
        responseDeserialize: (bytes) => this.decodeReply(bytes),
      },
      // The same calls and replies, many in a frame (call-frames.ts).
      calls: {
        path: `/${this.#options.service}/Calls`,
        requestStream: true,
        responseStream: true,
        requestSerialize: asIs,
        requestDeserialize: asIs,
        responseSerialize: asIs,
        responseDeserialize: asIs,
      },
    };
  }

  #encode(shape: MessageShape, message: object): ByteWriter {
    this.#writer.begin();
    shape.writeFields(this.#writer, message);
    return this.#writer;
  }
}

function asIs(frame: object): Buffer {
  return frame as Buffer; // both ends write frames only
}

function decode(shape: MessageShape, bytes: Uint8Array, what: string): object {
  const { buffer, byteOffset, length } = bytes;
  const reader = new ByteReader(Buffer.from(buffer, byteOffset, length), 0, length, 'call');
  try {
    return shape.readFields(reader, length);
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error;
    throw new CodecError(`Not a ${what} that this program knows: ${error.message}`, {
      cause: error,
    });
  }
}

/** A field that holds exactly one of these messages. */
function oneMessage<M extends AnyMessage>(
  forms: readonly MessageForm<M>[],
  hasLevels: boolean,
): Field<M> {
  const byKind = new Map(forms.map((form) => [form.kind, form]));
  const byTag = new Map<number, MessageForm<M>>();
  for (const form of forms) {
    for (let level = FIRST_LEVEL; level <= (hasLevels ? form.levelMax : FIRST_LEVEL); level++) {
      const tag = tagOf(form, level);
      assert(!byTag.has(tag), 'a message has a number of its own', () => ({ kind: form.kind }));
      byTag.set(tag, form);
    }
  }
  const type: FieldType<M> = {
    name: 'one message',
    wireType: SIZED,
    absent: undefined,
    tags: [...byTag.keys()],
    write: (writer, _tag, message) => {
      const form = byKind.get(message.kind);
      assert(form !== undefined, 'a message is declared', () => ({ kind: message.kind }));
      form.write(writer, tagOf(form, hasLevels ? form.levelOf(message) : FIRST_LEVEL), message);
    },
    // The shape asks for the tags above only.
    read: (reader, _before, tag) => (byTag.get(tag) as MessageForm<M>).read(reader),
  };
  const number = Math.min(...forms.map((form) => form.number));
  return { number, type, since: FIRST_LEVEL };
}

function tagOf({ number }: { readonly number: number }, level: number): number {
  assert(number % NUMBERS_PER_BLOCK < NUMBERS_PER_LEVEL, 'the others are those of later levels');
  return (number + NUMBERS_PER_LEVEL * (level - FIRST_LEVEL)) * 8 + SIZED;
}
