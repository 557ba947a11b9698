/**
 * Ports for test servers. A port that was merely free a moment ago can be taken by a parallel test or an
 * outgoing connection while its server starts or restarts. So a test process claims a block below the
 * kernel's ephemeral range, by listening on the block's first port until it exits.
 */
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { assert } from '../../../src/base/assert.ts';
import { isPortFree } from '../../../src/io/node/ports.ts';

const HOST = '127.0.0.1';
const FIRST_PORT = 12_000;
const BLOCK_SIZE = 50;
const BLOCK_COUNT = 380;

/** @returns consecutive ports that no other test uses */
export async function reservePorts(count = BLOCK_SIZE - 1): Promise<readonly number[]> {
  assert(count < BLOCK_SIZE, 'the ports fit in one block');
  const start = randomInt(BLOCK_COUNT);
  for (let tried = 0; tried < BLOCK_COUNT; tried++) {
    const guard = FIRST_PORT + ((start + tried) % BLOCK_COUNT) * BLOCK_SIZE;
    if (!(await claim(guard))) continue;
    const ports = Array.from({ length: count }, (_, i) => guard + 1 + i);
    const free = await Promise.all(ports.map((port) => isPortFree(HOST, port)));
    if (!free.includes(false)) return ports;
  }
  throw new Error('All blocks of test ports are in use');
}

async function claim(port: number): Promise<boolean> {
  try {
    await once(createServer().listen(port, HOST).unref(), 'listening');
    return true;
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'EADDRINUSE') return false;
    throw error;
  }
}
