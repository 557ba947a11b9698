import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { orderKeyOf } from '../../src/protocol/message/message-group.ts';
import { type Command, encodeCommandRecord } from '../../src/store/state/features/commands.ts';
import { GROUP, openBroker, TOPIC } from '../broker/broker-fixture.ts';
import { differences } from './account-audit.ts';
import { AccountModel } from './account-model.ts';

test('the model of the account leaves out a deletion that was meant for an earlier topic', async () => {
  const { replica, send } = await openBroker();
  await send({ messageId: 'before' });
  const ids = [{ of: 'topic', name: TOPIC, localId: 'earlier' }] as const;
  const records = Buffer.concat([
    encodeCommandRecord({ kind: 'idCheck', ids, commandCount: 1 }),
    encodeCommandRecord({ kind: 'topicDelete', topic: TOPIC }),
  ]);
  await replica.propose({ records, messageRecordAt: [] });
  await send({ messageId: 'after' });
  const model = new AccountModel();
  model.follow(replica);
  equal(model.topicCounts(TOPIC)?.stored, 2);
});

test('purged messages hold back no later one, although a delivery names them as waiting', async () => {
  const { ack, replica, send, receive, serve } = await openBroker();
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  const ordered = (messageId: string) => ({ messageId, messageGroup: 'alice' });
  await send(ordered('a'), ordered('b'));
  const waiting = [{ orderKey: orderKeyOf('alice'), firstOffset: 1, messageCount: 1 }];
  const queues = [{ queueId: 0, nextOffset: 2, deliveries: [], passedCount: 0, waiting }];
  const poll = { clientId: 'c', attemptId: '', relay: '', autoRenew: false, invisibleUntilMs: 0 };
  const [later] = await send(ordered('c'));
  const commands = [
    { kind: 'topicPurge', topic: TOPIC, beforeOffset: later!.physicalOffset, cause: 'purge' },
    { kind: 'deliver', group: GROUP, topic: TOPIC, ...poll, atMs: 0, queues },
  ];
  const records = Buffer.concat(commands.map((each) => encodeCommandRecord(each as Command)));
  await replica.propose({ records, messageRecordAt: [] });
  const [message] = await receive();
  await ack(message!.handle);
  const model = new AccountModel();
  model.follow(replica);
  equal(model.groupCounts(TOPIC).get(GROUP)?.acknowledged, 1);
  deepEqual(differences(replica.state, model), []);
});
