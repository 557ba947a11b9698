/** Below feature level 5, where the leader renews unasked. A node dies with an answer to a push consumer that lives: the messages come again within a minute. */

import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { NodeId } from '../../src/base/units.ts';
import { AUTO_RENEW } from '../../src/broker/common/limits/consume.ts';
import { LEAVE_LIMITS } from '../../src/broker/front/grpc/limits.ts';
import { LEVEL_OF } from '../../src/protocol/level-of.ts';
import { type Fixture, ids, openBroker } from './broker-fixture.ts';

const N2 = NodeId('n2');
const PUSH = { autoRenew: true, attemptId: 't1', relay: 'boot-n2' };

/** Message `a` is on its way to client c1 through n2. */
async function onItsWay({
  featureLevel = LEVEL_OF.relay as number,
  relay = PUSH.relay,
} = {}): Promise<Fixture> {
  const fixture = await openBroker({ featureLevel });
  const { replica, send, receive } = fixture;
  replica.addresses.set(N2, { raft: 'n2:1', grpc: 'n2:2', http: 'n2:3' });
  replica.connected.add(N2);
  replica.bootIds.set(N2, 'boot-n2');
  await send({ messageId: 'a' });
  equal((await receive({ ...PUSH, relay })).length, 1);
  return fixture;
}

/** The client is heard all the time. */
async function pass({ serve, clock }: Fixture, ms: number): Promise<void> {
  for (let passedMs = 0; passedMs < ms; passedMs += 1_000) {
    await serve({ kind: 'clientSeen', clientId: 'c1' }, 'noted');
    await clock.advanceSettling(1_000);
  }
}

const forOthers = async ({ receive }: Fixture) => ids(await receive({ clientId: 'c2' }));

test('what a dead node was handing out comes again after a minute, not before', async () => {
  const fixture = await onItsWay();
  fixture.replica.connected.delete(N2);
  await pass(fixture, 59_000);
  deepEqual(await forOthers(fixture), []);
  await pass(fixture, 1_000);
  deepEqual(await forOthers(fixture), ['a']);
});

test('a node that was started again in a moment is not the one that handed it out', async () => {
  const fixture = await onItsWay();
  fixture.replica.bootIds.set(N2, 'boot-n2-again');
  await pass(fixture, 60_000);
  deepEqual(await forOthers(fixture), ['a']);
});

test('the leader itself dies with the answer, and the next one knows', async () => {
  const fixture = await onItsWay({ relay: 'boot-n1' });
  fixture.replica.loseLeadership(null);
  fixture.replica.bootId = 'boot-n1-again';
  fixture.replica.lead();
  await pass(fixture, 60_000);
  deepEqual(await forOthers(fixture), ['a']);
});

for (const relay of ['boot-n1', 'boot-n2']) {
  test(`a client keeps what it works on, whatever becomes of ${relay} later`, async () => {
    const fixture = await onItsWay({ relay });
    const { replica } = fixture;
    await pass(fixture, LEAVE_LIMITS.heldMs);
    replica.connected.delete(N2);
    replica.loseLeadership(null);
    replica.bootId = 'boot-n1-again';
    replica.lead();
    await pass(fixture, 300_000);
    deepEqual(await forOthers(fixture), []);
  });
}

test('a node that cannot be reached for a moment costs nothing', async () => {
  const fixture = await onItsWay();
  fixture.replica.connected.delete(N2);
  await pass(fixture, 50_000);
  fixture.replica.connected.add(N2);
  await pass(fixture, 300_000);
  deepEqual(await forOthers(fixture), []);
});

test('a client that asks again at another node has it at once, as the same delivery', async () => {
  const fixture = await onItsWay();
  const { ack, receive, replica } = fixture;
  replica.connected.delete(N2);
  await pass(fixture, 5_000);
  const [again] = await receive({ ...PUSH, relay: 'boot-n1' });
  deepEqual([again?.messageId, again?.attempt], ['a', 1]);
  deepEqual(await ack(again!.handle), ['ok']);
  await pass(fixture, 60_000);
  deepEqual(await forOthers(fixture), []);
});

test('a group with older members records no relay, and renews until it loses a node', async () => {
  const fixture = await onItsWay({ featureLevel: 1 });
  await pass(fixture, 300_000);
  deepEqual(await forOthers(fixture), []);
  fixture.replica.connected.delete(N2);
  await pass(fixture, 60_000);
  deepEqual(ids(await fixture.receive({ ...PUSH, attemptId: 't2' })), ['a']);
  await pass(fixture, 300_000);
  deepEqual(await forOthers(fixture), []);
});

// Or a rolling restart would give to others what a client works on.
test('messages are renewed before a node that is left by its clients may stop', () => {
  const renewedAfterMs = AUTO_RENEW.invisibleMs - AUTO_RENEW.renewBelowMs + AUTO_RENEW.scanPeriodMs;
  ok(renewedAfterMs < LEAVE_LIMITS.heldMs);
});

test('a delivery by a front process of 0.4.0 is renewed as long as its node lives', async () => {
  const fixture = await onItsWay({ relay: 'boot-n2/1' });
  await pass(fixture, 60_000);
  deepEqual(await forOthers(fixture), []);
  const lost = await onItsWay({ relay: 'boot-n2/1' });
  lost.replica.connected.delete(N2);
  await pass(lost, 60_000);
  deepEqual(await forOthers(lost), ['a']);
});

test('a leader of 0.4.0 hears that this node has no front processes', async () => {
  const { serve } = await openBroker();
  deepEqual((await serve({ kind: 'frontRelays' }, 'frontRelays')).relays, []);
});
