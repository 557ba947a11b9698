/** A purge is undone with the command that it prints. */
import { deepEqual, doesNotMatch, equal, ok as isTrue, match } from 'node:assert/strict';
import { test } from 'node:test';
import { LogIndex, Term } from '../../src/base/units.ts';
import { answered, failed } from '../cli/memory-environment.ts';
import { GROUP, TOPIC } from './broker-fixture.ts';
import { moveTo, retire } from './move-scene.ts';
import { anArchivedCluster, numbered, type Scene, URL } from './purge-undo-scene.ts';

const OTHER = 'audit';
const REPLAY = ['archive', 'replay', URL, TOPIC];
const PURGED = [...REPLAY, '--purged', '--consumer-group', GROUP];

/** The consumer group has begun in every broker group, and lacks the keys. */
async function lacking(scene: Scene, keys: readonly string[]) {
  await scene.drain();
  await scene.store(scene.a, keys);
  const [command, ...others] = await scene.purge();
  deepEqual(others, []);
  return command!;
}

/** Fails the requests of a kind after the first `count`, once the broker has carried them out. @returns ends that */
function losingAnswers({ terminal: { cluster } }: Scene, kind: string, count: number) {
  const { answer } = cluster;
  let leftCount = count;
  cluster.answer = async (request, address) => {
    const reply = await answer(request, address);
    return request.kind === kind && leftCount-- <= 0 ? failed('internal', 'Lost.') : reply;
  };
  return () => {
    cluster.answer = answer;
  };
}

test('a group that lacks 5 messages gets those 5, and no other group gets any', async (t) => {
  const scene = await anArchivedCluster(t, { queueCount: 4 });
  const { a, ack, drain, ok, purge, receive, store } = scene;
  await store(a, numbered('old', 800));
  await drain();
  await store(a, numbered('new', 8));
  // It acknowledges three of the last eight, between those that it lacks.
  const last = await receive(a);
  await ack(a, GROUP, [last[1]!, last[4]!, last[6]!]);
  const lacks = [0, 2, 3, 5, 7].flatMap((at) => last[at]!.keys);
  equal((await drain(OTHER)).length, 808);
  const [command, ...others] = await purge();
  deepEqual(others, []);
  await store(a, numbered('live', 7));
  await scene.capture();

  equal(
    await ok(...command!, '--dry-run'),
    `would send 5 messages of ${TOPIC} to consumer group ${GROUP}\n`,
  );
  doesNotMatch(await ok('account', TOPIC, '--losses'), /made good/);
  equal(await ok(...command!), `done: sent 5 messages of ${TOPIC} to consumer group ${GROUP}\n`);
  deepEqual((await drain()).sort(), [...numbered('live', 7), ...lacks.sort()]);
  deepEqual((await drain(OTHER)).sort(), numbered('live', 7));
  deepEqual((await drain('late', { filter: { sql: 'a IS NULL' } })).sort(), numbered('live', 7));
  match(await ok('account', TOPIC, '--losses'), /purged, made good/);
  const { losses } = JSON.parse(await ok('account', TOPIC, '--losses', '-o', 'json'));
  for (const { madeGoodCount, messageCount } of losses) equal(madeGoodCount, messageCount);
  await ok('account', TOPIC);
});

test('a replay into the own topic keeps queues and order, and skips what the topic has', async (t) => {
  const { a, b, capture, ok, pull, purge, run, store } = await anArchivedCluster(t, {
    queueCount: 4,
  });
  const queues = [a, b].flatMap((at) =>
    [0, 1, 2, 3].map((queueId) => ({
      at,
      queueId,
      keys: numbered(`${at.groupId}/${queueId}-`, 25),
    })),
  );
  for (let turn = 0; turn < 25; turn++)
    for (const { at, keys, queueId } of queues) await store(at, [keys[turn]!], { queueId });
  await purge();
  await store(b, numbered('live', 7), { queueId: 0 });
  await run(500);
  await capture();
  match(await ok(...REPLAY, '--into', TOPIC, '--dry-run'), /would send 200 messages.*skipped 7/);
  match(await ok(...REPLAY, '--into', TOPIC), /sent 200 messages.*skipped 7/);
  await run(500);
  await capture();
  match(await ok(...REPLAY, '--into', TOPIC, '--again'), /sent 0 messages.*skipped 407/);
  for (const { at, keys, queueId } of queues) {
    const live = at === b && queueId === 0 ? numbered('live', 7) : [];
    deepEqual(await pull(at, OTHER, queueId, 25), [...live, ...keys]);
  }
  // The archive now has the messages and their copies.
  await purge();
  match(await ok(...REPLAY, '--into', TOPIC, '--again'), /sent 207 messages/);
});

