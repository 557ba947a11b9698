/** A real RocketMQ for tests: name server, one broker and its proxy as processes on loopback. */
import { equal } from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { ClassicConnection } from '../../../src/client/rocketmq/classic-connection.ts';
import { NodeClock } from '../../../src/io/node/node-clock.ts';
import { REQUEST_CODE } from '../../../src/protocol/remoting/codes.ts';
import { aBasePort, aWorkingDirectory } from './dev-process.ts';
import type { JavaLibraries } from './foreign-programs.ts';
import { HOST, JavaProcess, writeProperties } from './java-process.ts';
import type { Owner } from './owner.ts';
import { waitFor } from './test-cluster.ts';

const QUICK_START = ['-Xms256m', '-Xmx512m', '-XX:TieredStopAtLevel=1'];
const CLUSTER = 'old';
const TIMEOUT_MS = 60_000;
/** Offsets from the name server's port. A broker has a second port two below its first, and one for its replicas behind it. */
const PORT = { broker: 3, proxyGrpc: 5, proxyRemoting: 6 } as const;

export const BROKER_SETTINGS = {
  brokerClusterName: CLUSTER,
  brokerName: 'old-a',
  brokerIP1: HOST,
  mappedFileSizeCommitLog: 64 * 1024 * 1024,
};

const portOf = (nameServer: string): number => Number(nameServer.split(':')[1]);

/**
 * @param settings of the broker
 * @returns the address of its name server
 */
export async function startRocketMq(
  owner: Owner,
  server: JavaLibraries,
  settings: object = {},
  files: Readonly<Record<string, string>> = {},
): Promise<string> {
  const port = await aBasePort();
  const nameServer = `${HOST}:${port}`;
  await startServer(owner, server, 'namesrv.NamesrvStartup', { listenPort: port }, files);
  const own = { listenPort: port + PORT.broker, namesrvAddr: nameServer };
  await startServer(
    owner,
    server,
    'broker.BrokerStartup',
    { ...BROKER_SETTINGS, ...own, ...settings },
    files,
  );
  await untilRouted(nameServer, CLUSTER);
  return nameServer;
}

/** @param name its main class, below `org.apache.rocketmq` */
export function startServer(
  owner: Owner,
  server: JavaLibraries,
  name: string,
  settings: { readonly listenPort: number },
  files: Readonly<Record<string, string>> = {},
): Promise<JavaProcess> {
  const directory = aWorkingDirectory(owner);
  const own = { bindAddress: HOST, storePathRootDir: join(directory, 'store') };
  const args = ['-c', writeProperties(directory, { ...own, ...settings })];
  const program = { main: `org.apache.rocketmq.${name}`, args, vm: QUICK_START, files };
  return new JavaProcess(owner, server, program).listening(settings.listenPort);
}

/** @returns its address for gRPC clients */
export async function startProxy(
  owner: Owner,
  proxy: JavaLibraries,
  nameServer: string,
): Promise<string> {
  const grpcServerPort = portOf(nameServer) + PORT.proxyGrpc;
  const path = join(aWorkingDirectory(owner), 'proxy.json');
  const settings = {
    rocketMQClusterName: CLUSTER,
    proxyMode: 'CLUSTER',
    namesrvAddr: nameServer,
    localServeAddr: HOST,
    grpcServerPort,
    remotingListenPort: portOf(nameServer) + PORT.proxyRemoting,
    useEndpointPortFromRequest: true,
  };
  writeFileSync(path, JSON.stringify(settings));
  const main = 'org.apache.rocketmq.proxy.ProxyStartup';
  const program = { main, args: ['-pc', path], vm: QUICK_START };
  await new JavaProcess(owner, proxy, program).listening(grpcServerPort);
  return `${HOST}:${grpcServerPort}`;
}

export interface TopicSettings {
  readonly readQueueNums?: number;
  readonly writeQueueNums?: number;
  readonly perm?: number;
  /** Such as `+message.type=FIFO`. RocketMQ 4 ignores them. */
  readonly attributes?: string;
}

/** As `mqadmin updateTopic` does. */
export async function putTopic(
  nameServer: string,
  topic: string,
  settings: TopicSettings = {},
  brokerPort = portOf(nameServer) + PORT.broker,
): Promise<void> {
  const fixed = { defaultTopic: 'TBW102', topicFilterType: 'SINGLE_TAG', order: 'false' };
  const fields = { topic, ...fixed, readQueueNums: 2, writeQueueNums: 2, perm: 6, ...settings };
  const answer = await ask(brokerPort, REQUEST_CODE.putTopic, fields);
  equal(answer.code, 0, answer.remark ?? '');
  await untilRouted(nameServer, topic);
}

/** As `mqadmin updateSubGroup` does. */
export async function putGroup(
  nameServer: string,
  groupName: string,
  settings: object = {},
  brokerPort = portOf(nameServer) + PORT.broker,
): Promise<void> {
  const body = Buffer.from(JSON.stringify({ groupName, ...settings }));
  const answer = await ask(brokerPort, REQUEST_CODE.putGroup, {}, body);
  equal(answer.code, 0, answer.remark ?? '');
}

async function untilRouted(nameServer: string, topic: string): Promise<void> {
  const isRouted = async () =>
    (await ask(portOf(nameServer), REQUEST_CODE.getRouteByTopic, { topic })).code === 0 || null;
  await waitFor(`the route of ${topic} at RocketMQ`, isRouted, TIMEOUT_MS);
}

export async function ask(
  port: number,
  code: number,
  fields: Readonly<Record<string, string | number>>,
  body: Uint8Array = new Uint8Array(0),
) {
  const world = { clock: new NodeClock(), keys: null, openStream: () => connect(port, HOST) };
  const connection = new ClassicConnection(`${HOST}:${port}`, world);
  try {
    return await connection.ask(code, fields, { body, timeoutMs: TIMEOUT_MS });
  } finally {
    connection.close();
  }
}
