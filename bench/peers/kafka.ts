/** Three Kafka nodes in KRaft mode, with a user and TLS on all ports. A write needs two replicas. KafkaClient.java decides for each topic whether they sync it. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { freePorts } from '../../src/io/node/ports.ts';
import { APP } from '../../test/interop/helpers/access-scene.ts';
import { aWorkingDirectory } from '../../test/interop/helpers/dev-process.ts';
import { javaLibraries } from '../../test/interop/helpers/foreign-programs.ts';
import { HOST, JavaProcess, writeProperties } from '../../test/interop/helpers/java-process.ts';
import type { Owner } from '../../test/interop/helpers/owner.ts';
import { writeCertificates } from '../../test/interop/helpers/secured-sender.ts';
import { KAFKA_VERSION, NODE_COUNT, type Servers } from './java-load.ts';

/** In hexadecimal these are the 22 characters of a cluster id, and none is a hyphen that would read as an option. */
const CLUSTER_ID_SIZE_BYTES = 11;
const QUICK_START = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC'];

const LOGIN =
  'org.apache.kafka.common.security.plain.PlainLoginModule required ' +
  `username="${APP.user}" password="${APP.secret}" user_${APP.user}="${APP.secret}";`;
/** The nodes use the client's user, which is a super user. */
const USERS = {
  'listener.security.protocol.map': ['SASL_SSL:SASL_SSL', 'CONTROLLER:SASL_SSL'],
  'inter.broker.listener.name': 'SASL_SSL',
  'sasl.enabled.mechanisms': 'PLAIN',
  'sasl.mechanism.inter.broker.protocol': 'PLAIN',
  'sasl.mechanism.controller.protocol': 'PLAIN',
  'listener.name.sasl_ssl.plain.sasl.jaas.config': LOGIN,
  'listener.name.controller.plain.sasl.jaas.config': LOGIN,
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': `User:${APP.user}`,
};

/** @throws Missing */
export async function startKafka(owner: Owner): Promise<Servers> {
  const { pemPath, caPath } = writeCertificates(aWorkingDirectory(owner));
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
      listeners: [`SASL_SSL://${HOST}:${port}`, `CONTROLLER://${HOST}:${controllerPorts[id]}`],
      'log.dirs': join(directory, 'log'),
      'min.insync.replicas': 2,
      'offsets.topic.num.partitions': 1,
      'ssl.keystore.type': 'PEM',
      'ssl.keystore.location': pemPath,
      'ssl.truststore.type': 'PEM',
      'ssl.truststore.location': caPath,
      ...USERS,
    });
    const args = ['format', '--cluster-id', clusterId, '--config', path];
    const format = new JavaProcess(owner, libraries, {
      main: 'kafka.tools.StorageTool',
      args,
      vm: QUICK_START,
    });
    await format.exited;
    if (format.child.exitCode !== 0) throw format.failure();
    return new JavaProcess(owner, libraries, { main: 'kafka.Kafka', args: [path] }).listening(port);
  });
  const pids = (await Promise.all(starting)).map(({ pid }) => pid);
  return { pids, address: `${clientPorts.map((port) => `${HOST}:${port}`).join()};${caPath}` };
}