test('a second run sends nothing, even after the copies have expired', async (t) => {
  const scene = await anArchivedCluster(t);
  const command = await lacking(scene, ['1', '2']);
  await scene.ok(...command);
  match(await scene.ok(...command, '--again'), /sent 0 messages.*skipped 2/);
  deepEqual(await scene.drain(), ['1', '2']);
  await scene.ok('topic', 'set', TOPIC, '--max-retention', '1m');
  await scene.run(150_000);
  const { min, next } = scene.a.replica.state.queueRange(TOPIC, 0);
  deepEqual([min, next], [4, 4]);
  const { notes, out } = await scene.cli(...command);
  match(notes + out, /already replayed.*sent 0 messages/s);
  match(await scene.ok(...command, '--again'), /sent 2 messages/);
});

test('what retention took is no part of a purge', async (t) => {
  const scene = await anArchivedCluster(t);
  await scene.drain();
  await scene.store(scene.a, ['expired']);
  await scene.ok('topic', 'set', TOPIC, '--max-retention', '1m');
  await scene.run(150_000);
  await scene.store(scene.a, ['purged']);
  await scene.purge();
  await scene.ok(...PURGED);
  deepEqual(await scene.drain(), ['purged']);
});

for (const [kind, count] of [
  ['putBack', 2],
  ['lossesMend', 0],
] as const) {
  test(`a run that loses an answer to ${kind} resumes without its machine`, async (t) => {
    const scene = await anArchivedCluster(t);
    const keys = numbered('k', 600);
    const command = await lacking(scene, keys);
    const end = losingAnswers(scene, kind, count);
    equal((await scene.cli(...command)).exit, 1);
    end();
    match(await scene.ok('account', TOPIC, '--losses'), /purged, 512 made good/);
    scene.terminal.files.clear();
    await scene.ok(...command);
    deepEqual(await scene.drain(), keys);
  });
}

test('the command of a purge undoes only that one', async (t) => {
  const scene = await anArchivedCluster(t);
  const first = await lacking(scene, ['1', '2']);
  const second = await lacking(scene, ['3']);
  await scene.ok(...second);
  deepEqual(await scene.drain(), ['3']);
  await scene.ok(...first);
  deepEqual(await scene.drain(), ['1', '2']);
});

test('copies that a second purge takes come back once, and only to their group', async (t) => {
  const scene = await anArchivedCluster(t);
  const { a, drain, ok, purge, store } = scene;
  await drain();
  await store(a, ['1', '2']);
  await drain(OTHER);
  await ok(...(await purge())[0]!);
  await store(a, ['3']);
  const commands = await purge();
  equal(commands.length, 2);
  await ok(...PURGED, '--again');
  for (const command of commands) await ok(...command);
  deepEqual([await drain(), await drain(OTHER)], [['1', '2', '3'], ['3']]);
});

test('a purge in steps gives each group its own messages back', async (t) => {
  const { a, drain, ok, purge, store } = await anArchivedCluster(t, { entryWorkMax: 12 });
  const groups = numbered('g', 4);
  for (const group of groups) {
    await drain(group);
    await store(a, [group]);
  }
  const commands = await purge();
  for (const command of commands) await ok(...command);
  for (const [at, group] of groups.entries()) deepEqual(await drain(group), groups.slice(at));
});

test('without a consumer group, the messages are for all', async (t) => {
  const { a, drain, ok, purge, store } = await anArchivedCluster(t);
  await store(a, ['1', '2']);
  const [command] = await purge();
  equal(command!.includes('--consumer-group'), false);
  await ok(...command!);
  deepEqual(
    [await drain(), await drain(OTHER)],
    [
      ['1', '2'],
      ['1', '2'],
    ],
  );
});

test('the messages of an earlier topic of that name are told from those at the same offsets', async (t) => {
  const scene = await anArchivedCluster(t);
  const first = await lacking(scene, ['first']);
  await scene.ask({ kind: 'topicDelete', topic: TOPIC });
  await scene.run();
  await scene.create(1, false);
  await scene.ok(...(await lacking(scene, ['second'])));
  deepEqual(await scene.drain(), ['second']);
  await scene.ok(...first);
  deepEqual(await scene.drain(), ['first']);
});

