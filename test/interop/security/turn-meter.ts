/**
 * Preloaded into a broker. The file TURN_METER holds the most bytes of one connection that the broker has handled in one turn of
 * its event loop. Every other client waits for that work.
 */
import { appendFileSync } from 'node:fs';
import { Socket } from 'node:net';

const { emit } = Socket.prototype;
const ofTurn = new Map<Socket, number>();
let mostBytes = 0;

function count(socket: Socket, sizeBytes: number): void {
  if (ofTurn.size === 0) setImmediate(() => ofTurn.clear());
  const totalBytes = (ofTurn.get(socket) ?? 0) + sizeBytes;
  ofTurn.set(socket, totalBytes);
  if (totalBytes <= mostBytes) return;
  mostBytes = totalBytes;
  appendFileSync(process.env['TURN_METER']!, ` ${mostBytes}`);
}

if (process.argv[1]?.includes('broker')) {
  Socket.prototype.emit = function (this: Socket, ...event: unknown[]): boolean {
    const [name, chunk] = event;
    if (name === 'data' && Buffer.isBuffer(chunk)) count(this, chunk.length);
    return Reflect.apply(emit, this, event);
  };
}
