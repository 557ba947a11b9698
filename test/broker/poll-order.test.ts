/** Which of the waiting polls gets the next message. The fixture's own node is n1. */
import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { openBroker } from './broker-fixture.ts';

const WAIT_MS = 15_000;

/** Each poll is named by its client and node. One that is served polls again. */
async function served(polls: readonly string[], messageCount: number, autoRenew = true) {
  const { clock, receive, send } = await openBroker();
  const order: string[] = [];
  const loop = async (name: string): Promise<void> => {
    const [clientId = '', node] = name.split('@');
    const poll = { autoRenew, clientId, relay: `boot-${node}`, waitMs: WAIT_MS };
    while ((await receive(poll)).length > 0) order.push(name);
  };
  await send({ messageId: 'first' });
  await receive();
  const loops = polls.map(loop);
  for (let count = 0; count < messageCount; count++) {
    await clock.advanceSettling(1);
    await send({ messageId: `m${count}` });
  }
  await clock.advanceSettling(1);
  await clock.advanceSettling(WAIT_MS);
  await Promise.all(loops);
  return order;
}

test('a push consumer that keeps up gets its messages at the leader', async () => {
  deepEqual(await served(['a@n2', 'a@n3', 'a@n1'], 3), ['a@n1', 'a@n1', 'a@n1']);
});

test('a poll at the leader takes no turn from another client', async () => {
  const order = await served(['a@n2', 'b@n2', 'a@n1', 'b@n3'], 6);
  deepEqual(order, ['a@n1', 'b@n2', 'a@n1', 'b@n3', 'a@n1', 'b@n2']);
});

test("a simple consumer's polls are served in their order", async () => {
  deepEqual(await served(['a@n2', 'a@n1'], 3, false), ['a@n2', 'a@n1', 'a@n2']);
});
