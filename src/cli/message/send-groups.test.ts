import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { aGroupRoute, MemoryNameServer } from '../../../test/cli/memory-cluster.ts';
import { answered, failed, MemoryTerminal, routing } from '../../../test/cli/memory-environment.ts';
import { PhysicalOffset, QueueOffset } from '../../base/units.ts';

const PLACE = { queueId: 2, queueOffset: QueueOffset(7), physicalOffset: PhysicalOffset(0) };

/** A cluster of four broker groups, in which `c` has no leader and `d` lacks the topic. */
function withGroups({ silent = '', storedIn = {} } = {}) {
  const groupsOfId = new Map<string, Set<string>>();
  const terminal = new MemoryTerminal(
    routing((request, [group = '']) => {
      ok(request.kind === 'send');
      for (const { messageId } of request.messages)
        groupsOfId.set(messageId, (groupsOfId.get(messageId) ?? new Set<string>()).add(group));
      if (group === silent) return failed('timeout', 'no leader');
      const receipts = request.messages.map(({ messageId }) => ({
        ...PLACE,
        ...storedIn,
        messageId,
        duplicate: false,
      }));
      return answered({ kind: 'sent', receipts });
    }),
  );
  const routes = ['a', 'b', 'c', 'd'].map((group) =>
    aGroupRoute([group], { group, ...(group === 'c' && { master: null }) }),
  );
  const nameServer = new MemoryNameServer('127.0.0.1:9876', routes);
  nameServer.topics = { orders: 'a,b,c' };
  terminal.nameServers[0] = nameServer;
  /** For each message, the groups that got an attempt. */
  const asked = () => [...groupsOfId.values()].map((groups) => [...groups].join());
  return { terminal, asked };
}

test('send shares the messages among the groups that have the topic and a leader', async () => {
  const { terminal, asked } = withGroups();
  equal(await terminal.run('send', 'orders', 'x', '--count', '200'), 0);
  deepEqual(new Set(asked()), new Set(['a', 'b']));
});

test('no retry goes to another group, and a silent group is named and gets no more', async () => {
  const { terminal, asked } = withGroups({ silent: 'b' });
  equal(await terminal.run('send', 'orders', 'x', '--count', '40', '--in-flight', '1'), 6);
  deepEqual(asked().toSorted(), [...Array(39).fill('a'), 'b']);
  match(terminal.stderr.text, /1 x No answer .* through broker group b: /);
});

test('--group chooses the group, and the receipt names the one that stored the message', async () => {
  const named = withGroups();
  equal(await named.terminal.run('send', 'orders', 'x', '--group', 'b'), 0);
  match(named.terminal.stdout.text, /^SEND_OK {2}orders\/2@7 {2}in b {2}msgId/);
  const { terminal, asked } = withGroups({ storedIn: { brokerGroup: 'a' } });
  equal(await terminal.run('send', 'orders', 'x', '--group', 'd', '-o', 'json'), 0);
  deepEqual([asked(), JSON.parse(terminal.stdout.text).brokerGroup], [['d'], 'a']);
});

test('an unknown --group sends nothing', async () => {
  const { terminal, asked } = withGroups();
  equal(await terminal.run('send', 'orders', 'x', '--group', 'e'), 2);
  deepEqual(asked(), []);
});
