/** `mq-raft cluster declare-lost` in a cluster of three broker groups, with the catalogue in `broker-a`. */
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { QueueOffset, Term } from '../../src/base/units.ts';
import { BrokerError, type OutgoingMessage } from '../../src/broker/common/broker-api.ts';
import { LOST_GROUPS } from '../../src/broker/group/recovery/lost/limits.ts';
import { itemOf } from '../../src/broker/group/topology/catalogue/items.ts';
import { QUEUE_OFFSETS_PER_INCARNATION as JUMP } from '../../src/protocol/fork-offsets.ts';
import { dayOf } from '../../src/protocol/requests/account.ts';
import { liteHomeOf } from '../../src/protocol/reserved-topics.ts';
import { catalogueHeadOf } from '../../src/store/state/features/catalogue/tables.ts';
import { knownCounts } from '../../src/store/state/features/placement/lost-groups.ts';
import { aGroupRoute, MemoryNameServer } from '../cli/memory-cluster.ts';
import { MemoryTerminal } from '../cli/memory-environment.ts';
import { writeOldDirectory } from '../store/old-directory.ts';
import { GROUP, outgoing, receiveRequest, TOPIC } from './broker-fixture.ts';
import type { BrokerGroup } from './groups-fixture.ts';
import { diskOf } from './lost-site.ts';
import { aCluster, moveTo, retire } from './move-scene.ts';
import { finished, storedAt } from './moved-scene.ts';
import { backUp, finishAll, restore } from './restore-scene.ts';

const CALL = { remainingMs: 30_000, hops: 0, leaderTerm: Term(0), retried: false };

async function openScene(t: TestContext, settings: Parameters<typeof aCluster>[1] = {}) {
  const scene = await aCluster(t, settings);
  const { groups, run } = scene;
  const left = () => groups.all.filter(({ isSilent }) => !isSilent);
  const terminal = () => {
    const made = new MemoryTerminal(() => ({ kind: 'notLeader', term: Term(0), leader: null }));
    made.cluster.answer = (request, address) => {
      const group = address.split(':')[0]!;
      const { signal } = new AbortController();
      return groups.named(group).gateway.answer({ ...CALL, request, group }, signal);
    };
    const routes = left().map(({ groupId }) => aGroupRoute([groupId], { group: groupId }));
    made.nameServers[0] = new MemoryNameServer('127.0.0.1:9876', routes);
    return made;
  };
  const cli = async (words: string | readonly string[], at = terminal()) => {
    let isOver = false;
    const running = at
      .run(...(typeof words === 'string' ? words.split(' ') : words))
      .finally(() => {
        isOver = true;
      });
    while (!isOver) await run(250);
    const exit = await running;
    return { exit, text: at.stdout.text + at.stderr.text, stdout: at.stdout.text };
  };
  const begin = (brokerGroups: readonly string[], at = left()[0]!) =>
    scene.ask({ kind: 'lossDeclare', brokerGroups, actor: 'ann' }, at);
  const kill = (...all: readonly BrokerGroup[]) => {
    for (const group of all) {
      group.replica.loseLeadership(null);
      group.broker.close();
      group.isSilent = true;
    }
  };
  const declare = async (...all: readonly BrokerGroup[]) => {
    const names = all.map(({ groupId }) => groupId);
    await begin(names);
    await run(6_000);
    const { heir, isDone, waits } = await begin(names);
    deepEqual([isDone, waits], [true, []]);
    return heir;
  };
  return {
    ...scene,
    sendTo: async (at: BrokerGroup, queueId: number, message: Partial<OutgoingMessage> = {}) => {
      const messages = [outgoing({ messageId: `to ${queueId}`, ...message })];
      return (await scene.ask({ kind: 'send', queueId, messages }, at)).receipts[0]?.queueOffset;
    },
    cli,
    kill,
    declare,
    beginLoss: begin,
    counted: () => scene.clock.advanceSettling(LOST_GROUPS.countsPauseMs).then(() => run(1_000)),
    lose: (...all: readonly BrokerGroup[]) => {
      kill(...all);
      return declare(...all);
    },
    /** @returns each message with its state */
    reconcile: async (lost: BrokerGroup, flags = '', entries = diskOf(lost)) => {
      const at = terminal();
      const { clusterId, groupId } = lost.replica;
      const old = { clusterId, groupId, directory: '/old', nodeId: 'n1', entries };
      await writeOldDirectory(at.writable, old);
      const { stdout, text } = await cli(`site reconcile /old -o json ${flags}`.trim(), at);
      match(stdout, /"reconciled"/, text);
      const lines = stdout
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line));
      return lines.flatMap(({ kind, messageId, state }) =>
        kind === 'lostMessage' ? `${messageId} ${state}` : [],
      );
    },
  };
}

