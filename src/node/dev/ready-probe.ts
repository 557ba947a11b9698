/** Asks a local node's `/readyz`. It uses a bare socket, because test suites often intercept `fetch` and `node:http`. */
import { connect } from 'node:net';

const TIMEOUT_MS = 1_000;

/** @param address `host:port` of the HTTP port */
export function isReady(address: string): Promise<boolean> {
  const { hostname, port } = new URL(`http://${address}`);
  return new Promise((resolve) => {
    let answer = '';
    const socket = connect(Number(port), hostname).setEncoding('latin1');
    socket.setTimeout(TIMEOUT_MS, () => socket.destroy());
    socket.on('data', (text: string) => {
      answer += text;
    });
    socket.on('error', () => resolve(false));
    socket.on('close', () => resolve(answer.startsWith('HTTP/1.1 200 ')));
    socket.write(`GET /readyz HTTP/1.1\r\nHost: ${address}\r\nConnection: close\r\n\r\n`);
  });
}
