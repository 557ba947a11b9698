/** Messages that no filter of a stopped consumer group accepts do not hold the log. */
import { deepEqual, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { booksOf } from './books-scene.ts';
import { ids } from './broker-fixture.ts';
import { runAt } from './broker-terminal.ts';
import { AGE_MS, openScene } from './keeping-scene.ts';

const MEMBERS = {
  'a tag': [{ tags: ['paid', 'refunded'] }],
  SQL: [{ sql: "TAGS <> 'other'" }],
  'the tags of two members': [{ tags: ['paid'] }, { tags: ['refunded'] }],
};
const WANTED = ['paid-0', 'refunded-100', 'paid-200'];

for (const [name, filters] of Object.entries(MEMBERS)) {
  test(`by ${name}, 3 of 303 messages are kept, and the log moves on`, async (t) => {
    const scene = await openScene(t);
    const { pass, receive, replica, send } = scene;
    await scene.set({ queueCount: 1 });
    for (const [at, filter] of filters.entries()) await receive({ clientId: `c${at}`, filter });
    for (const messageId of WANTED) {
      await send({ messageId, tag: messageId.split('-')[0]! });
      await send(...Array.from({ length: 100 }, () => ({ tag: 'other' })));
    }
    const { endOffset } = replica.status();
    await send({ topic: 'unread' });
    await pass(AGE_MS);
    ok(replica.state.logStart.offset >= endOffset);
    const { counts, losses } = booksOf(scene);
    deepEqual(
      [await counts(), await losses()],
      [{ stored: 303, waiting: 3, filteredOut: 300 }, []],
    );
    deepEqual(ids(await receive()), WANTED.toSorted());
  });
}

test('the backlog of an unused consumer group with a filter is shown as an upper bound', async (t) => {
  const scene = await openScene(t);
  await scene.set({ queueCount: 1 });
  await scene.receive({ filter: { tags: ['paid'] } });
  await scene.send({ tag: 'paid' }, { tag: 'other' });
  await scene.pass(3_600_000);
  const said = async (line: string) => (await runAt(scene, 'group', ...line.split(' '))).stdout;
  match(await said('list --unused-for 10m'), /billing .* <=2 /);
  match(
    await said('prune --unused-for 10m --accept-loss --dry-run'),
    /backlog of up to 2 messages/,
  );
});
