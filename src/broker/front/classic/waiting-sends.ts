/** The sends of one classic connection that cannot begin at once. They wait as frames, and a refusal decodes no body. */
import { nextTick } from 'node:process';
import { ByteBuilder, digitCountOf } from '../../../base/byte-builder.ts';
import { CorruptionError } from '../../../base/errors.ts';
import { bytesOfRange, type FrameRange, SIZE_SIZE_BYTES } from '../../../base/frame-splitter.ts';
import { KIB } from '../../../base/sizes.ts';
import { PROTOCOL_VERSION, RESPONSE_CODE } from '../../../protocol/remoting/codes.ts';
import {
  decodeFrame,
  encodeFrames,
  type Frame,
  HEADER_AT,
  type HeaderForm,
} from '../../../protocol/remoting/frame.ts';
import { PlainSendReader } from '../../../protocol/remoting/plain-send.ts';
import type { FrameConnection } from '../../../rpc/frame-connection.ts';
import { BUSY_TEXT, type OfferedSend, SendLine } from '../admission/send-admission.ts';
import { Refusal } from './answer.ts';
import { isSend } from './dispatch.ts';
import type { Environment, Peer } from './environment.ts';
import { REMOTING_LIMITS } from './limits.ts';
import type { Producer } from './plain-sends.ts';

/** The objects of a waiting send, and the rest of a chunk that it may keep alive. */
const WAITING_BYTES = 512;
/** A one-way send that waits counts as one open request for each such size, so that reading pauses in time. */
const BYTES_PER_REQUEST = 4 * KIB;

type Head = Pick<Frame, 'opaque' | 'isOneway'> & { readonly form?: HeaderForm };

const reader = new PlainSendReader();
const output = new ByteBuilder();

/** Invariant: a flush is scheduled while `#refused` is not empty. */
export class WaitingSends {
  readonly producer: Producer;
  readonly #environment: Pick<Environment, 'admission' | 'clock'>;
  readonly #line: SendLine;
  /** The refusals of this turn, which are sent in one write. */
  #refused: WaitingFrame[] = [];

  constructor(environment: Pick<Environment, 'admission' | 'clock'>, producer: Producer) {
    this.#environment = environment;
    this.producer = producer;
    this.#line = new SendLine(producer.connection);
  }

  /** @returns whether the frame is a send that waits or is refused */
  defers(frame: FrameRange, view: DataView, nowMs: number): boolean {
    const { admission } = this.#environment;
    if (admission.isOpen(this.#line, frame.to - frame.from)) return false;
    const head = reader.read(frame, view) ? reader : headOfSend(frame);
    if (head === null) return false;
    admission.offer(this.#line, new WaitingFrame(this, frame, view, head), nowMs);
    return true;
  }

  refuse(send: WaitingFrame): void {
    if (this.#refused.push(send) === 1) nextTick(this.#flush);
  }

  readonly #flush = (): void => {
    for (const { form, opaque } of this.#refused) writeBusy(form, opaque);
    this.#refused = [];
    this.producer.connection.settleTaken(0, output.take());
  };
}

class WaitingFrame implements OfferedSend {
  readonly form: HeaderForm;
  readonly opaque: number;
  readonly #isOneway: boolean;
  readonly #owner: WaitingSends;
  readonly #frame: FrameRange;
  readonly #view: DataView;

  constructor(owner: WaitingSends, frame: FrameRange, view: DataView, head: Head) {
    this.form = head.form ?? 'json';
    this.opaque = head.opaque;
    this.#isOneway = head.isOneway;
    this.#owner = owner;
    this.#frame = frame;
    this.#view = view;
    if (head.isOneway) this.#connection.countAsOpen(this.#requestCount);
  }

  get sizeBytes(): number {
    return this.#frame.to - this.#frame.from;
  }

  get heldBytes(): number {
    return this.sizeBytes + WAITING_BYTES;
  }

  get budgetMs(): number {
    return this.#isOneway ? Number.POSITIVE_INFINITY : REMOTING_LIMITS.sendMs;
  }

  get isGone(): boolean {
    return !this.#isOneway && hasLeft(this.#owner.producer.peer);
  }

  get #connection(): FrameConnection {
    return this.#owner.producer.connection;
  }

  get #requestCount(): number {
    return Math.ceil(this.sizeBytes / BYTES_PER_REQUEST);
  }

  start(waitedMs: number): void {
    const { peer } = this.#owner.producer;
    peer.waitedMs = this.#isOneway ? 0 : waitedMs;
    this.#connection.serveFrame(this.#frame, this.#view);
    peer.waitedMs = 0;
    if (this.#isOneway) this.#connection.countAsOpen(-this.#requestCount);
  }

  refuse(): void {
    if (!this.#isOneway) {
      this.#owner.refuse(this);
      return;
    }
    // The usual path logs the dropped send and ends one open request, so count this send as exactly one.
    this.#connection.countAsOpen(1 - this.#requestCount);
    this.#owner.producer.answerWith(this.#frame, () =>
      Promise.reject(new Refusal(RESPONSE_CODE.systemBusy, BUSY_TEXT)),
    );
  }
}

/** The Go client does not mark its one-way sends, so it may hang up on purpose. */
function hasLeft({ program, signal }: Peer): boolean {
  return signal.aborted && program.language !== 'GO';
}

/** null: it is no send. The connection deals with a corrupt frame. */
function headOfSend(range: FrameRange): Head | null {
  try {
    const frame = decodeFrame(bytesOfRange(range));
    return isSend(frame) && !frame.isResponse ? frame : null;
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error;
    return null;
  }
}

function busyFrame(form: HeaderForm, opaque: number): Buffer {
  const direction = { form, opaque, isResponse: true, isOneway: false };
  const sender = { language: 'OTHER', version: PROTOCOL_VERSION } as const;
  const answer = { code: RESPONSE_CODE.systemBusy, remark: BUSY_TEXT, fields: new Map() };
  return Buffer.concat(
    encodeFrames([{ ...direction, ...sender, ...answer, body: new Uint8Array(0) }]),
  );
}

const MARK = 987_654_321;
const [BEFORE_OPAQUE = '', AFTER_OPAQUE = ''] = busyFrame('json', MARK)
  .toString('latin1', HEADER_AT)
  .split(String(MARK));
const [BEFORE, AFTER] = [Buffer.from(BEFORE_OPAQUE), Buffer.from(AFTER_OPAQUE)];

function writeBusy(form: HeaderForm, opaque: number): void {
  if (form === 'binary' || opaque < 0) {
    output.append(busyFrame(form, opaque));
    return;
  }
  const sizeBytes = BEFORE.length + digitCountOf(opaque) + AFTER.length;
  output.u32(HEADER_AT - SIZE_SIZE_BYTES + sizeBytes).u32(sizeBytes);
  output.append(BEFORE).decimal(opaque).append(AFTER);
}
