import { deepEqual } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import {
  aMessage,
  aPoll,
  GROUP,
  receiveMessages,
  send,
} from '../../../../../test/grpc/requests.ts';
import { setUp } from '../../../../../test/grpc/set-up.ts';

/** @returns how long each poll may wait, of the 2 s that it asks for */
async function waitsOf(t: TestContext, names: string[], polls: string[], autoRenew = false) {
  const { connect, gateway } = await setUp(t);
  await gateway.addTopic('other', 1);
  const client = connect('c');
  const subscriptions = names.map((name) => ({ topic: { name }, expression: { type: 1 } }));
  const telemetry = client.telemetry();
  telemetry.say({ settings: { clientType: 3, subscription: { group: GROUP, subscriptions } } });
  await telemetry.commands(1);
  for (const poll of polls) {
    const topic = { name: poll.replace('empty ', '') };
    if (topic.name === poll)
      await send(
        client,
        aMessage({ messageId: `m${gateway.requests('receive').length}` }, { topic }),
      );
    const fields = { messageQueue: { topic }, longPollingTimeout: { seconds: 2 }, autoRenew };
    await receiveMessages(client, aPoll(fields));
  }
  return gateway.requests('receive').map(({ waitMs }) => waitMs);
}

test('a simple consumer does not wait at an idle topic while another is busy', async (t) => {
  const polls = ['orders', 'empty other', 'orders', 'empty other', 'empty orders', 'empty other'];
  deepEqual(
    await waitsOf(t, ['orders', 'other'], [...polls, 'other']),
    [1_000, 0, 0, 0, 0, 0, 1_000],
  );
});

test('a consumer of one topic and a push consumer wait as long as they ask', async (t) => {
  deepEqual(await waitsOf(t, ['orders'], ['orders', 'orders']), [2_000, 2_000]);
  deepEqual(await waitsOf(t, ['orders', 'other'], ['orders', 'other'], true), [2_000, 2_000]);
});
