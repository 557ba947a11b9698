import { deepEqual, doesNotMatch, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { aGroupRoute, aNodeReport, MemoryNameServer } from '../../../test/cli/memory-cluster.ts';
import { answered, failed, MemoryTerminal } from '../../../test/cli/memory-environment.ts';
import { QueueOffset } from '../../base/units.ts';
import type { BrokerReply, BrokerRequest } from '../../protocol/broker-api.ts';

type Answer = (request: BrokerRequest) => BrokerReply;

/** Broker group `a` gives the answer, and by default `b` times out. */
function withSilentGroup(ofA: Answer, ofB: Answer = () => failed('timeout', 'no leader')) {
  const terminal = new MemoryTerminal((request, address) =>
    address.startsWith('a') ? ofA(request) : ofB(request),
  );
  const routes = ['a', 'b'].map((group) => aGroupRoute([group], { group }));
  terminal.nameServers[0] = new MemoryNameServer('127.0.0.1:9876', routes);
  return terminal;
}

const queues = [{ queueId: 0, minOffset: QueueOffset(0), nextOffset: QueueOffset(3) }];
const settings = { permission: 6, messageTypes: [1], createdAtMs: 0, minRetentionMs: 0 };
const topic = { topic: 'orders', queueCount: 1, ...settings, queues };

test('a view shows the groups that answer, names the other, and does not exit with 0', async () => {
  const terminal = withSilentGroup(() => answered({ kind: 'topicList', topics: [topic] }));
  equal(await terminal.run('topic', 'list', '-o', 'json'), 6);
  equal(JSON.parse(terminal.stdout.text).topics.length, 1);
  match(terminal.stderr.text, /topic list: incomplete, without broker group b\n.*b: .*no leader/s);
});

test('a broker group that is still joining is shown as progress', async () => {
  const reason = { code: 'noUsersYet', values: {} };
  const terminal = withSilentGroup(
    ({ kind }) =>
      kind === 'status'
        ? answered({ kind, status: aNodeReport('n1', { groupId: 'a', serving: true }) })
        : answered({ kind: 'topicList', topics: [topic] }),
    () => ({ kind: 'failure', code: 'unauthenticated', message: 'no users', reason }),
  );
  equal(await terminal.run('topic', 'list'), 7);
  match(terminal.stderr.text, /^under way: broker group b is joining/);
  await terminal.run('status');
  match(terminal.stdout.text, /leader n1.*group b of dev, joining the cluster/s);
  doesNotMatch(terminal.stderr.text, /error/);
});

test('a list in pages is the line of the whole list, beside a group that knows no pages, and asks a silent one once', async () => {
  const topics = [...'abcde'].map((name) => ({ ...topic, topic: name }));
  const whole: Answer = () => answered({ kind: 'topicList', topics });
  const paged: Answer = (request) => {
    ok(request.kind === 'topicList');
    const page = topics.filter((each) => each.topic > (request.page?.after ?? '')).slice(0, 2);
    const until = page[1]?.topic;
    return answered({ kind: 'topicList', topics: page, ...(until !== undefined && { until }) });
  };
  const list = async (ofA: Answer, ofB: Answer) => {
    const terminal = withSilentGroup(ofA, ofB);
    return { exit: await terminal.run('topic', 'list', '-o', 'json'), text: terminal.stdout.text };
  };
  const wanted = await list(whole, whole);
  equal(wanted.text, `${JSON.stringify(JSON.parse(wanted.text))}\n`);
  deepEqual([await list(paged, paged), await list(whole, paged)], [wanted, wanted]);

  const asked = new Set<string | undefined>();
  const partial = await list(paged, (request) => {
    if (request.kind === 'topicList') asked.add(request.page?.after);
    return failed('timeout', 'no leader');
  });
  deepEqual([partial.exit, JSON.parse(partial.text).topics.length, [...asked]], [6, 5, ['']]);
});

const ABSENCES: readonly (readonly [string, BrokerReply])[] = [
  ['topic list', answered({ kind: 'topicList', topics: [] })],
  ['topic describe orders', failed('topicNotFound', 'there is none')],
  ['group describe billing', failed('groupNotFound', 'there is none')],
  ['message find A-1', answered({ kind: 'messagesFound', messages: [] })],
  ['message trace A-1', answered({ kind: 'messagesFound', messages: [] })],
  ['quota list', answered({ kind: 'quotas', quotas: [] })],
];

for (const [words, reply] of ABSENCES) {
  test(`${words} claims no absence while a group is silent`, async () => {
    const terminal = withSilentGroup(() => reply);
    equal(await terminal.run(...words.split(' ')), 6);
    equal(terminal.stdout.text, '');
    match(terminal.stderr.text, /roker group b/);
    doesNotMatch(terminal.stderr.text, /does not exist|there is none|No message|no \w+ yet/);
  });
}

test('a change that depends on a description is not made from a partial one', async () => {
  const asked = new Set<string>();
  const until =
    (description: BrokerReply): Answer =>
    ({ kind }) => {
      asked.add(kind);
      return kind === 'identify' ? answered({ kind: 'identified', ids: [] }) : description;
    };
  const terminal = withSilentGroup(
    until(answered({ kind: 'topic', topic })),
    until(failed('timeout', 'no leader')),
  );
  equal(await terminal.run('topic', 'delete', 'orders', '--yes'), 6);
  deepEqual([...asked], ['identify', 'topicDescribe']);
});
