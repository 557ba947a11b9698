/**
 * One user opens ten times its share at the leader of three real brokers with a capped heap. Another user sends through both
 * ports all the while, and the leader keeps its term.
 */
import { equal, ok } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { after, before, suite, type TestContext, test } from 'node:test';
import { KIB, MIB } from '../../../src/base/sizes.ts';
import { LEADER_SHARES } from '../../../src/broker/common/limits/consume.ts';
import { CLASSIC_SHARES, REMOTING_LIMITS } from '../../../src/broker/front/classic/limits.ts';
import { CLIENT_STREAMS } from '../../../src/broker/front/grpc/limits.ts';
import { REQUEST_CODE } from '../../../src/protocol/remoting/codes.ts';
import { encodeFrames, type Frame } from '../../../src/protocol/remoting/frame.ts';
import { FRAME_LIMITS } from '../../../src/protocol/remoting/limits.ts';
import { PULL_FLAG } from '../../../src/protocol/remoting/requests.ts';
import { serviceDefinition } from '../../../src/protocol/schema.ts';
import { signedHeaders } from '../../../src/protocol/security/signature.ts';
import { FLAG, FRAME } from '../../../src/rpc/http2/frames.ts';
import { encodeFields } from '../../../src/rpc/http2/hpack.ts';
import { AUTHENTICATED_LIMITS, PORT_SHARES } from '../../../src/rpc/http2/limits.ts';
import { signedFields } from '../../broker/classic-client.ts';
import * as wire from '../../http2/wire.ts';
import { AccessScene, APP } from '../helpers/access-scene.ts';
import { inTime } from '../helpers/deadline.ts';
import { openSender } from '../helpers/secured-sender.ts';
import { waitFor } from '../helpers/test-cluster.ts';

const HEAP_MIB_MAX = 512;
const MEMORY_BYTES_MAX = 1_024 * MIB;
const FLOOD_MS_MAX = 120_000;
const TIMES = 10;
const OTHER = { user: 'other', secret: 'secret of the other' };
const METHODS = serviceDefinition('apache.rocketmq.v2.MessagingService');
const { callsMax } = AUTHENTICATED_LIMITS;
/** The answer to the last frame of a connection has this text. */
const LAST = 'the last';
/** HPACK: the first entry of the dynamic table, and the marks of an indexed field and of one that is added. */
const HPACK = { firstIndex: 62, indexed: 0x80, added: 0x40 };

const literal = (text: string) => Buffer.concat([Buffer.of(text.length), Buffer.from(text)]);

/** Calls that have only their headers, most of which HPACK shortens to a byte. */
function calls(method: string, count: number, clientIdOf: (id: number) => string): Buffer {
  const fields: wire.Fields = [
    [':method', 'POST'],
    [':scheme', 'http'],
    [':path', METHODS[method]!.path],
    ['content-type', 'application/grpc'],
    ...Object.entries(signedHeaders(APP, 0)),
  ];
  const first = Buffer.concat(
    fields.flatMap((each) => [Buffer.of(HPACK.added), ...each.map(literal)]),
  );
  const lastIndex = HPACK.firstIndex + fields.length - 1;
  const again = Buffer.from(fields.map((_, at) => HPACK.indexed | (lastIndex - at)));
  const headers = wire.times(count, (id) => {
    const own = encodeFields([['x-mq-client-id', clientIdOf(id)]]);
    const block = Buffer.concat([id === 1 ? first : again, own]);
    return wire.frame(FRAME.headers, FLAG.endHeaders, id, block);
  });
  return Buffer.concat([wire.GREETING, headers, wire.frame(FRAME.ping, 0, 0, Buffer.from(LAST))]);
}

function request(code: number, fields: Record<string, string | number>, body = ''): Buffer {
  const texts = Object.entries(signedFields(APP, fields, body));
  const frame: Frame = {
    form: 'json',
    code,
    opaque: 1,
    isResponse: false,
    isOneway: false,
    language: 'JAVA',
    version: 479,
    remark: null,
    fields: new Map(texts.map(([name, value]) => [name, String(value)])),
    body: Buffer.from(body),
  };
  return Buffer.concat(encodeFrames([frame]));
}

