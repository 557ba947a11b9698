/** RocketMQ's `mqadmin` against name server and three brokers, while its clients send and consume. */
import { match } from 'node:assert/strict';
import { ForeignClient } from '../helpers/foreign-client.ts';
import { classicJavaProgram, mqadmin, outputOf } from '../helpers/foreign-programs.ts';
import { testWith } from '../helpers/foreign-scenes.ts';
import { owning } from '../helpers/owner.ts';
import { TestCluster } from '../helpers/test-cluster.ts';

const CLIENT_TIMEOUT_MS = 60_000;
/** Each of the 20 commands starts a JVM, which takes 6 s on an idle machine and over 10 s beside another test. */
const BODY_TIMEOUT_MS = 600_000;
const TOPIC = 'orders';
/** At full speed, the producer takes the cores from mqadmin, and all that it sends must be consumed twice. */
const SEND_PAUSE_MS = 50;

const client = await classicJavaProgram('5.5.0');

testWith(await mqadmin('5.5.0'), 'mqadmin shows and changes topics, groups and offsets', (tool) =>
  owning(async (owner) => {
    if (typeof client === 'string') throw new Error(client);
    const cluster = await TestCluster.start();
    owner.after(() => cluster.close());
    const run = (words: string) => outputOf(tool, words, cluster);
    match(await run(`updateTopic -c test -t ${TOPIC} -r 4 -w 4`), /create topic to \S+ success/);
    const endpoints = cluster.nameServer;
    const options = { mode: 'load', endpoints, security: 'plaintext', topic: TOPIC } as const;
    const command = ['env', `SEND_PAUSE_MS=${SEND_PAUSE_MS}`, ...client.command] as const;
    const load = new ForeignClient(owner, { ...client, command }, options);
    await load.until('messages', () => load.received.length > 100, CLIENT_TIMEOUT_MS);
    const [messageId] = load.sent.keys();

    match(
      await run(`updateSubGroup -c test -g ${TOPIC}-push -r 5`),
      /create subscription group to \S+ success/,
    );
    match(await run('clusterList'), /test +broker-a +0 +127\.0\.0\.1:\d+ .*\n.*broker-a +1 /);
    match(await run('topicList'), new RegExp(`^${TOPIC}$`, 'm'));
    match(await run(`topicRoute -t ${TOPIC}`), /"brokerName":"broker-a"/);
    match(await run(`topicStatus -t ${TOPIC}`), /broker-a +3 +0 +[1-9]\d* +20\d\d-/);
    match(await run(`consumerProgress -g ${TOPIC}-push`), /Consume Diff Total: \d+/);
    match(
      await run(`consumerConnection -g ${TOPIC}-push`),
      /JAVA +V5_5_0[\s\S]*ConsumeType: CONSUME_PASSIVELY/,
    );
    match(await run(`producerConnection -g ${TOPIC}-producer -t ${TOPIC}`), /JAVA +V5_5_0/);

    const byId = await run(`queryMsgById -t ${TOPIC} -i ${messageId}`);
    match(byId, new RegExp(`Properties: .*UNIQ_KEY=${messageId}`));
    match(byId, new RegExp(`${TOPIC}-push.*CONSUMED`));
    const placeId = /OffsetID: +([0-9A-F]+)/.exec(byId)?.[1];
    match(await run(`queryMsgById -t ${TOPIC} -i ${placeId}`), new RegExp(`UNIQ_KEY=${messageId}`));
    match(await run(`sendMessage -t ${TOPIC} -p hello -k key-1`), /SEND_OK/);
    match(await run(`queryMsgByKey -t ${TOPIC} -k key-1`), /^[0-9A-F]{32,} +\d/m);

    match(await run(`deleteSubGroup -c test -g ${TOPIC}-push`), /has consumers: \S+\. Stop them/);

    await load.stopSending();
    const hasAllSince = (count: number): boolean => {
      const ids = new Set(load.received.slice(count).map(({ messageId }) => messageId));
      return [...load.sent.keys()].every((id) => ids.has(id));
    };
    await load.until('everything', () => hasAllSince(0), CLIENT_TIMEOUT_MS);
    const countBeforeReset = load.received.length;
    const back = await run(`resetOffsetByTime -g ${TOPIC}-push -t ${TOPIC} -s 0`);
    match(back, /broker-a +3 +0/);
    await load.until('everything again', () => hasAllSince(countBeforeReset), CLIENT_TIMEOUT_MS);
    await load.ended();
    await run(`resetOffsetByTime -g ${TOPIC}-push -t ${TOPIC} -s now`);
    match(await run(`consumerProgress -g ${TOPIC}-push`), /Consume Diff Total: 0$/m);
    match(
      await run(`deleteSubGroup -c test -g ${TOPIC}-push -r true`),
      /delete subscription group \[orders-push\] from broker \S+ in cluster \[test\] success/,
    );
    match(await run(`consumerProgress -g ${TOPIC}-push`), /Not found the consumer group/);
    match(
      await run(`deleteTopic -c test -t ${TOPIC}`),
      /delete topic \[orders\] from NameServer success/,
    );
  }, BODY_TIMEOUT_MS),
);
