/** Whose messages the page shows to a user. */
import { deepEqual, equal } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { API_LIMITS } from '../../src/broker/front/http/limits.ts';
import { GROUP, openBroker, TOPIC } from './broker-fixture.ts';
import { openPage } from './page-fixture.ts';

const SECRET = 'correct horse';
const HIDDEN = 'salaries';

/** The user may see the cluster, and consume from TOPIC with GROUP. */
async function openAsReader(t: TestContext) {
  const broker = await openBroker({ accessMode: 'enforce' });
  await broker.serve({ kind: 'topicPut', topic: HIDDEN, queueCount: 1 }, 'topicPut');
  await broker.serve({ kind: 'userChange', user: 'ann', mayCreate: true, secret: SECRET }, 'user');
  const rules = (
    [
      ['cluster', '*', 'get'],
      ['topic', TOPIC, 'sub'],
      ['group', GROUP, 'sub'],
    ] as const
  ).map(([resource, pattern, action]) => {
    return { resource, pattern, actions: [action], isDenied: false, sources: [] };
  });
  await broker.serve({ kind: 'accessPut', user: 'ann', rules, isReplaced: false }, 'user');
  const { raw } = await openPage(t, undefined, broker);
  const headers = { authorization: `Basic ${btoa(`ann:${SECRET}`)}` };
  return { broker, get: (path: string) => raw(path, { headers }) };
}

test('a user sees the messages of the topics that it may consume from, and no others', async (t) => {
  const { broker, get } = await openAsReader(t);
  await broker.send({ messageId: 'M1', body: Buffer.from('open') });
  await broker.send({ messageId: 'M2', topic: HIDDEN, body: Buffer.from('private') });
  await broker.receive();
  for (const [path, status] of [
    [`rows?topic=${TOPIC}`, 200],
    [`find?topic=${TOPIC}&id=M1`, 200],
    [`letters?group=${GROUP}`, 200],
    ['waiting', 200],
    ['letters?group=payroll', 403],
    ['row', 403],
    ['rows', 403],
    ['trace?messageId=M2', 403],
    ...['row', 'rows', 'find', 'message', 'trace'].flatMap((name) => [
      [`${name}?id=M2&topic=${HIDDEN}`, 403] as const,
      [`${name}?id=M2&topic=${TOPIC}&topic=${HIDDEN}`, 403] as const,
    ]),
  ] as const) {
    equal((await get(path)).status, status, path);
  }
  const twice = await get(`rows?topic=${HIDDEN}&topic=${TOPIC}`);
  deepEqual(JSON.stringify(twice).match(/open|private/g), ['open']);
});

test('a look-up in all topics finds what the user may read behind what it may not', async (t) => {
  const { broker, get } = await openAsReader(t);
  const hidden = { topic: HIDDEN, keys: ['K'], body: Buffer.from('private') };
  const many = Array.from({ length: API_LIMITS.messagesMax }, () => hidden);
  await broker.send(...many);
  await broker.send({ keys: ['K'], body: Buffer.from('open') });
  await broker.send(...many);
  deepEqual(JSON.stringify(await get('find?id=K')).match(/"open"|private/g), ['"open"']);
});
