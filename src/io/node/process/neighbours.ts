/**
 * Lets the processes of one machine tell each other one line of text. Each listens on a numbered abstract socket
 * (Linux unix(7)) and connects to the others when it starts. Such sockets need no file, belong to a network namespace,
 * and vanish with their process, so there is no timer and nothing to clean up.
 *
 * Every local user can reach them. What is heard may tune a process, and must never decide anything.
 */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';
import type { Clock } from '../../clock.ts';

const SLOT_COUNT = 64;
/** Two processes that start together connect twice. */
const CONNECTIONS_MAX = 2 * SLOT_COUNT;
const LINE_LENGTH_MAX = 1_024;
/** A socket's name has at most 107 bytes. */
const HASH_LENGTH = 32;

export interface Heard {
  readonly line: string;
  /** By this process's monotonic clock. */
  readonly atMs: number;
}

export class Neighbours {
  readonly #clock: Clock;
  readonly #links = new Map<Socket, Heard | null>();
  #server: Server | null = null;
  #line: string | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @param name equal for the processes that should meet @returns why this process stays alone; null if it has joined */
  async join(name: string): Promise<string | null> {
    if (process.platform !== 'linux') return 'it needs Linux';
    const hash = createHash('sha256').update(name).digest('hex').slice(0, HASH_LENGTH);
    const paths = Array.from({ length: SLOT_COUNT }, (_, slot) => `\0mq-raft/${hash}/${slot}`);
    for (const path of paths) {
      const server = createServer((socket) => this.#adopt(socket)).unref();
      server.maxConnections = CONNECTIONS_MAX;
      try {
        await once(server.listen(path), 'listening');
      } catch (error) {
        if (!(error instanceof Error && 'code' in error)) throw error;
        if (error.code === 'EADDRINUSE') continue;
        return String(error.code);
      }
      // A failed accept costs only that neighbour.
      server.on('error', () => {});
      this.#server = server;
      for (const other of paths) if (other !== path) this.#adopt(connect(other));
      return null;
    }
    return `${SLOT_COUNT} processes have joined already`;
  }

  /** The last line on each connection. A neighbour may appear twice. */
  get heard(): readonly Heard[] {
    return [...this.#links.values()].filter((each) => each !== null);
  }

  /** Replaces the last line, also for neighbours that come later. */
  tell(line: string): void {
    this.#line = line;
    for (const socket of this.#links.keys()) this.#send(socket);
  }

  close(): void {
    this.#server?.close();
    for (const socket of this.#links.keys()) socket.destroy();
  }

  #adopt(socket: Socket): void {
    let rest = '';
    this.#links.set(socket, null);
    socket.unref().setEncoding('utf8');
    // The slot is empty, or its process has ended. `close` follows.
    socket.on('error', () => {});
    socket.on('close', () => this.#links.delete(socket));
    socket.on('drain', () => this.#send(socket));
    socket.on('data', (text: string) => {
      const lines = (rest + text).split('\n');
      rest = lines.pop() ?? '';
      const line = lines.at(-1);
      if (Math.max(rest.length, line?.length ?? 0) > LINE_LENGTH_MAX) socket.destroy();
      else if (line !== undefined)
        this.#links.set(socket, { line, atMs: this.#clock.monotonicMs() });
    });
    this.#send(socket);
  }

  /** A neighbour that has stopped reading gets the last line when it reads again. */
  #send(socket: Socket): void {
    if (this.#line !== null && !socket.writableNeedDrain) socket.write(`${this.#line}\n`);
  }
}
