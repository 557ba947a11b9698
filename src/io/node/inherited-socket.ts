/**
 * Socket activation by systemd (sd_listen_fds(3)): file descriptors from 3 on, described by three environment
 * variables.
 */
import { createServer } from 'node:net';
import { FatalError } from '../../base/errors.ts';
import type { InheritedSocket } from '../inherited-socket.ts';

const FIRST_FD = 3;
const NAME = 'grpc';

/**
 * Picks the only socket, or among several the one named `grpc`.
 *
 * @returns null if none was passed to this process
 * @throws FatalError if there are several and none has that name
 */
export function inheritedFd(
  variables: Readonly<Record<string, string | undefined>>,
  pid: number,
): number | null {
  // Child processes inherit the variables, but only the process that they name got the sockets.
  if (variables['LISTEN_PID'] !== String(pid)) return null;
  const count = Number(variables['LISTEN_FDS'] ?? '0');
  if (!Number.isSafeInteger(count) || count < 1) return null;
  const names = (variables['LISTEN_FDNAMES'] ?? '').split(':');
  const at = names.indexOf(NAME);
  if (at >= 0 && at < count) return FIRST_FD + at;
  if (count === 1) return FIRST_FD;
  throw new FatalError(
    'badConfiguration',
    `${count} listening sockets were handed over (LISTEN_FDS), and none is named ${NAME} ` +
      `(LISTEN_FDNAMES is "${names.join(':')}"). Add FileDescriptorName=${NAME} to the socket unit for ` +
      'RocketMQ 5 clients.',
  );
}

export function inheritSocket(fd: number): InheritedSocket {
  const server = createServer();
  return {
    accept: (take) =>
      new Promise((resolve, reject) => {
        server.on('connection', take);
        server.once('error', (error) => {
          const message = `Inherited file descriptor ${fd} is not a listening socket: ${error.message}`;
          reject(new FatalError('badConfiguration', message, { cause: error }));
        });
        server.listen({ fd }, () => {
          const address = server.address();
          if (address === null || typeof address === 'string') {
            const message = `Inherited file descriptor ${fd} is not a TCP socket. Give ListenStream a port.`;
            reject(new FatalError('badConfiguration', message));
            return;
          }
          const { address: ip, family, port } = address;
          resolve(family === 'IPv6' ? `[${ip}]:${port}` : `${ip}:${port}`);
        });
      }),
    close: () => {
      server.close();
    },
  };
}
