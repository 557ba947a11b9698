/** Accepts connections without reading from them, so that another process can take them over. */
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';

/**
 * Listens on every address of the host, as gRPC does, and needs one of them.
 *
 * @param onError a connection could not be accepted; the listener goes on
 * @returns the function that stops listening
 * @throws the system's error
 */
export async function listenUnread(
  at: { readonly host: string; readonly port: number } | { readonly fd: number },
  take: (connection: Socket) => void,
  onError: (error: Error) => void,
): Promise<() => void> {
  const found = 'fd' in at ? [] : await lookup(at.host, { all: true });
  const places = 'fd' in at ? [at] : found.map(({ address }) => ({ ...at, host: address }));
  const outcomes = await Promise.allSettled(
    places.map(async (place) => {
      const server = createServer({ pauseOnConnect: true }, take).listen(place);
      await once(server, 'listening');
      return server.on('error', onError);
    }),
  );
  const servers = outcomes.flatMap((each) => (each.status === 'fulfilled' ? each.value : []));
  if (servers.length === 0) throw outcomes.find((each) => each.status === 'rejected')?.reason;
  return () => {
    for (const server of servers) server.close();
  };
}