/** Its refusal quotes the type. */
const LAST_REQUEST = request(
  REQUEST_CODE.checkClientConfig,
  {},
  JSON.stringify({ subscriptionData: { expressionType: LAST } }),
);

function pulls(count: number): Buffer {
  const pull = request(REQUEST_CODE.pullMessage, {
    consumerGroup: 'waiting',
    topic: 'idle',
    queueId: 0,
    queueOffset: 0,
    maxMsgNums: 1,
    commitOffset: 0,
    sysFlag: PULL_FLAG.subscription | PULL_FLAG.suspend,
    subscription: '*',
    subVersion: 0,
    suspendTimeoutMillis: REMOTING_LIMITS.pullWaitMsMax,
  });
  return Buffer.concat([Buffer.alloc(count * pull.length, pull), LAST_REQUEST]);
}

function heartbeat(at: number): Buffer {
  const consumerDataSet = Array.from(
    { length: REMOTING_LIMITS.groupsPerClientMax },
    (_, group) => ({
      groupName: `g${group}`,
    }),
  );
  const body = JSON.stringify({ clientID: `c${at}`, consumerDataSet });
  return Buffer.concat([request(REQUEST_CODE.heartbeat, {}, body), LAST_REQUEST]);
}

interface Flood {
  readonly port: 'grpc' | 'remoting';
  readonly connectionCount: number;
  /** What the connections send, in turn. */
  readonly make: () => readonly Buffer[];
  /** null: connections are closed without a word. */
  readonly refusal: RegExp | null;
}

const streamersCount = (TIMES * PORT_SHARES.streams.userMax) / callsMax;
const membersCount = CLASSIC_SHARES.memberships.userMax / REMOTING_LIMITS.groupsPerClientMax;
const FLOODS: Readonly<Record<string, Flood>> = {
  'Telemetry streams with one client id': {
    port: 'grpc',
    connectionCount: 2,
    make: () => [calls('telemetry', (TIMES * CLIENT_STREAMS.countMax) / 2, () => 'one')],
    refusal: /limit of 1024 Telemetry streams/,
  },
  'sends that have only their headers': {
    port: 'grpc',
    connectionCount: (TIMES * PORT_SHARES.calls.userMax) / callsMax,
    make: () => [calls('sendMessage', callsMax, () => 'one')],
    refusal: /limit%20of%2050000%20open%20calls/,
  },
  'Telemetry streams of many clients': {
    port: 'grpc',
    connectionCount: streamersCount,
    make: () => {
      const form = calls('telemetry', callsMax, (id) => `host###@${id}`).toString('latin1');
      return Array.from({ length: streamersCount }, (_, at) =>
        Buffer.from(form.replaceAll('host###', `host${String(at).padStart(3, '0')}`), 'latin1'),
      );
    },
    refusal: /limit%20of%20100000%20Telemetry/,
  },
  'classic pulls that wait': {
    port: 'remoting',
    connectionCount: (TIMES * LEADER_SHARES.pulls.userMax) / 1_000,
    make: () => [pulls(1_000)],
    refusal: /limit of 10000 waiting pulls/,
  },
  'classic heartbeats with many groups': {
    port: 'remoting',
    connectionCount: Math.ceil(TIMES * membersCount),
    make: () => Array.from({ length: Math.ceil(membersCount) }, (_, at) => heartbeat(at)),
    refusal: /limit of 100000 memberships/,
  },
  'classic frames that never end': {
    port: 'remoting',
    connectionCount: (TIMES * FRAME_LIMITS.unfinishedBytesMax) / (8 * MIB),
    make: () => {
      const hello = request(REQUEST_CODE.heartbeat, {}, JSON.stringify({ clientID: 'c' }));
      return [Buffer.concat([hello, wire.u32(9 * MIB), Buffer.alloc(8 * MIB)])];
    },
    refusal: null,
  },
};