test('pulling groups get only their own messages, in their queues', async (t) => {
  const { a, b, ok, pull, purge, store } = await anArchivedCluster(t, { queueCount: 2 });
  for (const at of [a, b]) {
    await store(at, ['had'], { queueId: 1 });
    await pull(at, GROUP, 1, 0);
    await store(at, numbered(at.groupId, 2), { queueId: 1 });
    await pull(at, OTHER, 1, 0);
  }
  const [command, ...others] = await purge();
  deepEqual(others, []);
  await ok(...command!);
  for (const at of [a, b]) {
    deepEqual(await pull(at, GROUP, 1, 3), numbered(at.groupId, 2));
    deepEqual(await pull(at, OTHER, 1, 3), []);
  }
});

test('a fixed queue that has moved keeps its order', async (t) => {
  const scene = await anArchivedCluster(t, { queueCount: 2, isFixed: true });
  const { a, b, c, carryOut, drain, ok, purge, store } = scene;
  await carryOut(moveTo('broker-a', { queueIds: [0] }));
  await carryOut(moveTo('broker-b', { queueIds: [1] }));
  await drain();
  await store(b, ['other'], { queueId: 1 });
  await scene.run(250);
  await store(a, ['1', '2'], { queueId: 0 });
  equal(await carryOut(moveTo('broker-b', { queueIds: [0] })), null);
  await store(b, ['3'], { queueId: 0 });
  const [command] = await purge();
  equal(await carryOut(moveTo('broker-c', { queueIds: [0] })), null);
  await ok(...command!);
  equal(c.replica.state.queueRange(TOPIC, 0).next, 3);
  deepEqual(await drain(), ['other', '1', '2', '3']);
});

test('the successor of a retired broker group shows its loss as made good', async (t) => {
  const scene = await anArchivedCluster(t);
  await scene.drain();
  await scene.store(scene.c, ['1']);
  const [command] = await scene.purge();
  await scene.ask({ kind: 'settingPut', key: 'archive', value: 'off', isDryRun: false });
  await scene.carryOut(retire('broker-c'));
  await scene.run(60_000);
  isTrue(scene.a.replica.state.listedGroup('broker-c')?.heir);
  const nameServer = scene.terminal.nameServers[0]!;
  nameServer.routesNow = nameServer.routesNow.slice(0, 2);
  scene.groups.all.pop();
  await scene.ok(...command!);
  deepEqual(await scene.drain(), ['1']);
  match(await scene.ok('account', TOPIC, '--losses'), /purged, made good/);
});

test('message groups come back from where each stood, and hold up no other consumer group', async (t) => {
  const { a, ack, drain, ok, purge, receive, store } = await anArchivedCluster(t);
  for (const turn of [1, 2, 3])
    for (const messageGroup of ['ann', 'bob'])
      await store(a, [messageGroup + turn], { messageGroup });
  await drain(OTHER);
  deepEqual((await receive(a, { batchSize: 1 }))[0]!.keys, ['ann1']);
  for (const _ of [1, 2]) await ack(a, GROUP, await receive(a, { batchSize: 1, clientId: 'c2' }));
  await ok(...(await purge())[0]!);
  await store(a, ['ann4'], { messageGroup: 'ann' });
  deepEqual(await drain(OTHER), ['ann4']);
  const keys = await drain();
  deepEqual(
    ['ann', 'bob'].map((name) => keys.filter((key) => key.startsWith(name)).join()),
    ['ann1,ann2,ann3,ann4', 'bob3'],
  );
});

test('a lite message comes back to its lite topic', async (t) => {
  const { a, ok, purge, store } = await anArchivedCluster(t);
  await store(a, ['plain']);
  await store(a, ['lite'], { liteTopic: 'chat' });
  match(await ok(...(await purge())[0]!), /sent 2 messages/);
  const ranges = [TOPIC, `%LITE%${TOPIC}`].map((topic) => a.replica.state.queueRange(topic, 0));
  deepEqual(
    ranges.map(({ min, next }) => next - min),
    [1, 1],
  );
});

test('the command names the key file of the archiver', async (t) => {
  const scene = await anArchivedCluster(t);
  const { a } = scene;
  const { clusterId } = a.replica.status();
  const mark = { index: LogIndex(1), endOffset: 1, manifest: 'm', clusterId, url: URL };
  await a.commit({ kind: 'archiveAdvance', ...mark, keyFile: '/etc/archive.key' });
  deepEqual((await lacking(scene, ['1'])).slice(-2), ['--key-file', '/etc/archive.key']);
});

