/** Asks the HTTP port of a local node. It uses a bare socket, because test suites often intercept `fetch` and `node:http`. */
import { connect } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';

const TIMEOUT_MS = 1_000;
const LEVEL_POLL_MS = 20;
/** A group never leaves the first level if its `feature-level` says so. */
const LEVEL_POLL_COUNT_MAX = 150;
const AT_FIRST_LEVEL = /^mqraft_feature_level 1$/m;

/** @param address `host:port` of the HTTP port */
export async function isReady(address: string): Promise<boolean> {
  return (await get(address, '/readyz')).startsWith('HTTP/1.1 200 ');
}

/**
 * A new broker group raises its feature level just after its first election. Until then it refuses ordered, delayed
 * and transactional messages, users and quotas.
 * @param addresses `host:port` of the HTTP ports
 */
export async function untilLevelRaised(addresses: readonly string[]): Promise<void> {
  for (let count = 0; count < LEVEL_POLL_COUNT_MAX; count++) {
    const answers = await Promise.all(addresses.map((address) => get(address, '/metrics')));
    if (!answers.some((answer) => AT_FIRST_LEVEL.test(answer))) return;
    await delay(LEVEL_POLL_MS);
  }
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
