/** A transport with a small service, and clients that reach it without sockets or clocks. */
import type { Connection } from '../../src/rpc/http2/connection.ts';
import { TICK_MS } from '../../src/rpc/http2/limits.ts';
import type { Method, Service } from '../../src/rpc/http2/service.ts';
import { Transport } from '../../src/rpc/http2/transport.ts';
import { inflateMessage } from '../../src/rpc/inflate.ts';
import { call, type Fields, GREETING, Heard, PONG } from './wire.ts';

export type ServedCall = Parameters<Method['serve']>[0];

export const SIGNED: Fields = [['authorization', 'right']];

/** Messages are their bytes. The text `bad` is malformed. */
export function methodOf(kind: Method['kind'], serve: Method['serve']): Method {
  const decode = (bytes: Buffer): Buffer => {
    if (bytes.length === 3 && bytes.toString() === 'bad') throw new Error('malformed');
    return bytes;
  };
  return { kind, decode, encode: (bytes) => bytes as Buffer, serve };
}

export function echoEach(served: ServedCall): void {
  served.read((request) => {
    if (request === null) return served.end();
    served.write(request);
    echoEach(served);
  });
}

/** `/echo` and `/chat` answer each request with itself. The test answers the calls of `/hold` and `/listen`. */
export class Rig {
  readonly transport: Transport;
  readonly served: ServedCall[] = [];
  readonly bugs: unknown[] = [];
  nowMs = 0;
  readonly #clients: RigClient[] = [];

  constructor(changes: Partial<Service> = {}, bounds?: ConstructorParameters<typeof Transport>[1]) {
    const noting = (kind: Method['kind'], serve: Method['serve'] = () => {}) =>
      methodOf(kind, (served) => {
        this.served.push(served);
        serve(served);
      });
    const echo = noting('unary', (served) => {
      served.write(served.request);
      served.end();
    });
    this.transport = new Transport(
      {
        methods: new Map([
          ['/echo', echo],
          ['/chat', noting('duplex', echoEach)],
          ['/hold', noting('serverStream')],
          ['/listen', noting('duplex')],
        ]),
        metadataNames: ['authorization', 'x-name'],
        userOf: ({ metadata }) =>
          metadata.get('authorization')[0] === 'right'
            ? (metadata.get('x-name')[0] ?? 'user')
            : null,
        onUnauthenticatedEnd: () => {},
        onUnread: () => {},
        inflate: inflateMessage,
        onBug: (error) => this.bugs.push(error),
        ...changes,
      },
      bounds,
    );
  }

  stranger(greeting: Buffer = GREETING): RigClient {
    const client = new RigClient(this);
    this.#clients.push(client);
    return client.say(greeting);
  }

  /** An authenticated connection. It has used stream 1. */
  user(): RigClient {
    return this.stranger().say(call(1, '/echo', '', SIGNED));
  }

  /** @param answersPings false: the clients are silent */
  pass(ms: number, answersPings = true): void {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs;) {
      this.nowMs += TICK_MS;
      this.transport.tick(this.nowMs);
      for (const client of this.#clients) {
        if (answersPings) client.say(PONG);
        else client.listen();
      }
    }
  }
}

export class RigClient {
  readonly heard = new Heard();
  readonly connection: Connection;
  /** False: the socket is full. */
  isReading = true;
  onWake: () => void = () => {};
  readonly #rig: Rig;

  constructor(rig: Rig) {
    this.#rig = rig;
    const metadata = new Map([['x-fixed', 'by the server']]);
    const wake = () => this.onWake();
    this.connection = rig.transport.connect({ peer: '10.0.0.1:5', metadata, wake });
  }

  get heldBytes(): number {
    return this.connection.allowance.heldBytes;
  }

  say(...chunks: readonly Buffer[]): this {
    for (const chunk of chunks) this.connection.receive(chunk, this.#rig.nowMs);
    return this.listen();
  }

  listen(): this {
    while (this.isReading) {
      const bytes = this.connection.takeOutput();
      if (bytes === null) break;
      this.heard.add(bytes);
    }
    return this;
  }

  /** Resolves when the stream has ended. */
  async answered(id: number): Promise<void> {
    while (!this.listen().heard.stream(id).isEnded) {
      await new Promise<void>((resolve) => {
        this.onWake = resolve;
      });
    }
  }
}
