/** Import from a real RocketMQ whose master has a slave and no controller, so that nothing takes the master's place. */
import { deepEqual, doesNotMatch, equal, match } from 'node:assert/strict';
import { connect } from 'node:net';
import { test } from 'node:test';
import { ClassicConnection } from '../../../src/client/rocketmq/classic-connection.ts';
import {
  createGroup,
  createTopic,
  saveOffset,
  sendBatch,
} from '../../../src/client/rocketmq/writes.ts';
import { NodeClock } from '../../../src/io/node/node-clock.ts';
import { REQUEST_CODE } from '../../../src/protocol/remoting/codes.ts';
import { aBasePort, aWorkingDirectory, CommandProcess, jsonLines } from '../helpers/dev-process.ts';
import { type JavaLibraries, rocketMqServer } from '../helpers/foreign-programs.ts';
import { HOST } from '../helpers/java-process.ts';
import { LONG_BODY_TIMEOUT_MS, type Owner, owning } from '../helpers/owner.ts';
import { BROKER_SETTINGS, startServer } from '../helpers/rocketmq-process.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const STEP_MS = 45_000;
const ORDERS = { broker: BROKER_SETTINGS.brokerName, topic: 'orders', queueId: 0 };
const GROUP = 'billing';

function connectionTo(owner: Owner, port: number): ClassicConnection {
  const world = { clock: new NodeClock(), keys: null, openStream: () => connect(port, HOST) };
  const connection = new ClassicConnection(`${HOST}:${port}`, world);
  owner.after(async () => connection.close());
  return connection;
}

async function aPair(owner: Owner, server: JavaLibraries) {
  const port = await aBasePort();
  const nameServer = connectionTo(owner, port);
  await startServer(owner, server, 'namesrv.NamesrvStartup', { listenPort: port });
  const aBroker = (brokerId: number, brokerRole: string, listenPort: number) => {
    const settings = {
      ...BROKER_SETTINGS,
      brokerId,
      brokerRole,
      listenPort,
      brokerIP2: HOST,
      namesrvAddr: nameServer.address,
      storePathRootDir: aWorkingDirectory(owner),
      slaveReadEnable: true,
      // A busy machine makes the broker refuse no request.
      brokerFastFailureEnable: false,
    };
    const start = () => startServer(owner, server, 'broker.BrokerStartup', settings);
    return { connection: connectionTo(owner, listenPort), start };
  };
  const master = aBroker(0, 'ASYNC_MASTER', port + 10);
  const slave = aBroker(1, 'SLAVE', port + 20);
  const untilListed = ({ connection }: typeof master, isListed = true) => {
    const isSo = async () => {
      const { body } = await nameServer.ask(
        REQUEST_CODE.getClusterInfo,
        {},
        { timeoutMs: STEP_MS },
      );
      return Buffer.from(body).includes(connection.address) === isListed || null;
    };
    return waitFor('the list of brokers', isSo, STEP_MS);
  };
  return { there: nameServer.address, master, slave, untilListed };
}

async function send(master: ClassicConnection, ...ids: readonly string[]): Promise<void> {
  for (const id of ids) {
    const message = { flag: 0, body: Buffer.from(id), properties: new Map([['UNIQ_KEY', id]]) };
    const shared = { sysFlag: 0, bornTimestampMs: Date.now(), reconsumeTimes: 0 };
    await sendBatch(master, ORDERS, { ...shared, messages: [message] });
  }
}

async function untilStored(broker: ClassicConnection, count: number): Promise<void> {
  const isSo = async () => {
    const { fields } = await broker.ask(REQUEST_CODE.getMaxOffset, ORDERS, {
      timeoutMs: STEP_MS,
    });
    return Number(fields.get('offset')) === count || null;
  };
  await waitFor(`${count} messages at ${broker.address}`, isSo, STEP_MS);
}

async function scenario(owner: Owner, server: JavaLibraries): Promise<void> {
  const { there, master, slave, untilListed } = await aPair(owner, server);
  const masterProcess = await master.start();
  await untilListed(master);
  const slaveProcess = await slave.start();
  await untilListed(slave);
  const cluster = await TestCluster.start({ nodeCount: 1 });
  owner.after(() => cluster.close());
  const directory = aWorkingDirectory(owner);
  const start = (...words: readonly string[]) =>
    new CommandProcess(owner, directory, [...words, '--namesrv', cluster.nameServer]);
  const run = async (exit: number, ...words: readonly string[]) => {
    const end = await start(...words).end(STEP_MS);
    equal(end.code, exit, `${words.join(' ')}: ${end.stdout}${end.stderr}`);
    return end;
  };
  const old = master.connection;
  await createTopic(old, { topic: ORDERS.topic, queueCount: 1, messageType: null });
  await createGroup(old, { group: GROUP, retriesMax: 9, isOrdered: false, isPaused: false });
  await send(old, 'm1', 'm2', 'm3');
  await saveOffset(old, ORDERS, GROUP, 2);
  await untilStored(slave.connection, 3);

  // The slave stands still, and lacks a message.
  slaveProcess.child.kill('SIGSTOP');
  await send(old, 'm4');
  await untilStored(old, 4);
  await run(0, 'import', there, '--once');
  await run(0, 'import', there, '--verify');
  slaveProcess.child.kill('SIGCONT');

  // The slave alone proves nothing.
  const running = start('import', there);
  await running.written('stdout', /0 to come/, STEP_MS);
  masterProcess.child.kill('SIGKILL');
  await masterProcess.exited;
  await untilListed(master, false);
  for (const mode of ['--once', '--verify'])
    match((await run(11, 'import', there, mode)).stderr, /no\s+writable\s+broker/);

  await master.start();
  await untilListed(master);
  await send(old, 'm5');
  const consume = async (...limit: readonly string[]) => {
    const { stdout } = await run(0, 'consume', 'orders', '--group', GROUP, '-o', 'json', ...limit);
    return jsonLines<{ readonly body?: string }>(stdout).flatMap(({ body }) => body ?? []);
  };
  deepEqual(await consume('--max', '3'), ['m3', 'm4', 'm5']);
  running.kill('SIGINT');
  doesNotMatch((await running.end()).stderr, /lost/);
  deepEqual(await consume('--until-empty'), []);
}

const server = await rocketMqServer('5.5.0');
const NAME = 'the import reads a master with a slave once, and waits while only the slave is up';
if (typeof server === 'string') test(NAME, { skip: server });
else test(NAME, () => owning((owner) => scenario(owner, server), LONG_BODY_TIMEOUT_MS));
