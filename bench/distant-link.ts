/** A TCP relay that behaves like a long line: each way has a delay and a rate, which all connections share. */
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { NodeClock } from '../src/io/node/node-clock.ts';
import type { Owner } from '../test/interop/helpers/owner.ts';
import { type LineShape, LongLine } from '../test/memory/long-line.ts';

export interface DistantLink {
  readonly address: string;
  /** At the target. */
  arrivedBytes(): number;
}

/** @param target `host:port` */
export async function openLink(
  owner: Owner,
  target: string,
  shape: LineShape,
): Promise<DistantLink> {
  const [host = '', port] = target.split(':');
  const clock = new NodeClock();
  const [there, back] = [new LongLine(clock, shape), new LongLine(clock, shape)];
  let arrivedBytes = 0;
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
    caller.on('data', (bytes: Buffer) =>
      there.carry(bytes.length, () => {
        arrivedBytes += bytes.length;
        node.write(bytes);
      }),
    );
    node.on('data', (bytes: Buffer) => back.carry(bytes.length, () => caller.write(bytes)));
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  owner.after(async () => {
    server.close();
    for (const line of [there, back]) line.clear();
    for (const socket of sockets) socket.destroy();
  });
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { address, arrivedBytes: () => arrivedBytes };
}
