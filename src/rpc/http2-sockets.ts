/** Runs the HTTP/2 transport on sockets and a clock. Each connection writes once in a turn of the event loop. */
import type { Socket } from 'node:net';
import { KIB } from '../base/sizes.ts';
import { IDENTITY_HEADER, identityUri, verifiedIdentityOf } from '../io/certificate-identity.ts';
import type { Clock, Timer } from '../io/clock.ts';
import { type Closure, closureIn } from './close-reasons.ts';
import type { Connection, Wire } from './http2/connection.ts';
import { TICK_MS } from './http2/limits.ts';
import type { Service } from './http2/service.ts';
import { Transport } from './http2/transport.ts';
import { InputScheduler } from './input-scheduler.ts';

/**
 * A closed connection keeps reading for this long, or this much. Closing a socket with unread bytes resets it, and the
 * client may then lose the GOAWAY that tells it why.
 */
const LINGER_MS_MAX = 1_000;
const LINGER_BYTES_MAX = 256 * KIB;
/**
 * After this much input, a connection waits for the next turn of the event loop. Node.js would otherwise read 2 MiB from it, which
 * can be tens of thousands of calls, before it serves anybody else. Requests that an intake paces do not count: left in the
 * socket, they would grow old unseen.
 */
export const TURN_INPUT_BYTES = 64 * KIB;
/** Input with this many resets or frames without a message ends the turn too, and the next turn takes only a slice. */
const WASTED_FRAME_COUNT = 8;
const SLICE_BYTES = 2 * KIB;

/** Called once for each connection that the transport closes because of a bound, a protocol error or a bug. */
export type ClosureListener = (peer: string, closure: Closure) => void;

/** How a connection has ended. Unless it is `broken`, the peer closed it without a reset. `afterOneCall`: it had read its only answer. */
export type Parting = 'broken' | 'inOrder' | 'afterOneCall';

/** What the sockets of a port share. */
interface Host {
  readonly clock: Clock;
  readonly transport: Transport;
  readonly scheduler: InputScheduler;
  readonly onClosure: ClosureListener;
  schedule(wire: SocketWire): void;
}

export class Http2Sockets {
  readonly #host: Host;
  readonly #wires = new Set<SocketWire>();
  #awake: SocketWire[] = [];
  #ticker: Timer | null = null;
  #isDraining = false;

  constructor(service: Service, clock: Clock, onClosure: ClosureListener) {
    const [transport, scheduler] = [new Transport(service), new InputScheduler(clock)];
    this.#host = { clock, onClosure, transport, scheduler, schedule: this.#schedule };
  }

