/** After a rolled-back disk, the queue offsets of the lost entries are given out again. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { NodeId, QueueOffset } from '../../src/base/units.ts';
import { decodeMessageRecords, messageIdOf } from '../../src/protocol/message/message-record.ts';
import { encodeCommandRecord } from '../../src/store/state/features/commands.ts';
import { type Fixture, GROUP } from './broker-fixture.ts';
import { diskOf, failOver, keptCountOf, openMainSite, reconcile } from './lost-site.ts';

const TOPIC = 'refunds';
const QUEUE = { group: GROUP, topic: TOPIC, queueId: 0 };

test('a pull consumer gets the messages that took the offsets of lost ones, and none from before', async () => {
  let at = QueueOffset(0);
  const take = async ({ serve }: Fixture) => {
    const limits = { filter: { tags: [] }, countMax: 32, waitMs: 0 };
    const pulled = await serve({ kind: 'pull', ...QUEUE, ...limits, queueOffset: at }, 'pulled');
    at = pulled.nextOffset;
    await serve({ kind: 'offsetPut', ...QUEUE, queueOffset: at }, 'offsetKept');
    return decodeMessageRecords(pulled.records).map(messageIdOf);
  };
  const send = (site: Fixture, ...ids: readonly string[]) =>
    site.send(...ids.map((messageId) => ({ messageId, topic: TOPIC })));
  const main = await openMainSite();
  await main.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  await send(main, 'kept');
  await take(main);
  const keptCount = keptCountOf(main);
  await send(main, 'lost');
  await take(main);
  const survivor = await failOver(main, keptCount, 0);
  await send(survivor, 'skipped', 'later');
  deepEqual(await take(survivor), ['later']);
  const stranded = { nodeId: NodeId('n1'), directory: '/old/n1', isSettled: false };
  const records = encodeCommandRecord({ kind: 'strandedPut', ...stranded });
  await survivor.replica.propose({ records, messageRecordAt: [] });
  for (const expected of [['skipped', 'later', 'lost'], []]) {
    const { exit, stderr } = await reconcile(survivor, [diskOf(main)], '--resend');
    equal(exit, 0, stderr);
    deepEqual([...(await take(survivor)), ...(await take(survivor))], expected);
  }
});
