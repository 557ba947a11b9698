/** What a user has open ends with the user. */
import { deepEqual, equal } from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { test } from 'node:test';
import type { AccessMode } from '../../src/broker/common/broker-api.ts';
import { authorizedGateway } from '../../src/broker/front/access/authorized-gateway.ts';
import { CODE } from '../../src/broker/front/grpc/status-codes.ts';
import { REQUEST_CODE as REQUEST, RESPONSE_CODE } from '../../src/protocol/remoting/codes.ts';
import { signedHeaders } from '../../src/protocol/security/signature.ts';
import { openBothPorts } from './both-ports.ts';
import { GROUP, receiveRequest, TOPIC } from './broker-fixture.ts';
import { type ClassicClient, openClassic } from './classic-client.ts';
import { ALICE, grant, type Right, USER } from './tenant-scene.ts';

const READING: readonly Right[] = [
  ['topic', TOPIC, 'sub'],
  ['group', GROUP, 'sub'],
];
const REMOVAL = { kind: 'userDelete', user: USER.user } as const;

/** @param fields in the order of their names, after `AccessKey` */
function signed(client: ClassicClient, user: string, code: number, fields = {}, body = '') {
  const all = { AccessKey: user, ...fields };
  const text = Object.values(all).join('') + body;
  const signature = createHmac('sha1', USER.secret).update(text).digest('base64');
  return client.ask(code, { ...all, Signature: signature }, body);
}

test('a telemetry stream ends with a refusal', async (t) => {
  const scene = await openBothPorts(t, { accessMode: 'enforce' });
  await grant(scene, READING);
  const client = scene.grpc.connect('c');
  for (const [name, value] of Object.entries(signedHeaders(USER, 0)))
    client.metadata.set(name, value);
  const conversation = client.telemetry();
  conversation.say({ settings: { clientType: 1, publishing: { topics: [] } } });
  await conversation.commands(1);
  await scene.serve(REMOVAL, 'userDeleted');
  equal((await conversation.commands(2))[1]?.status?.code, CODE.unauthorized);
  equal(scene.grpc.endpoint.clients().streamCount, 0);
});

test('a long poll ends with a refusal', async (t) => {
  const scene = await openBothPorts(t, { accessMode: 'enforce' });
  const { access, broker, clock, gateway } = scene;
  await grant(scene, READING);
  const context = { deadlineAtMonotonicMs: 60_000, signal: new AbortController().signal };
  const poll = authorizedGateway(access, ALICE, gateway).call(
    receiveRequest({ waitMs: 20_000 }),
    context,
  );
  const code = poll.then(String, (error: { code: string }) => error.code);
  await clock.advanceSettling(0);
  equal(broker.pollCount, 1);
  await scene.serve(REMOVAL, 'userDeleted');
  deepEqual([await code, broker.pollCount], ['unauthenticated', 0]);
});

test('a classic consumer leaves its group, so that the others get its queues', async (t) => {
  const scene = await openBothPorts(t, { accessMode: 'enforce' });
  const client = await scene.connect();
  for (const user of [USER.user, 'bob']) {
    await grant(scene, READING, user);
    const consumer = { groupName: GROUP, messageModel: 'CLUSTERING', subscriptionDataSet: [] };
    const body = JSON.stringify({ clientID: user, consumerDataSet: [consumer] });
    const answer = await signed(await scene.connect(), user, REQUEST.heartbeat, {}, body);
    equal(answer.code, RESPONSE_CODE.success);
  }
  const members = async () => {
    const { body } = await signed(client, 'bob', REQUEST.getConsumerList, { consumerGroup: GROUP });
    return JSON.parse(Buffer.from(body).toString()).consumerIdList;
  };
  deepEqual(await members(), [USER.user, 'bob']);
  await scene.serve(REMOVAL, 'userDeleted');
  deepEqual(await members(), ['bob']);
});

test('a producer from before access control gets replies by the rights of its last heartbeat', async (t) => {
  const options: { accessMode: AccessMode } = { accessMode: 'off' };
  const scene = await openClassic(t, options);
  await grant(scene, [['topic', TOPIC, 'pub']]);
  await grant(scene, READING, 'bob');
  const requesters = [USER.user, 'bob', ''];
  for (const user of requesters) {
    const body = JSON.stringify({
      clientID: `asker ${user}`,
      producerDataSet: [{ groupName: 'p' }],
    });
    await signed(await scene.connect(), user, REQUEST.heartbeat, {}, body);
  }
  options.accessMode = 'enforce';
  const replier = await scene.connect();
  const codes = [];
  for (const user of requesters) {
    const fields = {
      a: 'p',
      b: TOPIC,
      e: 0,
      f: 0,
      g: 1,
      i: `REPLY_TO_CLIENT\x01asker ${user}\x02`,
    };
    codes.push((await signed(replier, USER.user, REQUEST.sendReplyV2, fields)).code);
  }
  deepEqual(codes, [RESPONSE_CODE.success, RESPONSE_CODE.systemError, RESPONSE_CODE.systemError]);
});