  /** @param socket plain or decrypted. @param peer `ip:port` */
  admit(socket: Socket, peer: string): Pick<SocketWire, 'dismiss' | 'parting'> {
    const wire = new SocketWire(socket, peer, this.#host);
    this.#wires.add(wire);
    this.#ticker ??= this.#host.clock.setTimer(TICK_MS, this.#tick);
    socket.once('close', () => this.#wires.delete(wire));
    if (this.#isDraining) void wire.drain();
    return wire;
  }

  /** Sends GOAWAY. Resolves when every open call has ended and its answer is written. */
  async drain(): Promise<void> {
    this.#isDraining = true;
    await Promise.all([...this.#wires].map((wire) => wire.drain()));
  }

  /** Cuts all connections, and cancels their calls. */
  destroy(): void {
    this.#ticker?.cancel();
    for (const wire of this.#wires) wire.destroy();
  }

  readonly #schedule = (wire: SocketWire): void => {
    if (this.#awake.push(wire) === 1) setImmediate(this.#flush);
  };

  readonly #flush = (): void => {
    const awake = this.#awake;
    this.#awake = [];
    for (const wire of awake) wire.flush();
  };

  readonly #tick = (): void => {
    const { clock, transport } = this.#host;
    this.#ticker = this.#wires.size === 0 ? null : clock.setTimer(TICK_MS, this.#tick);
    transport.tick(clock.monotonicMs());
  };
}

class SocketWire implements Wire {
  readonly peer: string;
  readonly metadata: ReadonlyMap<string, string>;
  /** Final once the socket has closed. */
  parting: Parting = 'broken';
  readonly #socket: Socket;
  readonly #host: Host;
  readonly #connection: Connection;
  #isAwake = false;
  #isDraining = false;
  #isDismissed = false;
  #hasEnded = false;
  #linger: Timer | null = null;
  #lingeredBytes = 0;
  /** Input since the last flush. */
  #inputBytes = 0;
  #isWasteful = false;
  /** Input that was put back earns no resets while it waits. Otherwise slowing a flood would keep it within its bound. */
  #resetsLeftMax = Number.POSITIVE_INFINITY;

  constructor(socket: Socket, peer: string, host: Host) {
    const identity = verifiedIdentityOf(socket);
    this.peer = peer;
    this.metadata = new Map(identity === null ? [] : [[IDENTITY_HEADER, identityUri(identity)]]);
    this.#socket = socket;
    this.#host = host;
    this.#connection = host.transport.connect(this);
    socket.setNoDelay(true);
    socket.on('data', (chunk: Buffer) => this.#receive(chunk));
    socket.on('drain', () => this.wake());
    socket.on('end', () => {
      const { hasServedOneCall, isClosed } = this.#connection;
      if (!isClosed) this.parting = hasServedOneCall ? 'afterOneCall' : 'inOrder';
      host.scheduler.runUnlessLate(() => this.#connection.close());
    });
    socket.on('error', () => {
      this.parting = 'broken';
      socket.destroy();
    });
    socket.on('close', () => host.scheduler.runUnlessLate(() => this.destroy()));
    socket.resume();
  }

  wake(): void {
    if (this.#isAwake) return;
    this.#isAwake = true;
    this.#host.schedule(this);
  }

  flush(): void {
    const [socket, connection] = [this.#socket, this.#connection];
    if (socket.isPaused()) socket.resume();
    this.#inputBytes = 0;
    if (this.#isDismissed) connection.drain();
    while (connection.isClosed || (socket.writable && !socket.writableNeedDrain)) {
      const bytes = connection.takeOutput();
      if (bytes === null) break;
      const { taken } = connection.output;
      if (socket.writable) socket.write(bytes, () => taken?.end());
      const closure = connection.isClosed ? closureIn(bytes) : null;
      if (closure !== null) this.#host.onClosure(this.peer, closure);
    }
    connection.output.taken = null;
    this.#isAwake = false;
    if (!connection.isClosed || this.#hasEnded) return;
    this.#hasEnded = true;
    socket.end();
    // The last answers of a drain may take longer. Its caller has a time limit.
    if (!this.#isDraining)
      this.#linger = this.#host.clock.setTimer(LINGER_MS_MAX, () => this.destroy());
  }

  /** Sends GOAWAY after the calls that have arrived in this turn, and closes after the last open one. */
  readonly dismiss = (): void => {
    this.#isDismissed = true;
    this.wake();
  };

  drain(): Promise<void> {
    this.#isDraining = true;
    this.#connection.drain();
    return new Promise((resolve) => {
      if (this.#socket.writableFinished) resolve();
      else this.#socket.once('finish', resolve).once('close', resolve);
    });
  }

  destroy(): void {
    this.#hasEnded = true;
    this.#linger?.cancel();
    this.#socket.destroy();
    this.#connection.close();
  }

  #receive(chunk: Buffer): void {
    const { allowance, isClosed } = this.#connection;
    const nowMs = this.#host.clock.monotonicMs();
    if (this.#host.scheduler.defers(this.#socket, chunk, nowMs, this.#connection.user)) return;
    if (isClosed) this.#lingeredBytes += chunk.length;
    if (this.#lingeredBytes > LINGER_BYTES_MAX && !this.#isDraining) this.destroy();
    const isSliced = this.#isWasteful && chunk.length > SLICE_BYTES;
    allowance.resetsLeft = Math.min(allowance.resetsLeft, this.#resetsLeftMax);
    const leftCount = allowance.framesLeft + allowance.resetsLeft;
    const input = isSliced ? chunk.subarray(0, SLICE_BYTES) : chunk;
    this.#connection.receive(input, nowMs);
    this.#isWasteful =
      leftCount - allowance.framesLeft - allowance.resetsLeft >= WASTED_FRAME_COUNT;
    this.#resetsLeftMax = isSliced ? allowance.resetsLeft : Number.POSITIVE_INFINITY;
    this.#inputBytes += input.length - this.#connection.pacedBytes;
    if (!isSliced && !this.#isWasteful && this.#inputBytes < TURN_INPUT_BYTES) return;
    this.#socket.pause();
    if (isSliced) this.#socket.unshift(chunk.subarray(SLICE_BYTES));
    this.wake();
  }
}
