/** What real brokers store of classic sends: in which order, and whether a message object that comes again counts. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { REQUEST_CODE, RESPONSE_CODE } from '../../../src/protocol/remoting/codes.ts';
import { ClassicClient, numberIn } from '../../broker/classic-client.ts';
import { batchedOf } from '../../broker/classic-producers.ts';
import { aWorkingDirectory, mqRaft } from '../helpers/dev-process.ts';
import { type Owner, owning } from '../helpers/owner.ts';
import { TestCluster } from '../helpers/test-cluster.ts';

const FORMS = ['small', 'key', 'large', 'batch'] as const;
type Form = (typeof FORMS)[number];

async function openScene(owner: Owner, nodeCount: 1 | 3) {
  const cluster = await TestCluster.start({ nodeCount });
  owner.after(() => cluster.close());
  const cwd = aWorkingDirectory(owner);
  const run = async (line: string) => {
    const end = await mqRaft(
      owner,
      cwd,
      ...line.split(' '),
      '--namesrv',
      cluster.nameServer,
      '--timeout',
      '30s',
    );
    equal(end.code, 0, end.stdout + end.stderr);
  };
  const connect = async (nodeId: string) => {
    const client = await ClassicClient.connect(Number(cluster.node(nodeId).remoting.split(':')[1]));
    owner.after(async () => client.close());
    return client;
  };
  return { cluster, run, connect };
}

/** @returns the queue offset */
async function send(client: ClassicClient, topic: string, id: string, form: Form = 'small') {
  const i = `UNIQ_KEY\x01${id}\x02${form === 'key' ? 'KEYS\x01订单\x02' : ''}`;
  const fields = { a: 'shop', b: topic, e: 0, f: 0, g: Date.now(), i };
  const batch = Buffer.concat([batchedOf(id, id), batchedOf(`${id}+`, id)]);
  const answer = await (form === 'batch'
    ? client.ask(REQUEST_CODE.sendBatchMessage, fields, batch)
    : client.ask(REQUEST_CODE.sendMessageV2, fields, id.padEnd(form === 'large' ? 70_000 : 0)));
  equal(answer.code, RESPONSE_CODE.success, answer.remark ?? '');
  return numberIn(answer, 'queueOffset');
}

test('sends of any three forms keep their order, at the leader and at a follower', () =>
  owning(async (owner) => {
    const { cluster, run, connect } = await openScene(owner, 3);
    await run('topic create spread --queues 1');
    await run('topic create fixed --queues 1 --fixed');
    const leader = await cluster.leader();
    const follower = cluster.nodes.find(({ nodeId }) => nodeId !== leader)!.nodeId;
    const combinations = FORMS.flatMap((a) => FORMS.flatMap((b) => FORMS.map((c) => [a, b, c])));
    for (const nodeId of [leader, follower]) {
      const client = await connect(nodeId);
      for (const [topic, forms] of ['spread', 'fixed'].flatMap((name) =>
        combinations.map((each) => [name, each] as const),
      )) {
        const name = `${nodeId}-${topic}-${forms.join('-')}`;
        const offsets = await Promise.all(
          forms.map((form, at) => send(client, topic, `${name}-${at}`, form)),
        );
        deepEqual(
          offsets,
          offsets.toSorted((a, b) => a - b),
          name,
        );
      }
    }
  }));

test('an object that is sent again after a restart is stored, whatever `classic-repeats` says', () =>
  owning(async (owner) => {
    const { cluster, run, connect } = await openScene(owner, 1);
    const topics = ['storing', 'dropping'];
    for (const topic of topics) await run(`topic create ${topic} --queues 1`);
    await run('cluster settings set classic-repeats drop --topic dropping');
    const sendToEach = async () => {
      const client = await connect('n1');
      return Promise.all(topics.map((topic) => send(client, topic, 'one-object')));
    };
    deepEqual(await sendToEach(), [0, 0]);
    await cluster.kill('n1', 'SIGTERM');
    await cluster.startNode('n1');
    await cluster.leader();
    deepEqual(await sendToEach(), [1, 1]);
    equal((await cluster.metrics('n1'))?.get('mqraft_classic_retries_total'), 0);
  }));
