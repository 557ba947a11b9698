/** The keys of a topic with a period are known to whichever node comes to lead. */
import { deepEqual, equal, ok, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { outgoing, TOPIC } from '../broker/broker-fixture.ts';
import { keyed, OTHER } from '../broker/once-scene.ts';
import { addressOf, n } from './admin-group.ts';
import { openStandbyScene, type StandbyScene, WEST } from './standby-scene.ts';

/** Stores a key before each change. After it, all keys so far must be known, whoever sends them. */
async function expectKeysAcross(
  { close, serve }: StandbyScene,
  ...changes: readonly (() => Promise<void>)[]
): Promise<void> {
  const settings = { queueCount: 1, messageTypes: [], onceMs: 3_600_000 };
  await serve({ kind: 'topicChange', topic: TOPIC, mayCreate: true, ...settings });
  let sendCount = 0;
  const send = async (key: number, more = {}) => {
    const clientId = `start${sendCount++}`;
    const messages = [outgoing(keyed(`k${key}`, { messageId: clientId, ...more }))];
    const sent = await serve({ kind: 'send', messages, clientId });
    ok(sent.kind === 'sent');
    return sent.receipts.map(({ duplicate, queueOffset }) => [queueOffset, duplicate]);
  };
  for (const [at, change] of changes.entries()) {
    deepEqual(await send(at), [[at, false]]);
    await change();
    for (let key = 0; key <= at; key++) deepEqual(await send(key), [[key, true]]);
    await rejects(send(at, OTHER), /ONCE_CONFLICT/);
  }
  await close();
}

test('keys outlive a switch-over and the way back', async () => {
  const scene = await openStandbyScene();
  const switchTo = (region: string) => async () => {
    await scene.admins.wait({ kind: 'switchOver', region });
    equal(WEST.includes((await scene.group.leader()).nodeId), region === 'west');
  };
  await expectKeysAcross(scene, switchTo('west'), switchTo('main'));
});

test('a node that has replaced another one knows the keys', async () => {
  const scene = await openStandbyScene([]);
  const { admins, group } = scene;
  await expectKeysAcross(scene, async () => {
    const [oldNodeId, newNodeId] = [(await group.leader()).nodeId, n(4)];
    await admins.kill(oldNodeId);
    await group.pass(40_000);
    const replace = {
      kind: 'replace',
      oldNodeId,
      newNodeId,
      raftAddress: addressOf(newNodeId),
    } as const;
    const { ticket } = await admins.change(replace);
    ok(ticket);
    await admins.join(ticket);
    equal((await admins.wait(replace)).state, 'done');
    await admins.wait({ kind: 'transfer', to: newNodeId });
    equal((await group.leader()).nodeId, newNodeId);
  });
});
