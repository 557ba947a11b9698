/** A topic accepts the types of messages that somebody chose for it, and every type where nobody did. */
import { deepEqual, equal, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { EVERY_TYPE, MESSAGE_TYPES } from '../../src/protocol/message/message-types.ts';
import { type Command, encodeCommandRecord } from '../../src/store/state/features/commands.ts';
import { type Fixture, openBroker, TOPIC } from './broker-fixture.ts';

async function apply({ replica }: Fixture, command: Command): Promise<void> {
  const records = encodeCommandRecord(command);
  const outcome = await replica.propose({ records, messageRecordAt: [] });
  equal(outcome.kind, 'applied');
}

const typesOf = async (broker: Fixture): Promise<readonly number[]> => {
  const request = { kind: 'topicDescribe', topic: TOPIC } as const;
  return (await broker.serve(request, 'topic')).topic.messageTypes;
};

test('a topic accepts every type until somebody chooses', async () => {
  const broker = await openBroker();
  await broker.send({});
  deepEqual(await typesOf(broker), EVERY_TYPE);
  const { delay, fifo } = MESSAGE_TYPES;
  await apply(broker, { kind: 'topicTypesPut', topic: TOPIC, messageTypes: [delay, fifo, delay] });
  deepEqual(await typesOf(broker), [fifo, delay]);

  await rejects(broker.send({}), {
    code: 'typeNotAccepted',
    message:
      'Topic "payments" accepts messages of type fifo, delay, this one is of type normal. ' +
      'Allow it with: mq-raft topic set payments --type fifo,delay,normal',
  });
  // More queues change no type.
  await broker.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 9 }, 'topicPut');
  deepEqual(await typesOf(broker), [fifo, delay]);
  await apply(broker, { kind: 'topicTypesPut', topic: TOPIC, messageTypes: [] });
  equal((await broker.send({})).length, 1);
});

test('a topic of the name of a deleted one accepts every type again', async () => {
  const broker = await openBroker();
  await broker.send({});
  const messageTypes = [MESSAGE_TYPES.fifo];
  await apply(broker, { kind: 'topicTypesPut', topic: TOPIC, messageTypes });
  await broker.serve({ kind: 'topicDelete', topic: TOPIC }, 'topicDeleted');
  await broker.send({});
  deepEqual(await typesOf(broker), EVERY_TYPE);
});
