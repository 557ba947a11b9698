/** Changes of users, and others of the catalogue, as whole commands against brokers in memory. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { openBroker } from '../../../test/broker/broker-fixture.ts';
import { ClusterTerminal } from '../../../test/cli/cluster-terminal.ts';
import { BrokerError, type BrokerErrorCode } from '../../protocol/broker-error.ts';
import { signatureOfSecret } from '../../protocol/security/signature.ts';

async function openScene(t: TestContext, groupCount: number) {
  const open = () => openBroker({ accessMode: 'enforce' });
  const brokers = await Promise.all(Array.from({ length: groupCount }, open));
  for (const { broker } of brokers) t.after(() => broker.close());
  const terminal = new ClusterTerminal(...brokers);
  const run = async (words: string) => {
    const exit = await terminal.run(...words.split(' '));
    return { exit, out: terminal.stdout.text, err: terminal.stderr.text };
  };
  const fail = (at: number, code: BrokerErrorCode) =>
    t.mock.method(brokers[at]!.broker, 'serve', () => Promise.reject(new BrokerError(code, 'no')));
  equal((await run('user add admin --super')).exit, 0);
  return { brokers, fail, run, terminal };
}

// Users who replace their own secret are unknown to the broker groups that are asked later.
for (const code of ['timeout', 'unauthenticated'] as const) {
  test(`a new secret is shown although a broker group answers ${code}`, async (t) => {
    const { brokers, fail, run } = await openScene(t, 2);
    fail(1, code);
    for (const [verb, user] of [
      ['rotate', 'admin'],
      ['add', 'shop'],
    ] as const) {
      const { exit, out, err } = await run(`user ${verb} ${user} -o json`);
      const isOldValid = verb === 'rotate' && code === 'timeout';
      equal(exit, isOldValid ? 7 : 0, err);
      match(err, isOldValid ? /b1: it may honour/ : /^warning: broker group b1 has not confirmed/);
      const proof = signatureOfSecret({ user, secret: JSON.parse(out).secret });
      equal(brokers[0]!.access.principalOf(proof, 'a:1').kind, 'user');
    }
  });
}

test('a change of the catalogue succeeds without one broker group, but not without all', async (t) => {
  const { fail, run } = await openScene(t, 2);
  fail(1, 'timeout');
  for (const words of [
    'topic create orders --queues 4',
    'topic set orders --min-retention 1h',
    'group create g',
  ]) {
    const { exit, err } = await run(words);
    equal(exit, 0, err);
    match(err, /b1 has not confirmed the change/);
  }
  equal((await run('user set admin --revoke-old --dry-run')).exit, 6);
  fail(0, 'timeout');
  const { exit, out } = await run('user rotate admin');
  deepEqual([exit, out], [6, '']);
});

test('a revocation is no success while a broker group may lack it', async (t) => {
  const { fail, run } = await openScene(t, 2);
  await run('user add shop');
  fail(1, 'timeout');
  for (const [words, isRevocation] of [
    ['acl allow --user shop --topic orders --action pub', false],
    ['user rotate shop --keep-old 1h', false],
    ['user set shop --revoke-old', true],
    ['acl deny --user shop --topic ledger --action pub', true],
    ['acl delete --user shop --topic orders', true],
    ['user set shop --disable', true],
    ['user set shop --enable', false],
    ['user delete shop', true],
  ] as const) {
    const { exit, err } = await run(words);
    equal(exit, isRevocation ? 7 : 0, `${words}: ${err}`);
    equal(/b1: it may honour/.test(err), isRevocation);
  }
});

test('a refusal is not hidden by a silent broker group', async (t) => {
  const { fail, run } = await openScene(t, 2);
  fail(0, 'timeout');
  match((await run('user rotate nobody')).err, /refused.*nobody/s);
});

test('the last enabled super user stays one', async (t) => {
  const { run } = await openScene(t, 1);
  await run('user add spare --super');
  equal((await run('user set spare --disable')).exit, 0);
  for (const words of ['set admin --disable', 'set admin --normal', 'delete admin']) {
    for (const flag of ['', ' --dry-run']) {
      const { exit, err } = await run(`user ${words}${flag}`);
      equal(exit, 4, words + flag);
      match(err, /admin is the last enabled super user/);
    }
  }
  for (const words of ['rotate admin', 'set spare --enable', 'delete admin', 'delete admin'])
    equal((await run(`user ${words}`)).exit, 0, words);
});

test('two super users cannot remove each other at once', async (t) => {
  const { brokers, run } = await openScene(t, 1);
  await run('user add spare --super');
  const ends = await Promise.allSettled([
    brokers[0]!.serve({ kind: 'userDelete', user: 'admin' }, 'userDeleted'),
    brokers[0]!.serve(
      { kind: 'userChange', user: 'spare', mayCreate: false, isSuper: false },
      'user',
    ),
  ]);
  deepEqual(ends.map(({ status }) => status).sort(), ['fulfilled', 'rejected']);
});

test('definitions hand over to another super user, and never leave none', async (t) => {
  const { run, terminal } = await openScene(t, 1);
  const apply = (users: string) => {
    terminal.inputs.set('mq.yaml', [Buffer.from(`users:\n${users}`)]);
    return run('definitions apply mq.yaml --yes --generate-secrets');
  };
  const demoted = '  - { name: admin, super: false }\n';
  const refused = await apply(`${demoted}  - { name: shop }\n`);
  equal(refused.exit, 4, refused.err);
  match(refused.err, /no enabled super user/);
  const { exit, err } = await apply(`${demoted}  - { name: root, super: true }\n`);
  equal(exit, 0, err);
});
