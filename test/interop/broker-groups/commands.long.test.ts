/** The command line on two broker groups, while both work and after one has lost its majority. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { aWorkingDirectory, mqRaft } from '../helpers/dev-process.ts';
import { owning } from '../helpers/owner.ts';
import { CODE_OK, rawClient, rawMessage, trySend } from '../helpers/raw-calls.ts';
import { TwoGroups } from '../helpers/two-groups.ts';

test('commands reach the named group only, and show what remains', { timeout: 170_000 }, () =>
  owning(async (owner) => {
    const { a, b, client } = await TwoGroups.start(owner, ['orders']);
    const cwd = aWorkingDirectory(owner);
    const run = async (line: string, code: number) => {
      const end = await mqRaft(owner, cwd, ...line.split(' '), '--namesrv', a.nameServer);
      equal(end.code, code, `${line}: ${end.stdout}${end.stderr}`);
      return end;
    };
    for (const [name, cluster] of Object.entries({ a, b })) {
      const raw = rawClient(owner, cluster.nodes[0]!.grpc);
      for (let at = 0; at < 4; at++) {
        const message = rawMessage('orders', { messageId: `${name}${at}`, queueId: 0 });
        equal((await trySend(raw, message)).status?.code, CODE_OK);
      }
    }
    await run('group create billing', 0);
    const reset = 'group reset-offset billing --topic orders';
    const moved = async () => {
      const { queues } = await client.groupDescribe('billing');
      return queues
        .filter(({ consumerOffset }) => consumerOffset > 0)
        .map((queue) => [Reflect.get(queue, 'brokerGroup'), queue.queueId]);
    };

    const unclear = await run(`${reset} --queue 0 --to latest`, 2);
    match(unclear.stderr, /there are broker-a, broker-b\n.*--broker-group/);
    const unknown = await run(`${reset} --queue 0 --to latest --group broker-c`, 11);
    match(unknown.stderr, /No node of broker group broker-c/);
    deepEqual(await moved(), []);
    await run(`${reset} --queue 0 --to latest --group broker-b`, 0);
    deepEqual(await moved(), [['broker-b', 0]]);
    await run(`${reset} --queue 0 --to 1 --group broker-a`, 0);

    const groupsIn = async (line: string, code = 0) => {
      const { stdout } = await run(`${line} -o json`, code);
      return [
        ...new Set(
          stdout
            .trim()
            .split('\n')
            .map((each) => JSON.parse(each).brokerGroup),
        ),
      ];
    };
    for (const line of [
      'verify',
      'members',
      'features',
      'node status n2',
      'snapshot n1',
      'rolling-restart --plan',
      'resume',
      'backup whole',
      'backup verify whole',
    ]) {
      deepEqual(await groupsIn(line), ['broker-a', 'broker-b'], line);
    }
    await run('backup whole', 4);
    await run('node status n9', 3);
    await run('message find a1 --group broker-b', 3);
    await run('topic list --group broker-c', 2);

    await run('group create failing', 0);
    for (const name of ['broker-a', 'broker-b']) {
      const asked = { group: 'failing', topic: 'orders' };
      const poll = {
        ...asked,
        filter: { tags: [] },
        batchSize: 3,
        invisibleMs: 60_000,
        waitMs: 5_000,
      };
      const { messages } = await client.askGroup(name, {
        kind: 'receive',
        ...poll,
        autoRenew: false,
        clientId: 'c',
        attemptId: name,
      });
      for (const { handle, messageId } of messages) {
        await client.askGroup(name, { kind: 'deadLetter', ...asked, handle, messageId });
      }
    }
    deepEqual(await groupsIn('dlq list failing'), ['broker-a', 'broker-b']);
    equal(JSON.parse((await run('dlq export failing --format json', 0)).stdout).length, 6);
    deepEqual(await groupsIn('dlq show failing b1'), ['broker-b']);
    await run('dlq replay failing 0', 2);
    match((await run('dlq replay failing b1', 0)).stdout, /^1 message was sent again.*\n$/);
    match((await run('dlq replay failing --all', 0)).stdout, /^5 messages were sent again/);

    for (const { nodeId } of b.nodes) await b.kill(nodeId);
    for (const [line, shown] of [
      ['topic list', /orders/],
      ['topic describe orders', /broker-a/],
      ['group list', /billing/],
      ['group describe billing', /3 messages to consume/],
      ['message find a1', /a1/],
      ['message trace a1', /a1/],
      ['message find b1', /^$/],
      ['transaction list', /^$/],
      ['message peek orders', /orders/],
      ['check', /^CHECKS [1-9]\d*\//m],
      ['dlq show failing b1', /^$/],
    ] as const) {
      const { stdout, stderr } = await run(`${line} --timeout 2s`, 6);
      match(stdout, shown);
      // Progress lines may come first.
      match(stderr, /^(.* \.\.\.\n)*error: .*: incomplete, without broker group broker-b\n/);
    }
    match((await run('backup partial', 6)).stdout, /partial\/broker-a is complete/);
    match((await run('backup verify partial', 8)).stderr, /broker-b is not a complete backup/);
  }),
);
