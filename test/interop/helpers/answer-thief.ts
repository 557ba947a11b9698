/** A way to a server on which one answer can get lost: its bytes are taken, and the connection breaks. */
import { connect, createServer, type Server, type Socket } from 'node:net';
import type { Owner } from './owner.ts';

export class AnswerThief {
  /** How many answers were taken. */
  takenCount = 0;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  #wanted: string | null = null;

  private constructor(server: Server) {
    this.#server = server;
  }

  /** @param target asked at each connection: `host:port` */
  static async open(owner: Owner, target: () => string): Promise<AnswerThief> {
    const thief: AnswerThief = new AnswerThief(
      createServer((client) => thief.#pass(client, target())),
    );
    await new Promise<void>((resolve) => thief.#server.listen(0, '127.0.0.1', resolve));
    owner.after(async () => {
      for (const socket of thief.#sockets) socket.destroy();
      await new Promise((resolve) => thief.#server.close(resolve));
    });
    return thief;
  }

  get address(): string {
    const address = this.#server.address();
    if (address === null || typeof address === 'string') throw new Error('It does not listen');
    return `127.0.0.1:${address.port}`;
  }

  /** The next answer that holds the text does not arrive. */
  takeNext(text: string): void {
    this.#wanted = text;
  }

  #pass(client: Socket, target: string): void {
    const [host, port] = target.split(':');
    const server = connect(Number(port), host);
    for (const socket of [client, server]) {
      this.#sockets.add(socket);
      // Each side hears of the end of the other; an error is such an end.
      socket.on('error', () => undefined);
      socket.on('close', () => {
        this.#sockets.delete(socket);
        client.destroy();
        server.destroy();
      });
    }
    client.on('data', (bytes) => server.write(bytes));
    server.on('data', (bytes: Buffer) => {
      if (this.#wanted === null || !bytes.includes(this.#wanted)) {
        client.write(bytes);
        return;
      }
      this.#wanted = null;
      this.takenCount++;
      client.destroy();
    });
  }
}
