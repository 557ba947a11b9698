/** Three Kafka nodes in KRaft mode. A write needs two of its three replicas. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { freePorts } from '../../src/io/node/ports.ts';
import { aWorkingDirectory } from '../../test/interop/helpers/dev-process.ts';
import { javaLibraries } from '../../test/interop/helpers/foreign-programs.ts';
import { HOST, JavaProcess, writeProperties } from '../../test/interop/helpers/java-process.ts';
import type { Owner } from '../../test/interop/helpers/owner.ts';
import { KAFKA_VERSION } from './java-load.ts';
import { NODE_COUNT } from './peer.ts';

/** In hexadecimal these are the 22 characters of a cluster id, and none is a hyphen that would read as an option. */
const CLUSTER_ID_SIZE_BYTES = 11;

export async function startKafka(owner: Owner, flushesEach: boolean) {
  const libraries = await javaLibraries([`org.apache.kafka:kafka_2.13:${KAFKA_VERSION}`]);
  const ports = await freePorts(HOST, 2 * NODE_COUNT);
  const [clientPorts, controllerPorts] = [ports.slice(0, NODE_COUNT), ports.slice(NODE_COUNT)];
  const clusterId = randomBytes(CLUSTER_ID_SIZE_BYTES).toString('hex');
  const starting = clientPorts.map(async (port, id) => {
    const directory = aWorkingDirectory(owner);
    const path = writeProperties(directory, {
      'node.id': id,
      'process.roles': 'broker,controller',
      'controller.listener.names': 'CONTROLLER',
      'controller.quorum.voters': controllerPorts.map((each, at) => `${at}@${HOST}:${each}`),
      listeners: [`PLAINTEXT://${HOST}:${port}`, `CONTROLLER://${HOST}:${controllerPorts[id]}`],
      'log.dirs': join(directory, 'log'),
      'min.insync.replicas': 2,
      ...(flushesEach && { 'log.flush.interval.messages': 1 }),
    });
    const args = ['format', '--cluster-id', clusterId, '--config', path];
    const format = new JavaProcess(owner, libraries, { main: 'kafka.tools.StorageTool', args });
    await format.exited;
    if (format.child.exitCode !== 0) throw format.failure();
    return new JavaProcess(owner, libraries, { main: 'kafka.Kafka', args: [path] }).listening(port);
  });
  const pids = (await Promise.all(starting)).map(({ pid }) => pid);
  return { pids, address: clientPorts.map((port) => `${HOST}:${port}`).join() };
}
