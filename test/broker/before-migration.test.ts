/** What callers get from a node whose applied state is below the served feature level. */
import { equal, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { NodeId, Term } from '../../src/base/units.ts';
import { settled } from '../memory/manual-clock.ts';
import { openBroker, TOPIC } from './broker-fixture.ts';

const WAIT_MS = 1_000;
const PUT = { kind: 'topicPut', topic: TOPIC, queueCount: 1 } as const;

async function aClosedNode() {
  const { clock, ownGateway: gateway, replica } = await openBroker();
  replica.awaitsMigration = () => true;
  const { signal } = new AbortController();
  const context = { deadlineAtMonotonicMs: clock.monotonicMs() + WAIT_MS, signal };
  return { clock, context, gateway, replica };
}

test('a request waits for the migration, and is then served', async () => {
  const { context, gateway, replica } = await aClosedNode();
  const answer = gateway.call(PUT, context);
  await settled();
  equal(gateway.waitingCount, 1);
  replica.awaitsMigration = () => false;
  replica.lead();
  equal((await answer).kind, 'topicPut');
});

test('a follower neither forwards nor answers by itself: the caller is told to try again', async () => {
  const { clock, context, gateway, replica } = await aClosedNode();
  replica.loseLeadership(NodeId('n2'));
  const requests = [PUT, { kind: 'catalogueState' }] as const;
  const ends = requests.map((each) => rejects(gateway.call(each, context), { code: 'timeout' }));
  await settled();
  equal(gateway.waitingCount, requests.length);
  clock.advance(WAIT_MS);
  await Promise.all(ends);
});

test('the status is answered, and a forwarded request goes back to its node', async () => {
  const { context, gateway } = await aClosedNode();
  equal((await gateway.call({ kind: 'status' }, context)).kind, 'status');
  const call = { request: PUT, hops: 1, retried: false, remainingMs: WAIT_MS, leaderTerm: Term(1) };
  equal((await gateway.answer(call, context.signal)).kind, 'notLeader');
});
