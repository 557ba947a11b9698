/** Drives yardstick-server.ts: what this machine can do at all with durable 1 KiB frames. */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type LoadPlan, type LoadResult, runLoad } from './load.ts';
import { withServer } from './server-process.ts';

/** Answered requests are dropped from the front of the queue in batches of this many. */
const WAITING_TRIM_COUNT = 65_536;

export async function measureYardstick(
  plans: readonly LoadPlan[],
  frameSizeBytes: number,
): Promise<readonly LoadResult[]> {
  const directory = mkdtempSync(join(tmpdir(), 'mq-raft-yardstick-'));
  const args = [join(directory, 'file'), String(frameSizeBytes)];
  try {
    return await withServer('yardstick-server', args, async (port) => {
      const results: LoadResult[] = [];
      for (const plan of plans) results.push(await measure(port, plan, frameSizeBytes));
      return results;
    });
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

async function measure(port: number, plan: LoadPlan, frameSizeBytes: number): Promise<LoadResult> {
  const socket = connect(port, '127.0.0.1');
  socket.setNoDelay(true);
  await once(socket, 'connect');
  const frame = Buffer.alloc(frameSizeBytes, 7);
  const waiting: (() => void)[] = [];
  let oldest = 0;
  socket.on('data', (answers) => {
    for (let i = 0; i < answers.length; i++) waiting[oldest++]!();
    if (oldest > WAITING_TRIM_COUNT) {
      waiting.splice(0, oldest);
      oldest = 0;
    }
  });
  const result = await runLoad(plan, () => {
    socket.write(frame);
    return new Promise<void>((resolve) => waiting.push(resolve));
  });
  socket.destroy();
  return result;
}
