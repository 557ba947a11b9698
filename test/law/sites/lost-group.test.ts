import { equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { sendGrpc } from '../features/sends.ts';
import { openStage } from '../stage.ts';
import { NO_BUG } from '../world/broker-node.ts';
import { IdealGroup } from '../world/ideal-group.ts';
import { TOPICS } from '../world/world.ts';
import { stopForGood } from './lost-group.ts';

test('the witness sees a message that a lost broker group had not committed', async () => {
  const features = new Set(['grpc sends', 'grpc simple']);
  const stage = await openStage({
    seed: 1,
    features,
    stressed: [],
    saw: () => {},
    plant: NO_BUG,
    calmMs: 60_000,
  });
  const { cluster, ledger, operator, timeline } = stage;
  const brokers = cluster.pick();
  ok(brokers instanceof IdealGroup);
  const leaveOpenEntry = async () => {
    await timeline.sleep(1_000);
    for (const topic of TOPICS) await operator.createTopic(topic);
    stage.spawn(() => brokers.stall(10_000));
    stage.spawn(() => sendGrpc(stage, {}));
    await timeline.sleep(1_000);
  };
  await timeline.runUntil(leaveOpenEntry(), 10_000);
  const { copies } = ledger.sends[0]!;
  equal(copies.length, 0);
  stopForGood(brokers);
  equal(copies.length, 1);
});
