/** Answers `GET /readyz` and `GET /livez` on the name server's one port. Like a broker's probes, they need no TLS. */
import type { Duplex } from 'node:stream';
import { firstBytes } from '../io/first-bytes.ts';
import type { ConnectionAcceptor } from '../io/grpc-server.ts';
import { PROBE_SILENCE_MS_MAX } from './limits.ts';

/** @param whyNotReady returns null if the name server is ready */
export function withProbes(
  acceptor: ConnectionAcceptor,
  whyNotReady: () => string | null,
): ConnectionAcceptor {
  return {
    open: (...given) => {
      const inner = acceptor.open(...given);
      const waiting = new Set<Duplex>();
      return {
        receive: (connection) => {
          waiting.add(connection);
          connection.once('close', () => waiting.delete(connection));
          // A `close` event follows each error. Without a listener, the error would end the process.
          connection.on('error', () => {});
          firstBytes(connection, PROBE_SILENCE_MS_MAX, (bytes) => {
            waiting.delete(connection);
            const path = /^GET ([^ ?]*)/.exec(
              bytes.toString('latin1', 0, REQUEST_LINE_SIZE_BYTES),
            )?.[1];
            if (path === undefined) inner.receive(connection);
            else
              connection.resume().end(responseTo(path, whyNotReady()), () => connection.destroy());
          });
        },
        close: () => {
          inner.close();
          for (const connection of waiting) connection.destroy();
        },
      };
    },
  };
}

/** Enough for the method and the known paths. */
const REQUEST_LINE_SIZE_BYTES = 32;

function responseTo(path: string, whyNotReady: string | null): string {
  if (path === '/livez') return response('200 OK', 'ok');
  if (path !== '/readyz') return response('404 Not Found', 'A name server has /livez and /readyz.');
  if (whyNotReady === null) return response('200 OK', 'ready');
  return response('503 Service Unavailable', whyNotReady);
}

function response(status: string, text: string): string {
  const headers = `Content-Type: text/plain\r\nContent-Length: ${text.length + 1}\r\nConnection: close`;
  return `HTTP/1.1 ${status}\r\n${headers}\r\n\r\n${text}\n`;
}
