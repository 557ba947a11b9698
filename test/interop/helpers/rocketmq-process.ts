/** A real RocketMQ for tests: name server and one broker as processes on loopback. */
import { join } from 'node:path';
import { aBasePort, aWorkingDirectory } from './dev-process.ts';
import type { JavaLibraries } from './foreign-programs.ts';
import { HOST, JavaProcess, writeProperties } from './java-process.ts';
import type { Owner } from './owner.ts';

const QUICK_START = ['-Xms256m', '-Xmx512m', '-XX:TieredStopAtLevel=1'];

/** @returns the address of its name server */
export async function startRocketMq(owner: Owner, server: JavaLibraries): Promise<string> {
  const port = await aBasePort();
  const nameServer = `${HOST}:${port}`;
  const start = (name: string, listenPort: number, settings: object) => {
    const directory = aWorkingDirectory(owner);
    const own = { listenPort, bindAddress: HOST, storePathRootDir: join(directory, 'store') };
    const args = ['-c', writeProperties(directory, { ...own, ...settings })];
    const program = { main: `org.apache.rocketmq.${name}`, args, vm: QUICK_START };
    return new JavaProcess(owner, server, program).listening(listenPort);
  };
  await start('namesrv.NamesrvStartup', port, {});
  // A broker has a second port two below its first, and one for its replicas behind it.
  await start('broker.BrokerStartup', port + 3, {
    brokerClusterName: 'old',
    brokerName: 'old-a',
    brokerIP1: HOST,
    namesrvAddr: nameServer,
    mappedFileSizeCommitLog: 64 * 1024 * 1024,
  });
  return nameServer;
}
