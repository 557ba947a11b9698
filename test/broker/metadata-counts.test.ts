import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { Overlay } from '../../src/store/state/kv/overlay.ts';
import { ClusterTerminal } from '../cli/cluster-terminal.ts';
import { GROUP, openBroker } from './broker-fixture.ts';

test('creating a topic or a group does not list the others', async (t) => {
  const broker = await openBroker();
  const { state } = broker.replica;
  const lists = [t.mock.method(state, 'topics'), t.mock.method(state, 'groups')];
  const terminal = new ClusterTerminal(broker);
  for (const noun of ['topic', 'group']) equal(await terminal.run(noun, 'create', 'a'), 0);
  for (const { mock } of lists) equal(mock.callCount(), 0);
  equal(state.topicCount(), state.topics().length);
  equal(state.groupCount(), 1);
});

test('a topic that is deleted or asked about, and a client that leaves, read no rows of other groups', async (t) => {
  const rowsReadWith = async (groupCount: number): Promise<number> => {
    const { receive, replica, send, serve, ack } = await openBroker();
    for (const topic of ['first', 'gone', 'other']) await send({ topic });
    await send({});
    await receive({ topic: 'gone' });
    await ack(...(await receive()).map(({ handle }) => handle));
    for (let i = 0; i < groupCount; i++) {
      const subscription = { group: `g${i}`, topics: ['other'] };
      await serve({ kind: 'subscribe', ...subscription }, 'subscribed');
    }
    // The first deletion builds the index of subscribers.
    await serve({ kind: 'topicDelete', topic: 'first' }, 'topicDeleted');
    const reads = [
      t.mock.method(Overlay.prototype, 'get'),
      t.mock.method(Overlay.prototype, 'range'),
    ];
    await serve({ kind: 'clientGone', clientId: 'c1' }, 'noted');
    deepEqual((await serve({ kind: 'groupsOfTopic', topic: 'gone' }, 'groupsOfTopic')).groups, [
      GROUP,
    ]);
    await serve({ kind: 'topicPurgePlan', topic: 'gone' }, 'topicPurgePlanned');
    await serve({ kind: 'topicDelete', topic: 'gone' }, 'topicDeleted');
    deepEqual(replica.state.groupsOf('gone'), []);
    const count = reads.reduce((sum, { mock }) => sum + mock.callCount(), 0);
    t.mock.restoreAll();
    return count;
  };
  equal(await rowsReadWith(100), await rowsReadWith(1));
});
