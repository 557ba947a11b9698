/** Free ports of this machine, found by listening on them for a moment. */
import { once } from 'node:events';
import { createServer } from 'node:net';
import { PORT_MAX } from '../../base/port.ts';

/** Ports tried above the preferred one. */
const TRY_COUNT_MAX = 1_000;

/** True when a server could listen there now. */
export function isPortFree(host: string, port: number): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.once('error', (error: NodeJS.ErrnoException) => {
      // In use, or a privileged port.
      if (error.code === 'EADDRINUSE' || error.code === 'EACCES') resolve(false);
      else reject(error);
    });
    server.listen({ host, port, exclusive: true }, () => server.close(() => resolve(true)));
  });
}

/** Free ports chosen by the system. All stay bound until the last is known, so they differ. */
export async function freePorts(host: string, count: number): Promise<readonly number[]> {
  const servers = Array.from({ length: count }, () => createServer());
  const ports: number[] = [];
  try {
    for (const server of servers) {
      await once(server.listen({ host, port: 0, exclusive: true }), 'listening');
      const address = server.address();
      if (address !== null && typeof address === 'object') ports.push(address.port);
    }
  } finally {
    await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  }
  return ports;
}

/**
 * Returns each preferred port if it is free, else the next free port that is not in the list. So one taken port moves
 * only one listener.
 */
export async function choosePorts(
  host: string,
  preferred: readonly number[],
): Promise<readonly number[]> {
  const reserved = new Set(preferred);
  const chosen: number[] = [];
  for (const port of preferred) {
    const isFirst = !chosen.includes(port);
    if (isFirst && (await isPortFree(host, port))) {
      chosen.push(port);
      continue;
    }
    chosen.push(await nextFree(host, port, reserved));
  }
  return chosen;
}

async function nextFree(host: string, after: number, reserved: Set<number>): Promise<number> {
  const last = Math.min(after + TRY_COUNT_MAX, PORT_MAX);
  for (let port = after + 1; port <= last; port++) {
    if (reserved.has(port) || !(await isPortFree(host, port))) continue;
    reserved.add(port);
    return port;
  }
  throw new Error(`No free port on ${host} from ${after} to ${last}`);
}
