/** Asks the HTTP port of a local node. It uses a bare socket, because test suites often intercept `fetch` and `node:http`. */
import { connect } from 'node:net';

const TIMEOUT_MS = 1_000;

/** @param address `host:port` of the HTTP port */
export async function isReady(address: string): Promise<boolean> {
  return (await get(address, '/readyz')).startsWith('HTTP/1.1 200 ');
}

/** @returns the response with its head; empty if the node does not answer */
function get(address: string, path: string): Promise<string> {
  const { hostname, port } = new URL(`http://${address}`);
  return new Promise((resolve) => {
    let answer = '';
    const socket = connect(Number(port), hostname).setEncoding('latin1');
    socket.setTimeout(TIMEOUT_MS, () => socket.destroy());
    socket.on('data', (text: string) => {
      answer += text;
    });
    socket.on('error', () => resolve(''));
    socket.on('close', () => resolve(answer));
    socket.write(`GET ${path} HTTP/1.1\r\nHost: ${address}\r\nConnection: close\r\n\r\n`);
  });
}
