import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import { encodeCommandRecord } from '../../src/store/state/features/commands.ts';
import { openBroker, TOPIC } from '../broker/broker-fixture.ts';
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
