/** Requests in NATS's text protocol, with as little client work as classic-sender.ts does. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';

const REQUEST_MS_MAX = 3_000;

export class NatsClient {
  readonly #socket: Socket;
  readonly #pending = new Map<number, (reply: string) => void>();
  #requestCount = 0;
  #unread = '';
  #unsent = '';

  static async open(port: number): Promise<NatsClient> {
    const socket = connect({ host: '127.0.0.1', port, noDelay: true }).setEncoding('latin1');
    await once(socket, 'data');
    socket.write('CONNECT {"verbose":false,"headers":true}\r\nSUB reply.* 1\r\n');
    return new NatsClient(socket);
  }

  private constructor(socket: Socket) {
    this.#socket = socket.on('data', (text: string) => this.#read(text));
    socket.setTimeout(REQUEST_MS_MAX).on('timeout', () => {
      for (const resolve of this.#pending.values()) resolve('{"error":"no reply"}');
      this.#pending.clear();
    });
  }

  /** Each request has an id of its own, which JetStream checks for duplicates. @param body ASCII */
  request(subject: string, body: string): Promise<string> {
    const number = this.#requestCount++;
    const header = `NATS/1.0\r\nNats-Msg-Id: ${number}\r\n\r\n`;
    const sizes = `${header.length} ${header.length + body.length}`;
    if (this.#unsent === '') process.nextTick(() => this.#flush());
    this.#unsent += `HPUB ${subject} reply.${number} ${sizes}\r\n${header}${body}\r\n`;
    return new Promise((resolve) => this.#pending.set(number, resolve));
  }

  close(): void {
    this.#socket.destroy();
  }

  #flush(): void {
    this.#socket.write(this.#unsent, 'latin1');
    this.#unsent = '';
  }

  /** Replies of JetStream are one line of JSON. */
  #read(text: string): void {
    const all = this.#unread + text;
    let end = 0;
    for (const found of all.matchAll(/^(?:PING|MSG reply\.(\d+) .*\r\n(.*))\r\n/gm)) {
      const [whole, number, reply] = found;
      end = found.index + whole.length;
      if (reply === undefined) this.#socket.write('PONG\r\n');
      else {
        this.#pending.get(Number(number))?.(reply);
        this.#pending.delete(Number(number));
      }
    }
    this.#unread = all.slice(end);
  }
}
