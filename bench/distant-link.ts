/** A TCP relay that behaves like a long line: each way has a delay and a rate, which all connections share. */
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import type { Owner } from '../test/interop/helpers/owner.ts';

export interface Line {
  /** One way. */
  delayMs: number;
  readonly bytesPerSecond: number;
}

export interface DistantLink {
  readonly address: string;
  /** Towards the target. */
  carriedBytes(): number;
}

/** The relay reads without a limit, so only the sender's own window bounds what is on the way. */
class Way {
  carriedBytes = 0;
  readonly #line: Line;
  readonly #underWay: { readonly dueMs: number; readonly to: Socket; readonly bytes: Buffer }[] =
    [];
  #freeAtMs = 0;

  constructor(line: Line) {
    this.#line = line;
  }

  carry(bytes: Buffer, to: Socket): void {
    const { delayMs, bytesPerSecond } = this.#line;
    const fromMs = Math.max(this.#freeAtMs, performance.now());
    this.#freeAtMs = fromMs + (1000 * bytes.length) / bytesPerSecond;
    this.carriedBytes += bytes.length;
    if (this.#underWay.push({ dueMs: this.#freeAtMs + delayMs, to, bytes }) === 1) this.#deliver();
  }

  #deliver(): void {
    for (let next = this.#underWay[0]; next !== undefined; next = this.#underWay[0]) {
      const leftMs = next.dueMs - performance.now();
      if (leftMs > 0) {
        setTimeout(() => this.#deliver(), leftMs);
        return;
      }
      this.#underWay.shift();
      next.to.write(next.bytes);
    }
  }
}

/** @param target `host:port` @param line read for each piece, so its delay may be raised later */
export async function openLink(owner: Owner, target: string, line: Line): Promise<DistantLink> {
  const [host = '', port] = target.split(':');
  const [there, back] = [new Way(line), new Way(line)];
  const sockets = new Set<Socket>();
  const server = createServer({ noDelay: true }, (caller) => {
    const node = connect({ host, port: Number(port), noDelay: true });
    for (const socket of [caller, node]) {
      sockets.add(socket);
      // A node may be killed at any moment; `close` follows.
      socket.on('error', () => {});
      socket.on('close', () => {
        for (const each of [caller, node]) sockets.delete(each.destroy());
      });
    }
    caller.on('data', (bytes: Buffer) => there.carry(bytes, node));
    node.on('data', (bytes: Buffer) => back.carry(bytes, caller));
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  owner.after(async () => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { address, carriedBytes: () => there.carriedBytes };
}