const idsAt = async (group: BrokerGroup, queueId = 0) =>
  (await storedAt(group, queueId)).map(({ id }) => id);

for (const [lost, heir] of [
  ['b', 'a'],
  ['a', 'b'],
] as const) {
  test(`without broker-${lost}, whatever waited for it works, and broker-${heir} is its heir`, async (t) => {
    const scene = await openScene(t);
    const { ask, c, create, groups, kill, declare, send } = scene;
    await create(1, false);
    await create(1, false, 'gone');
    const { id } = itemOf(c.replica.state, `topic ${TOPIC}`);
    kill(scene[lost]);
    const ordered = () => send(c, { messageGroup: 'k' });
    const deletion = () => ask({ kind: 'topicDelete', topic: 'gone' }, c);
    await rejects(ordered(), /declare-lost/);
    await rejects(deletion(), { code: 'timeout' });
    equal(await declare(scene[lost]), `broker-${heir}`);
    await ordered();
    await deletion();
    await ask({ kind: 'topicPut', topic: 'gone', queueCount: 2 }, c);
    await ask({ kind: 'settingPut', key: 'retention-hours', value: '5', isDryRun: false }, c);
    for (const { replica } of [scene[heir], c]) {
      equal(catalogueHeadOf(replica.state.tables)?.home, `broker-${heir}`);
      equal(replica.state.topic('gone')?.queueCount, 2);
      equal(itemOf(replica.state, `topic ${TOPIC}`).id, id);
    }
    groups.calls.length = 0;
    await scene.counted();
    deepEqual(
      groups.calls.filter(({ to }) => to === `broker-${lost}`),
      [],
    );
    deepEqual(
      [...scene[heir].replica.state.rows(knownCounts).rows({ brokerGroup: `broker-${lost}` })],
      [],
    );
  });

  test(`the fixed queues of broker-${lost} begin again above every offset that it gave out`, async (t) => {
    const scene = await openScene(t);
    const { c, carryOut, consume, create, lose, send } = scene;
    await create(1);
    equal(await carryOut(moveTo('broker-c')), null);
    await send(c, { messageId: 'kept', messageGroup: 'k' });
    equal(await carryOut(moveTo(`broker-${lost}`)), null);
    await send(c, { messageId: 'lost', messageGroup: 'k' });
    await lose(scene[lost]);
    const [receipt] = await send(c, { messageId: 'new', messageGroup: 'k' });
    equal(receipt?.queueOffset, JUMP + 1);
    // The first poll makes a broker group ask the earlier owners.
    const consumeAt = async (at: BrokerGroup) =>
      (await consume(at)) + (await scene.run(1_000).then(() => consume(at)));
    equal(await consumeAt(scene[heir]), 0, 'it waits for the earlier owner that is left');
    deepEqual([await consumeAt(c), await consumeAt(scene[heir])], [1, 1]);
    const [retried] = await send(c, { messageId: 'kept', messageGroup: 'k' });
    equal(retried?.queueOffset, 0);
  });
}

