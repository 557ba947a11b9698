/** RocketMQ in DLedger mode: a name server, three brokers, and the proxy for gRPC. It never waits for a disk. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts } from '../../src/io/node/ports.ts';
import { aWorkingDirectory } from '../../test/interop/helpers/dev-process.ts';
import { javaLibraries } from '../../test/interop/helpers/foreign-programs.ts';
import { HOST, JavaProcess, writeProperties } from '../../test/interop/helpers/java-process.ts';
import type { Owner } from '../../test/interop/helpers/owner.ts';
import { reservePorts } from '../../test/interop/helpers/port-block.ts';
import { ROCKETMQ_VERSION } from './java-load.ts';
import { NODE_COUNT } from './peer.ts';

const PACKAGE = 'org.apache.rocketmq';
const CLUSTER = 'bench';
/** A broker also listens two below its port. DLedger takes the port between them. */
const PORTS_PER_BROKER = 3;

export async function startRocketMqGroup(owner: Owner) {
  const libraries = await javaLibraries(
    ['namesrv', 'proxy'].map((each) => `${PACKAGE}:rocketmq-${each}:${ROCKETMQ_VERSION}`),
  );
  const start = (main: string, listenPort: number, settings: object) => {
    const directory = aWorkingDirectory(owner);
    const own = { listenPort, bindAddress: HOST, storePathRootDir: join(directory, 'store') };
    const args = ['-c', writeProperties(directory, { ...own, ...settings })];
    return new JavaProcess(owner, libraries, { main: `${PACKAGE}.${main}`, args }).listening(
      listenPort,
    );
  };
  const firstPort = Math.min(...(await reservePorts(1 + NODE_COUNT * PORTS_PER_BROKER)));
  const address = `${HOST}:${firstPort}`;
  const ports = Array.from(
    { length: NODE_COUNT },
    (_, at) => firstPort + (at + 1) * PORTS_PER_BROKER,
  );
  await start('namesrv.NamesrvStartup', firstPort, {});
  const starting = ports.map((port, id) =>
    start('broker.BrokerStartup', port, {
      brokerClusterName: CLUSTER,
      brokerName: CLUSTER,
      brokerIP1: HOST,
      namesrvAddr: address,
      enableDLegerCommitLog: true,
      dLegerGroup: CLUSTER,
      dLegerSelfId: `n${id}`,
      dLegerPeers: ports.map((each, at) => `n${at}-${HOST}:${each - 1}`).join(';'),
    }),
  );
  const pids = (await Promise.all(starting)).map(({ pid }) => pid);

  /** The proxy exits unless a broker leads. @returns its address */
  const startProxy = async (): Promise<string> => {
    const [grpcServerPort = 0, remotingListenPort] = await freePorts(HOST, 2);
    const path = join(aWorkingDirectory(owner), 'proxy.json');
    const cluster = { proxyMode: 'CLUSTER', rocketMQClusterName: CLUSTER, namesrvAddr: address };
    const own = { localServeAddr: HOST, grpcServerPort, remotingListenPort };
    writeFileSync(path, JSON.stringify({ ...cluster, ...own }));
    const main = `${PACKAGE}.proxy.ProxyStartup`;
    await new JavaProcess(owner, libraries, { main, args: ['-pc', path] }).listening(
      grpcServerPort,
    );
    return `${HOST}:${grpcServerPort}`;
  };
  return { pids, address, startProxy };
}
