/** `mq-raft export` and the copies that only one consumer group gets. */
import { deepEqual, doesNotMatch, match } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { GROUP, outgoing, TOPIC } from '../../../test/broker/broker-fixture.ts';
import { MigrationScene, THERE } from '../../../test/cli/migration-scene.ts';
import { QueueOffset } from '../../base/units.ts';
import { delay } from '../../io/pause.ts';
import { addressedTo } from '../../protocol/message/addressee.ts';
import { encodeMessageRecord } from '../../protocol/message/message-record.ts';
import { storedMessageOf } from '../../protocol/message-contents.ts';
import { EXPORT_LIMITS } from '../../protocol/requests/exports.ts';

const OTHER = 'audit';
const HELD_BACK = /billing must first consume payments here/;

/** Two groups have yet to consume m1 and m2. Between them lies a copy for one group. */
async function aCopy(t: TestContext) {
  const scene = await MigrationScene.open(t);
  const { here, old } = scene;
  old.queues.delete(`${TOPIC}/1`);
  await scene.groups.createSpread(1);
  for (const group of [GROUP, OTHER]) await here.receive({ group });
  const putBack = (messageId: string) => {
    const place = { queueId: 0, queueOffset: QueueOffset(0), storeTimestampMs: 1 };
    const copy = storedMessageOf(outgoing({ messageId }), 'replay', place, '10.0.0.1:1');
    const records = [encodeMessageRecord(addressedTo(GROUP, copy))];
    const how = { isOwnTopic: true, mayBeStored: false, passedBy: [], isDryRun: false };
    return here.call({ kind: 'putBack', topic: TOPIC, ...how, records });
  };
  const consume = async (batchSize: number) => {
    await here.ack(...(await here.receive({ batchSize })).map(({ handle }) => handle));
    await scene.stopConsumers();
  };
  await here.send({ messageId: 'm1' });
  await putBack('copy');
  await here.send({ messageId: 'm2' });
  await scene.stopConsumers();
  return { scene, putBack, consume };
}

test('a copy for one group stays here, and holds back only that group and the end', async (t) => {
  const { scene, consume } = await aCopy(t);
  for (const _ of ['first run', 'second run']) {
    const { flat } = await scene.exported();
    deepEqual(scene.dueThere(TOPIC, OTHER), [['m1', 'm2']]);
    match(flat, /audit may start at RocketMQ/);
    match(flat, HELD_BACK);
    doesNotMatch(flat, /nothing is left/);
  }
  match((await scene.ends(4, 'export', '--end')).stderr, /billing/);
  await consume(2);
  match((await scene.exported()).flat, /billing may start at RocketMQ .*nothing is left/);
  deepEqual(scene.dueThere(), [['m2']]);
  await scene.ends(0, 'export', '--end');
});

test('a running export notices a later copy, and a group that goes back before one', async (t) => {
  const { scene, putBack, consume } = await aCopy(t);
  await consume(3);
  const running = scene.start(['export', THERE, '-o', 'json']);
  const reaches = (phase: string) =>
    scene.until(() => running.stdout !== '' && running.json.groups[1].phase === phase, running);
  await reaches('ready');
  await putBack('later');
  await reaches('partial');
  const queue = { kind: 'offsetPut', group: GROUP, topic: TOPIC, queueId: 0 } as const;
  await consume(1);
  await reaches('ready');
  await scene.here.call({ ...queue, queueOffset: QueueOffset(3) });
  await reaches('partial');
  running.terminal.interruptNow();
  await scene.until(() => running.exit !== null, running);
});

test('no group may start before the backlog has been searched for its copies', async (t) => {
  const { scene, putBack, consume } = await aCopy(t);
  await consume(3);
  await scene.exported();
  const body = Buffer.alloc(EXPORT_LIMITS.readSizeBytesMax);
  for (let i = 0; i < 8; i++) await scene.here.send({ messageId: `page${i}`, body });
  await putBack('last');
  const running = scene.start(['export', THERE], {
    // Each page takes a whole round.
    before: async (_, { kind }) => {
      if (kind === 'queueRead') await delay(scene.clock, 2_000, t.signal);
    },
  });
  await scene.until(() => HELD_BACK.test(running.flat), running);
  running.terminal.interruptNow();
  await scene.until(() => running.exit !== null, running);
  doesNotMatch(running.flat, /billing may start/);
  match(running.flat, /audit may start/);
  doesNotMatch(running.flat, /\b0 to go/);
});