test('the plan names topics, queues and the last known counts, and the account records them', async (t) => {
  const { a, ask, b, cli, consume, counted, create, kill, run, sendTo } = await openScene(t);
  await create(3);
  await create(1, false, 'idle');
  const queueId = b.replica.state.layout(TOPIC)!.queues.findIndex(({ open }) => open !== null);
  const sendToB = (messageId: string, more = {}) => sendTo(b, queueId, { messageId, ...more });
  await sendToB('consumed');
  await consume(b);
  for (const id of ['one', 'two']) await sendToB(id);
  await sendToB('delayed', { delayMs: 3_600_000 });
  await counted();
  match(
    (await cli('cluster declare-lost broker-b --dry-run')).text,
    /has a leader, so it is not lost/,
  );
  kill(b);
  const { text } = await cli('cluster declare-lost broker-b --dry-run');
  match(
    text,
    new RegExp(`broker-b +payments +${queueId} +3 +2 +1\n *broker-b +idle +- +0 +0 +0\n`),
  );
  match(text, /the counts of broker-b are from .*Nothing was changed/s);
  equal((await cli('cluster declare-lost broker-b')).exit, 2);
  equal((await cli('cluster declare-lost broker-b --confirm broker-b')).exit, 10);
  equal(a.replica.state.listedGroup('broker-b')?.heir, '');
  await cli(['cluster', 'declare-lost', 'broker-b', '--confirm', 'lose broker-b']);
  await run();
  match(
    (await cli('cluster declare-lost broker-b')).text,
    /done: broker-a takes over from broker-b/,
  );

  const account = JSON.parse((await cli(`account ${TOPIC} -o json`)).stdout);
  const { balanced, discarded, lostBrokerGroups, purged, stored } = account;
  deepEqual([balanced, stored, purged, discarded, lostBrokerGroups], [true, 3, 3, 1, ['broker-b']]);
  deepEqual([account.groups[0].acknowledged, account.groups[0].purged], [1, 2]);
  const losses = (await cli(`account ${TOPIC} --losses`)).stdout;
  match(
    losses,
    /\(none\) +1 +purged: broker group lost.*\n.*billing +2 +purged: broker group lost/,
  );
  const ofDay = { topic: TOPIC, group: null, day: dayOf(a.clock.wallMs()), of: 'broker-b' };
  await rejects(ask({ kind: 'topicAccount', ...ofDay }, a), { code: 'unsupported' });
  ok(
    a.replica.state.admin
      .eventsAfter(0, 99)
      .some(({ action }) => action === 'declare-lost broker-b'),
  );
});

test('a caller whose attempts are shorter than the wait for the silent group succeeds by repeating', async (t) => {
  const { a, b, groups, kill, run } = await openScene(t);
  kill(b);
  groups.intercept = async ({ to }, pass) => {
    if (to === b.groupId)
      await new Promise<void>((end) => a.clock.setTimer(LOST_GROUPS.silenceMs, end));
    return pass();
  };
  const request = { kind: 'lossDeclare', brokerGroups: ['broker-b'], actor: 'ann' } as const;
  for (const isDeclared of [false, true]) {
    const caller = new AbortController();
    const attempt = Promise.allSettled([a.gateway.answer({ ...CALL, request }, caller.signal)]);
    await run(3_000);
    caller.abort();
    await run(2_000);
    await attempt;
    equal(a.replica.state.listedGroup('broker-b')?.heir !== '', isDeclared);
  }
});

test('nothing is declared while another group is silent, unknown or retired', async (t) => {
  const { a, ask, b, beginLoss, c, kill } = await openScene(t);
  await rejects(beginLoss(['broker-x']), { code: 'groupNotFound' });
  await rejects(beginLoss(['broker-a']), { code: 'badRequest' });
  await rejects(beginLoss(['broker-b']), /has a leader/);
  kill(b);
  c.isSilent = true;
  await rejects(beginLoss(['broker-b']), /Every remaining broker group must answer. broker-c/);
  equal(a.replica.state.listedGroup('broker-b')?.heir, '');
  const { waits } = await ask({ kind: 'movePlan', ...retire('broker-b') }, a);
  match(waits[0]?.remedy ?? '', /mq-raft cluster declare-lost broker-b/);

  const later = await openScene(t);
  equal(await later.carryOut(retire('broker-c')), null);
  later.kill(later.c);
  await rejects(later.beginLoss(['broker-c']), /has retired/);
});

test('two groups are lost at once, and then nothing is left but the heir', async (t) => {
  const { a, b, c, create, lose, sendTo } = await openScene(t);
  await create(3);
  equal(await lose(a, b), 'broker-c');
  const offsets = [];
  for (const queueId of [0, 1, 2]) offsets.push(await sendTo(c, queueId));
  deepEqual(offsets.sort(), [0, JUMP, JUMP]);
});

test('the newest copy becomes the catalogue, also in a group that was retiring', async (t) => {
  const { a, ask, b, begin, c, create, groups, lose, run, send } = await openScene(t);
  await create(1, false);
  await finished(groups, c.send({ messageId: 'unread' }));
  await begin(retire('broker-c'));
  await run();
  groups.intercept = async ({ from, request }, pass) => {
    const answer = await pass();
    if (from !== 'broker-b' || request.kind !== 'catalogueRead' || a.isSilent) return answer;
    throw new BrokerError('timeout', 'The answer is lost.');
  };
  await run();
  await ask({ kind: 'userChange', user: 'shop', mayCreate: true, secret: 'secret-0001' }, a);
  await run();
  equal(b.replica.state.access.user('shop'), null);
  equal(await lose(a), 'broker-c');
  ok(b.replica.state.access.user('shop'));
  equal(c.replica.state.listedGroup('broker-c')?.heir, '');
  await send(c);
});

