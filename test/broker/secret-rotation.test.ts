/** A rotation that keeps the old secret valid for a time. */
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import type { Principal } from '../../src/broker/front/access/access-gate.ts';
import { parseToken } from '../../src/protocol/security/access-token.ts';
import { signatureOfHeaders, signedHeaders } from '../../src/protocol/security/signature.ts';
import { ClusterTerminal } from '../cli/cluster-terminal.ts';
import { openBroker } from './broker-fixture.ts';

const HOUR_MS = 3_600_000;
const secretOf = (number: number) => `secret number ${number}`;

async function start() {
  const fixture = await openBroker({ accessMode: 'enforce' });
  const { access, serve } = fixture;
  const change = (more: object) =>
    serve({ kind: 'userChange', user: 'alice', mayCreate: true, ...more }, 'user');
  const rotate = (number: number, keepOldMs?: number) =>
    change({ secret: secretOf(number), keepOldMs });
  const signIn = (number: number, peer = '10.0.0.1:1') => {
    const headers = signedHeaders({ user: 'alice', secret: secretOf(number) }, 0);
    const signature = signatureOfHeaders(
      headers['authorization'] ?? '',
      headers['x-mq-date-time'] ?? '',
    );
    return access.principalOf(signature, peer);
  };
  const isIn = (principal: Principal) => access.objectionTo(principal, 'anyUser') === null;
  const valid = () => [0, 1, 2, 3, 4, 5].filter((number) => isIn(signIn(number)));
  await rotate(0);
  return { ...fixture, change, rotate, signIn, isIn, valid };
}

test('the old secret, its tokens and its open streams last as long as was said', async () => {
  const { access, clock, isIn, rotate, serve, signIn, valid } = await start();
  const stream = signIn(0);
  const { token } = await serve(
    { kind: 'userToken', user: 'alice', validForMs: 9 * HOUR_MS },
    'userToken',
  );
  const others = () => [isIn(stream), isIn(access.principalOf(parseToken(token), '10.0.0.1:1'))];
  const { user } = await rotate(1, HOUR_MS);
  equal(user.oldSecretUntilMs, clock.wallMs() + HOUR_MS);
  clock.jump(HOUR_MS - 1);
  deepEqual(
    [valid(), others()],
    [
      [0, 1],
      [true, true],
    ],
  );
  clock.jump(1);
  deepEqual([valid(), others()], [[1], [false, false]]);
  deepEqual(access.oldSecretUses(), []);
});

test('a repeated creation denies nobody who has signed in; a rotation to the same secret does', async () => {
  const { change, isIn, signIn } = await start();
  const stream = signIn(0);
  await change({ secret: secretOf(0) });
  ok(isIn(stream));
  await change({ secret: secretOf(0), mayCreate: false });
  ok(!isIn(stream));
});

test('a repeated rotation changes nothing, and a further one cuts off no earlier secret', async () => {
  const { clock, replica, rotate, valid } = await start();
  await rotate(1, HOUR_MS);
  const { appliedIndex } = replica.state;
  await rotate(1, HOUR_MS);
  equal(replica.state.appliedIndex, appliedIndex);
  for (const number of [2, 3, 4]) await rotate(number, 2 * HOUR_MS);
  await rejects(rotate(5, HOUR_MS), { code: 'badRequest', message: /--revoke-old/ });
  deepEqual(valid(), [0, 1, 2, 3, 4]);
  await clock.advanceSettling(HOUR_MS);
  await rotate(5, HOUR_MS);
  deepEqual(valid(), [1, 2, 3, 4, 5]);
  equal(replica.state.access.user('alice')?.oldSecrets?.length, 4);
});

test('a plain rotation, a revocation and a deletion end the old secrets; other changes do not', async () => {
  const { change, isIn, rotate, serve, signIn, valid } = await start();
  await rotate(1, HOUR_MS);
  await change({ isEnabled: false });
  deepEqual(valid(), []);
  await change({ isEnabled: true });
  deepEqual(valid(), [0, 1]);
  const stream = signIn(1);
  await change({ keepOldMs: 0 });
  deepEqual([valid(), isIn(stream)], [[1], true]);
  await rotate(2, HOUR_MS);
  await rotate(3);
  deepEqual(valid(), [3]);
  await rotate(4, HOUR_MS);
  await serve({ kind: 'userDelete', user: 'alice' }, 'userDeleted');
  await rotate(5, HOUR_MS);
  deepEqual(valid(), [5]);
});

test('`user list` shows who still uses the old secret', async () => {
  const fixture = await start();
  const terminal = new ClusterTerminal(fixture);
  const run = async (line: string): Promise<string> => {
    equal(await terminal.run(...line.split(' ')), 0, terminal.stderr.text);
    return terminal.stdout.text;
  };
  match(await run('user rotate alice --keep-old 24h'), /old secret of alice is valid until/);
  match(await run('user list'), /no node that answered has seen it in use/);
  fixture.signIn(0, '10.0.0.7:1');
  match(await run('user list'), /last used from 10\.0\.0\.7 at /);
  const { users, oldSecretUses } = JSON.parse(await run('user list -o json'));
  ok('oldSecretUntil' in users[0]);
  deepEqual(Object.keys(oldSecretUses[0]).sort(), ['from', 'lastAt', 'node', 'user']);
  await run('user set alice --revoke-old');
  equal((await run('user list')).includes('old secret'), false);
  deepEqual(fixture.valid(), []);
  equal(await terminal.run('user', 'rotate', 'alice', '--keep-old', '24'), 2);
  match(terminal.stderr.text, /--keep-old '24' is not a duration/);
});
