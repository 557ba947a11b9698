/** A user's quota with the official Node client, which spreads its sends over three nodes. */

import { equal, match, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { Producer } from 'rocketmq-client-nodejs';
import { AccessScene, APP } from '../helpers/access-scene.ts';
import { shutDown } from '../helpers/official-client.ts';
import { quietLogger } from '../helpers/quiet-client.ts';
import { waitFor } from '../helpers/test-cluster.ts';

const TOPIC = 'orders';
const OTHER = { user: 'other', secret: 'secret of the other' };
const REFUSAL = /user "app" is limited to 1 send-bytes per second. Retry in \d+ ms/;

test('a quota binds its user at every node, spares others, and survives the leader', async (t) => {
  const scene = await AccessScene.start(3, [TOPIC]);
  const { cluster } = scene;
  const first = await cluster.leader();
  const follower = cluster.nodes.find(({ nodeId }) => nodeId !== first)!;
  const producer = new Producer({
    endpoints: follower.grpc,
    topic: TOPIC,
    namespace: '',
    sessionCredentials: { accessKey: APP.user, accessSecret: APP.secret },
    logger: quietLogger as never,
  });
  t.after(async () => {
    await shutDown(producer);
    await scene.close();
  });
  await scene.addUser(OTHER, '--super');
  await scene.mqRaft('quota', 'set', '--user', APP.user, '--send-bytes', '1');
  await producer.startup();
  // One message leaves a debt of an hour.
  const send = () => producer.send({ topic: TOPIC, body: Buffer.alloc(3_600) });
  await send();
  for (let i = 0; i < 6; i++) await rejects(send(), REFUSAL);
  await scene.sends(OTHER, TOPIC);
  const leader = await cluster.leader();
  const used = 'mqraft_quota_used_total{scope="user",name="app",measure="send-bytes"}';
  equal((await cluster.metrics(leader))?.get(used), 3_600);
  match(await scene.mqRaft('topic', 'describe', TOPIC), / 2 messages/);

  await cluster.kill(leader);
  const outcome = () => send().then(() => 'sent', String);
  await waitFor('a refusal by the next leader', async () => REFUSAL.exec(await outcome()));
  await scene.mqRaft('quota', 'delete', '--user', APP.user);
  await waitFor('a send', async () => ((await outcome()) === 'sent' ? true : null));
});
