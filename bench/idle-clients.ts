/**
 * `node dist/bench/idle-clients.js [COUNT]`: what classic clients that are connected and do nothing cost a broker. Each says
 * every 30 s that it lives, as they do. Needs about COUNT file descriptors for this process, and as many for the broker.
 */
import { connect, type Socket } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { REQUEST_CODE } from '../src/protocol/remoting/codes.ts';
import { encodeFrames, type Frame, FrameReader } from '../src/protocol/remoting/frame.ts';
import { TestCluster } from '../test/interop/helpers/test-cluster.ts';
import { cpuSecondsOf, ownBytesOf } from './process-stats.ts';

const KIB = 1024;
const MIB = 1024 * KIB;
const OPENED_TOGETHER = 500;
const HEARTBEAT_PERIOD_MS = 30_000;
const SETTLING_MS = 5_000;

const count = Number(process.argv[2] ?? 10_000);

function heartbeatOf(opaque: number): Uint8Array {
  const group = { groupName: `consumers-${opaque % 100}`, messageModel: 'CLUSTERING' };
  const subscription = { topic: 'bench', subString: '*', subVersion: 1, expressionType: 'TAG' };
  const body = JSON.stringify({
    clientID: `10.0.0.1@${opaque}`,
    consumerDataSet: [{ ...group, subscriptionDataSet: [subscription] }],
    producerDataSet: [{ groupName: 'producers' }],
  });
  const frame: Frame = {
    code: REQUEST_CODE.heartbeat,
    opaque,
    isResponse: false,
    isOneway: false,
    form: 'json',
    language: 'JAVA',
    version: 479,
    remark: null,
    fields: new Map(),
    body: Buffer.from(body),
  };
  return Buffer.concat(encodeFrames([frame]));
}

/** Resolves when the broker has answered. */
function heartbeat(socket: Socket, number: number): Promise<void> {
  return new Promise((resolve, reject) => {
    const reader = new FrameReader();
    const onClose = (): void => reject(new Error(`Connection ${number} was closed`));
    const onData = (piece: Buffer): void => {
      const answer = reader.push(piece).find(({ isResponse }) => isResponse);
      if (answer === undefined) return;
      socket.off('data', onData).off('close', onClose).resume();
      if (answer.code === 0) resolve();
      else reject(new Error(answer.remark ?? `Code ${answer.code}`));
    };
    socket.on('data', onData).once('close', onClose).write(heartbeatOf(number));
  });
}

async function open(address: string, number: number): Promise<Socket> {
  const [host = '', port] = address.split(':');
  const socket = connect(Number(port), host);
  await new Promise((resolve, reject) => socket.once('connect', resolve).once('error', reject));
  await heartbeat(socket, number);
  return socket;
}

const cluster = await TestCluster.start({ nodeCount: 1 });
try {
  const [node] = cluster.nodes;
  const pid = cluster.pidOf(node!.nodeId);
  const sockets: Socket[] = [];
  const before = ownBytesOf(pid);
  while (sockets.length < count) {
    const from = sockets.length;
    const length = Math.min(OPENED_TOGETHER, count - from);
    const opened = Array.from({ length }, (_, i) => open(node!.remoting, from + i));
    sockets.push(...(await Promise.all(opened)));
  }
  await delay(SETTLING_MS);
  const [after, cpuBefore] = [ownBytesOf(pid), cpuSecondsOf(pid)];
  for (let at = 0; at < count; at += OPENED_TOGETHER) {
    const together = sockets.slice(at, at + OPENED_TOGETHER);
    await Promise.all(together.map((socket, i) => heartbeat(socket, at + i)));
  }
  const cpuSeconds = cpuSecondsOf(pid) - cpuBefore;
  const share = (100 * 1000 * cpuSeconds) / HEARTBEAT_PERIOD_MS;
  console.log(
    `${count} clients: ${(before / MIB).toFixed(0)} MiB before, ${(after / MIB).toFixed(0)} MiB with them, ` +
      `${((after - before) / count / KIB).toFixed(1)} KiB each; their heartbeats take ${share.toFixed(1)} % of a core`,
  );
  for (const socket of sockets) socket.destroy();
} finally {
  await cluster.close();
}