test('a topic that the heir deletes is also deleted by a group that has yet to copy its catalogue', async (t) => {
  const { a, b, c, ask, beginLoss, create, declare, groups, kill } = await openScene(t);
  await create(1, true);
  await create(1, true, 'stays');
  kill(a);
  groups.intercept = async ({ request }, pass) => {
    if (['catalogueRead', 'spanList'].includes(request.kind))
      throw new BrokerError('timeout', 'cut off');
    return pass();
  };
  await beginLoss([a.groupId]);
  // The heir is about to own the queue, so a deletion in another broker group does not end the topic.
  const share = { kind: 'catalogueShare', topic: TOPIC, isTaken: false } as const;
  equal((await ask({ ...share, brokerGroup: c.groupId }, b)).isLast, false);
  await rejects(ask({ kind: 'topicDelete', topic: TOPIC }, b), /is unfinished/);
  groups.intercept = (_, pass) => pass();
  await declare(a);
  equal(c.replica.state.topic(TOPIC), null);
  ok(c.replica.state.topic('stays') !== null);
});

test('a spread topic that was open only in the lost group opens in the heir', async (t) => {
  const { a, b, c, carryOut, create, lose, placement, send } = await openScene(t);
  await create(1, false);
  equal(await carryOut(moveTo('broker-b')), null);
  await lose(b);
  deepEqual(placement()?.closed, ['broker-c']);
  await send(c, { messageId: 'new' });
  deepEqual(await idsAt(a), ['new']);
});

for (const lost of ['a', 'b', 'c'] as const) {
  for (const step of ['queueSeal', 'queueAdopt'] as const) {
    for (const isDone of [false, true]) {
      test(`broker-${lost} is lost ${isDone ? 'after' : 'before'} the ${step} of a move from broker-b to broker-c`, async (t) => {
        const scene = await openScene(t);
        const { begin, carryOut, create, declare, groups, kill, run, send } = scene;
        await create(1);
        equal(await carryOut(moveTo('broker-b')), null);
        await send(scene.b, { messageId: 'old' });
        groups.intercept = async ({ from, request }, pass) => {
          if (groups.named(from).isSilent) throw new BrokerError('timeout', 'The caller is gone.');
          if (request.kind !== step || scene[lost].isSilent) return pass();
          if (isDone) await pass();
          kill(scene[lost]);
          throw new BrokerError('timeout', 'The answer is lost.');
        };
        await begin(moveTo('broker-c'));
        await run();
        await declare(scene[lost]);
        await run(12_000);
        const left = groups.all.filter(({ isSilent }) => !isSilent);
        const queues = left.map(({ replica }) => replica.state.layout(TOPIC)!.queues[0]!);
        equal(queues.filter(({ open }) => open !== null).length, 1);
        deepEqual(queues[0]?.spans, queues[1]?.spans);
        for (const [at, group] of left.entries()) {
          const [receipt] = await send(group, { messageId: `new ${at}` });
          ok(receipt!.queueOffset > at);
        }
        const { isDone: hasEnded } = await scene.ask(
          { kind: 'moveProgress', ...moveTo('broker-c') },
          left[0],
        );
        ok(hasEnded);
      });
    }
  }
}

test('a lost group that still runs gets no queue, and gives none', async (t) => {
  const { b, c, create, lose } = await openScene(t);
  await create(3);
  const { placement, queues } = c.replica.state.layout(TOPIC)!;
  const queueId = queues.findIndex(({ open }) => open !== null);
  await lose(b);
  const named = { topic: TOPIC, topicId: placement.topicId };
  const seal = {
    kind: 'queueSeal',
    ...named,
    queues: [{ queueId, epoch: 0 }],
    to: 'broker-b',
  } as const;
  await rejects(c.serve(seal, 'queuesSealed'), /declared lost/);
  const handOvers = [{ queueId: (queueId + 1) % 3, epoch: 9, first: 1 }];
  const adopt = { kind: 'queueAdopt', ...named, handOvers, from: 'broker-b' } as const;
  await rejects(c.serve(adopt, 'queuesAdopted'), /declared lost/);
});