suite('shares of a port', { timeout: 570_000 }, () => {
  let scene: AccessScene;
  /** After the last flood. What it has left behind may still stop the leader. */
  let lastTerm: number | null = null;

  before(async () => {
    const { NODE_OPTIONS: options = '' } = process.env;
    process.env['NODE_OPTIONS'] = `${options} --max-old-space-size=${HEAP_MIB_MAX}`;
    scene = await AccessScene.start(3, ['*']).finally(() => {
      process.env['NODE_OPTIONS'] = options;
    });
    await scene.addUser(OTHER);
    await scene.mqRaft('acl', 'allow', '--user', OTHER.user, '--topic', 'good', '--action', 'pub');
    for (const topic of ['good', 'idle'])
      await scene.mqRaft('topic', 'create', topic, '--queues', '1');
  });
  after(() => scene.close());

  async function termOf(nodeId: string): Promise<number> {
    const termOrNull = async () =>
      (await scene.cluster.metrics(nodeId))?.get('mqraft_raft_term') ?? null;
    return waitFor('the term', termOrNull);
  }

  function memoryBytesOf(nodeId: string): number {
    const status = readFileSync(`/proc/${scene.cluster.pidOf(nodeId)}/status`, 'utf8');
    return Number(/RssAnon:\s+(\d+) kB/.exec(status)?.[1]) * KIB;
  }

  /** Resolves when each connection is served or closed. @returns whether one was refused */
  async function pour(address: string, flood: Flood, sockets: Socket[]): Promise<boolean> {
    const [host, port] = address.split(':');
    const inputs = flood.make();
    let isRefused = false;
    const serving = Array.from({ length: flood.connectionCount }, (_, at) => {
      const socket = connect(Number(port), host);
      sockets.push(socket);
      return new Promise<void>((resolve) => {
        let tail = '';
        socket.on('data', (chunk: Buffer) => {
          const text = tail + chunk.toString('latin1');
          tail = text.slice(-LAST.length);
          isRefused ||= flood.refusal?.test(text) === true;
          if (text.includes(LAST)) resolve();
        });
        // A reset is one way of being closed.
        socket.on('error', () => undefined);
        socket.on('close', () => {
          isRefused ||= flood.refusal === null;
          resolve();
        });
        socket.write(inputs[at % inputs.length]!, () => flood.refusal === null && resolve());
      });
    });
    await Promise.all(serving);
    return isRefused;
  }

  async function besideOtherUser(t: TestContext, flood: Flood): Promise<void> {
    const leader = await scene.cluster.leader();
    const [node, term] = [scene.cluster.node(leader), lastTerm ?? (await termOf(leader))];
    lastTerm = null;
    const open = (port: Flood['port']) =>
      openSender(port, node[port], { topic: 'good', tls: null, credentials: OTHER });
    const senders = [open('grpc'), open('remoting')];
    const sockets: Socket[] = [];
    let [isOver, peakBytes, slowestMs, sentCount] = [false, 0, 0, 0];
    const sendAll = async (): Promise<void> => {
      for (const sender of senders) {
        const beganAtMs = performance.now();
        equal(await sender.send(), null);
        slowestMs = Math.max(slowestMs, performance.now() - beganAtMs);
        sentCount++;
      }
      peakBytes = Math.max(peakBytes, memoryBytesOf(leader));
    };
    try {
      await sendAll();
      const pouring = pour(node[flood.port], flood, sockets).finally(() => {
        isOver = true;
      });
      const step = async () => isOver || sendAll().then(() => null);
      const [isRefused] = await Promise.all([
        inTime('the flood to end', pouring, FLOOD_MS_MAX),
        waitFor('the flood', step, 2 * FLOOD_MS_MAX),
      ]);
      ok(isRefused, 'the flood is refused');
      // A new connection gets in too, and the end of the flood does no harm.
      senders.push(open(flood.port));
      await sendAll();
      for (const socket of sockets) socket.destroy();
      await sendAll();
    } finally {
      for (const socket of sockets) socket.destroy();
      for (const sender of senders) sender.close();
      const peak = Math.round(peakBytes / MIB);
      t.diagnostic(`slowest of ${sentCount} sends: ${Math.round(slowestMs)} ms; ${peak} MiB`);
    }
    equal(await termOf(leader), term);
    lastTerm = term;
    ok(peakBytes < MEMORY_BYTES_MAX, `the leader took ${peakBytes} bytes`);
  }

  for (const [what, flood] of Object.entries(FLOODS)) test(what, (t) => besideOtherUser(t, flood));
});
