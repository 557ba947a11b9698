/**
 * Preloaded into a broker. The file TURN_METER gets each new maximum of the bytes of a connection that the broker has handled in one turn of
 * its event loop. Every other client waits for that work.
 */
import { appendFileSync } from 'node:fs';
import { Socket } from 'node:net';

const { emit } = Socket.prototype;
const ofTurn = new Map<Socket, number>();
const mostBytes = new WeakMap<Socket, number>();

function count(socket: Socket, sizeBytes: number): void {
  if (ofTurn.size === 0) setImmediate(() => ofTurn.clear());
  const totalBytes = (ofTurn.get(socket) ?? 0) + sizeBytes;
  ofTurn.set(socket, totalBytes);
  if (totalBytes <= (mostBytes.get(socket) ?? 0)) return;
  mostBytes.set(socket, totalBytes);
  appendFileSync(process.env['TURN_METER']!, ` ${totalBytes}`);
}

if (process.argv[1]?.includes('broker')) {
  Socket.prototype.emit = function (this: Socket, ...event: unknown[]): boolean {
    const [name, chunk] = event;
    if (name === 'data' && Buffer.isBuffer(chunk)) count(this, chunk.length);
    return Reflect.apply(emit, this, event);
  };
}