test('a delayed message whose queue had gone to the lost group reaches the heir', async (t) => {
  const { a, b, c, carryOut, create, declare, kill, run, send } = await openScene(t);
  await create(1);
  equal(await carryOut(moveTo('broker-c')), null);
  await send(c, { messageId: 'delayed', delayMs: 10_000 });
  equal(await carryOut(moveTo('broker-b')), null);
  kill(b);
  await run(10_000);
  await declare(b);
  await run(10_000);
  deepEqual(await idsAt(a), ['delayed']);
});

test('new offsets are above those of a lost group that had failed over', async (t) => {
  const scene = await openScene(t);
  const { a, b, carryOut, create, groups, lose, send } = scene;
  await create(1);
  equal(await carryOut(moveTo('broker-b')), null);
  const second = await restore(t, groups, 'broker-b', backUp(b), 7);
  await finishAll(scene, [second]);
  equal((await send(a, { messageId: 'lost' }))[0]?.queueOffset, 7 * JUMP);
  await lose(second);
  equal((await send(a, { messageId: 'new' }))[0]?.queueOffset, 8 * JUMP);
});

for (const [forked, lost] of [
  ['a', 'b'],
  ['b', 'a'],
] as const) {
  test(`broker-${forked} finishes its failover once broker-${lost}, which has no standby, is declared lost`, async (t) => {
    const scene = await openScene(t);
    const { beginLoss, c, create, declare, groups, kill, run } = scene;
    await create(3);
    kill(scene[lost]);
    const survivor = await restore(t, groups, `broker-${forked}`, backUp(scene[forked]), 1);
    await rejects(finishAll(scene, [survivor]));
    await beginLoss([`broker-${lost}`]);
    await run();
    match((await beginLoss([`broker-${lost}`])).waits[0]?.remedy ?? '', /site fail-over/);
    await finishAll(scene, [survivor]);
    await declare(scene[lost]);
    for (const queueId of [0, 1, 2]) await scene.sendTo(c, queueId);
  });
}

for (const restored of ['b', 'c'] as const) {
  test(`broker-${restored} is restored from before the loss of the catalogue's group, and learns of it`, async (t) => {
    const scene = await openScene(t);
    const { a, ask, create, groups, lose, run } = scene;
    await create(3);
    const backup = backUp(scene[restored]);
    equal(await lose(a), 'broker-b');
    const group = await restore(t, groups, `broker-${restored}`, backup);
    await finished(groups, group.broker.rejoin());
    await run(12_000);
    await ask({ kind: 'topicPut', topic: 'later', queueCount: 1 }, group);
    equal(group.replica.state.listedGroup('broker-a')?.heir, 'broker-b');
    for (const queueId of [0, 1, 2]) await scene.sendTo(group, queueId);
  });
}

test('the directories of a lost group give back what it still had, once', async (t) => {
  const { a, ask, b, consume, create, groups, lose, reconcile, run } = await openScene(t);
  const sendToB = (messageId: string, more = {}) =>
    finished(groups, b.send({ messageId, ...more }));
  await create(1, false);
  await sendToB('deleted');
  await ask({ kind: 'topicDelete', topic: TOPIC });
  await create(1, false);
  await sendToB('purged');
  const { plans } = await b.serve({ kind: 'topicPurgePlan', topic: TOPIC }, 'topicPurgePlanned');
  await b.serve(
    { kind: 'topicPurge', topic: TOPIC, beforeOffset: plans[0]!.beforeOffset, withDelayed: false },
    'topicPurged',
  );
  await sendToB('consumed');
  await consume(b);
  await sendToB('in flight');
  await finished(groups, b.serve(receiveRequest(), 'received'));
  await sendToB('released', { delayMs: 1_000 });
  await sendToB('delayed', { delayMs: 60_000 });
  const [recalled] = await sendToB('recalled', { delayMs: 60_000 });
  await b.serve({ kind: 'recall', topic: TOPIC, handle: recalled!.recallHandle! }, 'recalled');
  await run();
  await lose(b);
  const statesOf = (state: string, ofConsumed = 'consumed') => [
    `consumed ${ofConsumed}`,
    ...[`in flight ${state}`, `delayed ${state}`, 'recalled withdrawn', `released ${state}`],
  ];
  deepEqual(await reconcile(b, '--even-if-recalled'), statesOf('lacking'));
  deepEqual(await reconcile(b, '--resend --even-if-recalled'), statesOf('resent'));
  deepEqual(await idsAt(a), ['in flight', 'released']);
  deepEqual(await reconcile(b, '--resend --even-if-consumed'), statesOf('resentBefore', 'resent'));
  await run(60_000);
  deepEqual(await idsAt(a), ['in flight', 'released', 'consumed', 'delayed']);
});