test('a delayed message comes back if it had fallen due, and is named otherwise', async (t) => {
  const { a, cli, drain, purge, run, store } = await anArchivedCluster(t);
  await drain();
  await store(a, ['due'], { delayMs: 1_000 });
  await store(a, ['later'], { delayMs: 600_000 });
  await run(2_000);
  const { exit, notes } = await cli(...(await purge())[0]!);
  deepEqual([exit, await drain()], [0, ['due']]);
  match(notes, /only a restore can recover the 1 delayed message/);
});

test('a dead letter of a copy is for every reader of dead letters', async (t) => {
  const scene = await anArchivedCluster(t);
  const { a, ok, receive } = scene;
  await ok(...(await lacking(scene, ['1'])));
  const { handle, messageId } = (await receive(a))[0]!;
  await a.serve(
    { kind: 'deadLetter', group: GROUP, topic: TOPIC, handle, messageId },
    'deadLettered',
  );
  equal((await receive(a, { group: OTHER, topic: `%DLQ%${GROUP}` })).length, 1);
});

test('the command waits for the archive, and changes nothing if that stays behind', async (t) => {
  const scene = await anArchivedCluster(t);
  await scene.drain();
  await scene.store(scene.a, ['1']);
  await scene.ok('topic', 'purge', TOPIC, '--yes');
  equal(await scene.terminal.run(...PURGED), 7);
  match(scene.terminal.stderr.text, /does not yet have the purged messages of broker-a/);
  await scene.capture();
  match(await scene.ok(...PURGED), /sent 1 message /);
});

test('messages that a failover has lost are not taken for the purged ones', async (t) => {
  const scene = await anArchivedCluster(t);
  const command = await lacking(scene, ['1']);
  const { cluster } = scene.terminal;
  const { answer } = cluster;
  const { clusterId } = scene.a.replica.status();
  const [first, crc] = [LogIndex(1), 0];
  const run = {
    term: Term(2 ** 40),
    firstIndex: first,
    lastIndex: first,
    committedIndex: first,
    firstCrc: crc,
    lastCrc: crc,
  };
  cluster.answer = (request, address) =>
    request.kind === 'termHistory'
      ? answered({ kind: 'termHistory', clusterId, groupId: 'broker-a', runs: [run] })
      : answer(request, address);
  const { exit, notes } = await scene.cli(...command);
  deepEqual([exit, await scene.drain()], [8, []]);
  match(notes, /the archive lacks 1 purged message/);
});

test('the archive of another cluster is refused', async (t) => {
  const other = await anArchivedCluster(t, { clusterId: 'other' });
  const scene = await anArchivedCluster(t);
  await lacking(other, ['theirs']);
  const command = await lacking(scene, ['ours']);
  other.terminal.cluster.answer = scene.terminal.cluster.answer;
  const { exit, notes } = await other.cli(...command);
  deepEqual([exit, await scene.drain()], [4, []]);
  match(notes, /archive of another cluster/);
});

test('a user who is no operator is refused, and never sends to all groups instead', async (t) => {
  const scene = await anArchivedCluster(t);
  const command = await lacking(scene, ['1']);
  const { cluster } = scene.terminal;
  const { answer } = cluster;
  const reason = { code: 'superUserNeeded', values: { user: 'ann' } };
  const refusal = { ...failed('forbidden', 'A super user is needed.'), reason };
  cluster.answer = (request, address) =>
    request.kind === 'putBack' ? refusal : answer(request, address);
  equal((await scene.cli(...command)).exit === 0, false);
  deepEqual(await scene.drain(), []);
  doesNotMatch(await scene.ok('account', TOPIC, '--losses'), /made good/);
  // Without --purged that user sends as a producer, and still keeps the queue and skips what is there.
  await scene.store(scene.a, ['live']);
  await scene.run(500);
  await scene.capture();
  match(await scene.ok(...REPLAY, '--into', TOPIC), /sent 1 message .*skipped 1/);
  deepEqual(await scene.drain(), ['live', '1']);
});

test('no command is printed for a dry run, without a loss, or without an archive', async (t) => {
  const { a, ask, cli, drain, purge, store } = await anArchivedCluster(t);
  await store(a, ['1']);
  deepEqual(await purge('--dry-run'), []);
  await drain();
  deepEqual(await purge(), []);
  equal((await cli(...PURGED)).exit, 3);
  equal((await cli(...PURGED, '--into', 'other')).exit, 2);
  equal((await cli(...REPLAY, '--into', TOPIC, '--consumer-group', GROUP)).exit, 2);
  await store(a, ['2']);
  await ask({ kind: 'settingPut', key: 'archive', value: 'off', isDryRun: false });
  deepEqual(await purge(), []);
});
