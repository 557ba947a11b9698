/**
 * A socket in the directory of a local cluster, through which `mq-raft prove` has nodes killed, paused and restored. A
 * request is a line such as `kill n1`, and its answer an empty line or a failure. When a connection ends, even by a crash,
 * the supervisor restores every node that was broken through it.
 */
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { join, relative } from 'node:path';
import { createInterface } from 'node:readline';
import type { DevControl } from '../../cli/invocation/environment.ts';

const SOCKET_FILE = 'dev.sock';
/** The system silently cuts longer paths of sockets. */
const PATH_SIZE_BYTES_MAX = 100;

/** @returns a clause describing the failure; null on success */
export type Obey = (action: string, nodeId: string) => Promise<string | null>;

function socketPath(directory: string): string | null {
  const path = join(directory, SOCKET_FILE);
  const paths = [path, `./${relative(process.cwd(), path)}`];
  return paths.find((each) => Buffer.byteLength(each) <= PATH_SIZE_BYTES_MAX) ?? null;
}

/** The cluster runs without the socket if its directory cannot have one. @returns the function that closes it */
export function serveDevControl(
  directory: string,
  obey: Obey,
  say: (line: string) => void,
): () => void {
  const path = socketPath(directory);
  if (path === null) return () => {};
  const sockets = new Set<Socket>();
  const serve = async (socket: Socket): Promise<void> => {
    const broken = new Set<string>();
    sockets.add(socket);
    for await (const line of linesOf(socket)) {
      const [action = '', nodeId = ''] = line.split(' ');
      if (action === 'restore') broken.delete(nodeId);
      else broken.add(nodeId);
      socket.write(`${(await obey(action, nodeId)) ?? ''}\n`);
    }
    sockets.delete(socket);
    await Promise.all([...broken].map((nodeId) => obey('restore', nodeId)));
  };
  rmSync(path, { force: true });
  // Only a bug rejects, and ends the process.
  const server = createServer((socket) => void serve(socket));
  server.on('error', ({ message }) => say(`\`prove\` cannot break these nodes: ${message}`));
  server.listen(path);
  return () => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
}

/** Ends when the connection does, for whatever reason. */
function linesOf(socket: Socket): AsyncIterableIterator<string> {
  const lines = createInterface({ input: socket });
  const iterator = lines[Symbol.asyncIterator]();
  // An error is followed by `close`. Without its listener, readline would throw it into the loop.
  socket.removeAllListeners('error').on('error', () => {});
  socket.on('close', () => lines.close());
  return iterator;
}

/** @returns null if no supervisor listens there */
export async function openDevControl(directory: string): Promise<DevControl | null> {
  const path = socketPath(directory);
  if (path === null) return null;
  const socket = connect(path);
  try {
    await once(socket, 'connect');
  } catch (error) {
    if (!(error instanceof Error && 'code' in error)) throw error;
    return null;
  }
  const answers = linesOf(socket);
  return {
    ask: async (action, nodeId) => {
      socket.write(`${action} ${nodeId}\n`);
      const { done, value } = await answers.next();
      return done ? '`mq-raft dev` has ended' : value || null;
    },
    close: () => void socket.destroy(),
  };
}