test('a dead letter of a lost group comes back as one, unless it was replayed', async (t) => {
  const { a, ask, b, create, groups, lose, reconcile, run } = await openScene(t);
  await create(1, false);
  await ask({ kind: 'groupPut', group: GROUP, maxAttempts: 1 });
  // Only a message that was delivered alone uses an attempt.
  for (const messageId of ['replayed', 'dead']) {
    await finished(groups, b.send({ messageId }));
    await finished(groups, b.serve(receiveRequest({ invisibleMs: 10_000 }), 'received'));
    await run(15_000);
  }
  const replay = {
    group: GROUP,
    offsets: [QueueOffset(0)],
    copyTo: null,
    runId: 'r',
    isRepeated: false,
  };
  await b.serve({ kind: 'deadLetterReplay', ...replay }, 'deadLettersReplayed');
  await lose(b);
  const states = ['replayed resent', 'replayed consumed', 'dead consumed', 'dead resent'];
  deepEqual(await reconcile(b, '--resend'), states);
  const list = { kind: 'deadLetterList', group: GROUP, from: QueueOffset(0), countMax: 9 } as const;
  const { letters } = await a.serve(list, 'deadLetters');
  deepEqual([await idsAt(a), letters.map(({ messageId }) => messageId)], [['replayed'], ['dead']]);
});

test('two lost groups with the same terms and offsets are sent again apart, and not into a new topic', async (t) => {
  const { a, ask, b, c, create, groups, lose, reconcile } = await openScene(t);
  await create(1, false);
  for (const group of [b, c]) await finished(groups, group.send({ messageId: group.groupId }));
  await lose(b, c);
  deepEqual(await reconcile(b, '--resend'), ['broker-b resent']);
  await ask({ kind: 'topicDelete', topic: TOPIC }, a);
  await ask({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, a);
  deepEqual(await reconcile(c, '--resend'), ['broker-c refused']);
  deepEqual(await reconcile(c, '--resend --into-new-topics'), ['broker-c resent']);
});

test('a group that has failed over retires only after its loss is sent again, or given up', async (t) => {
  const scene = await openScene(t);
  const { b, c, carryOut, cli, groups, progress, run } = scene;
  const forked = [];
  for (const group of [b, c])
    forked.push(await restore(t, groups, group.groupId, backUp(group), 1));
  await finishAll(scene, forked);
  for (const name of ['broker-b', 'broker-c'])
    match((await carryOut(retire(name))) ?? '', /failover of .* has lost: mq-raft site reconcile/);
  await forked[0]!.serve(
    { kind: 'lostReconciled', incarnations: [0], isAll: false },
    'lostReconciled',
  );
  await cli('cluster retire broker-c --without-reconcile --yes --no-wait');
  await run();
  for (const name of ['broker-b', 'broker-c']) ok((await progress(retire(name))).isDone);
});

for (const [deleted, lags] of [
  [null, [1]],
  ['topic', []],
  ['consumer group', []],
] as const) {
  test(`a stopped consumer group of lost lite topics has the lags [${lags}]; deleted: ${deleted}`, async (t) => {
    const { a, ask, groups, lose, run, send } = await openScene(t);
    const createBoth = async (at: BrokerGroup) => {
      await ask({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, at);
      await ask({ kind: 'groupChange', group: GROUP, mayCreate: true }, at);
      await run(1_000);
    };
    await createBoth(a);
    const names = { group: GROUP, topic: TOPIC, clientId: 'ann', liteTopics: ['chat'] };
    await ask({ kind: 'liteSync', ...names, action: 'add', from: null });
    await run(1_000);
    const home = () =>
      groups.all.find(
        ({ isSilent, replica }) => !isSilent && replica.state.topic(liteHomeOf(TOPIC)),
      )!;
    const heir = groups.named(await lose(home()));
    if (deleted === 'topic') await ask({ kind: 'topicDelete', topic: TOPIC }, heir);
    else if (deleted !== null)
      await ask({ kind: 'groupDelete', group: GROUP, withOffsets: true, withTopics: true }, heir);
    await createBoth(heir);
    await send(heir, { liteTopic: 'chat' });
    const { group } = await home().serve({ kind: 'groupDescribe', group: GROUP }, 'group');
    deepEqual(
      group.queues.map(({ lag }) => lag),
      lags,
    );
  });
}
