/** What a broker does at each step of a rotation of the cluster key. */
import { deepEqual, equal, notEqual, ok, rejects, throws } from 'node:assert/strict';
import { test } from 'node:test';
import { RuleVersions } from '../../src/broker/cluster/rule-versions.ts';
import {
  openSecret,
  resealSecret,
  sealedSecretsOf,
  sealSecret,
} from '../../src/broker/common/secret-seal.ts';
import type { Principal } from '../../src/broker/front/access/access-gate.ts';
import { parseToken } from '../../src/protocol/security/access-token.ts';
import { KeyRing } from '../../src/protocol/security/key-ring.ts';
import {
  type Credentials,
  clusterKeysOf,
  signatureOfSecret,
} from '../../src/protocol/security/signature.ts';
import { encodeCommandRecord } from '../../src/store/state/features/commands.ts';
import { type Fixture, CLUSTER_KEYS as OLD, openBroker } from './broker-fixture.ts';
import { openGroups } from './groups-fixture.ts';

const NEW = clusterKeysOf('n'.repeat(32));
const ALICE = { user: 'alice', secret: 'correct horse' };
const EARLIER = { user: 'alice', secret: 'earlier horse' };
const RESEAL = { kind: 'secretsReseal', keyId: NEW.id, retiredSealKey: '' } as const;
const [PEER, REQUEST] = ['10.0.0.1:1', { kind: 'send' }];

async function start() {
  const keys = new KeyRing([OLD]);
  const fixture = await openBroker({
    accessMode: 'enforce',
    gate: { keys },
  });
  const { access, serve } = fixture;
  const change = (more: object) =>
    serve({ kind: 'userChange', mayCreate: true, ...ALICE, ...more }, 'user');
  await change(EARLIER);
  await change({ keepOldMs: 3_600_000 });
  return {
    ...fixture,
    keys,
    change,
    signIn: (credentials: Credentials) => access.principalOf(signatureOfSecret(credentials), PEER),
    isIn: (principal: Principal) => access.allows(principal, 'anyUser', REQUEST),
    reseal: async (more = {}) => (await serve({ ...RESEAL, ...more }, 'secretsResealed')).count,
    token: async () => {
      const asked = { kind: 'userToken', user: 'alice', validForMs: 60_000 } as const;
      return parseToken((await serve(asked, 'userToken')).token);
    },
  };
}

const sealedIn = ({ replica }: Fixture) => sealedSecretsOf(replica.state.access.user('alice')!);

test('users, their old secrets and their open streams stay valid at every step', async () => {
  const { access, isIn, keys, replica, reseal, signIn } = await start();
  const streams = [signIn(ALICE), signIn(EARLIER)];
  const inFlight = streams.map((each) => access.authorizedUserOf(each)!);
  const leader = new RuleVersions(replica.state, () => {});
  for (const step of [
    () => keys.replace([OLD, NEW]),
    () => keys.replace([NEW, OLD]),
    async () => equal(await reseal(), 2),
    async () => equal(await reseal(), 0),
    () => keys.replace([NEW]),
  ]) {
    await step();
    ok([...streams, signIn(ALICE), signIn(EARLIER)].every(isIn));
    equal(leader.objectionTo(inFlight), null);
    ok(!isIn(signIn({ ...ALICE, secret: 'a wrong horse' })));
  }
});

test('the old key ends, with its tokens and its open streams', async () => {
  const { access, isIn, keys, reseal, signIn, token } = await start();
  const oldToken = await token();
  const fresh = () => [signIn(OLD.node), signIn(OLD.operator), access.principalOf(oldToken, PEER)];
  const [open, ended] = [fresh(), [] as string[]];
  for (const each of open) access.watchKey(each, () => ended.push(each.kind));
  ok(!isIn(signIn(NEW.operator)));
  keys.replace([NEW, OLD]);
  await reseal();
  const renewed = [signIn(NEW.node), signIn(NEW.operator), access.principalOf(await token(), PEER)];
  for (const each of renewed) access.watchKey(each, () => ended.push('renewed'));
  ok([...open, ...fresh(), ...renewed].every(isIn));
  keys.replace([NEW]);
  deepEqual([...open, ...fresh()].filter(isIn), []);
  throws(() => access.authorize(open[0]!, 'operator', REQUEST, 'any'), /key was rotated/);
  deepEqual(ended, ['node', 'user', 'user']);
  ok(renewed.every(isIn));
});

test('afterwards the old key opens no secret, and a secret that is set again ends its streams', async () => {
  const scene = await start();
  const { access, change, isIn, keys, reseal, signIn } = scene;
  const counts = () => access.keyUses.report().keys.map(({ secretCount }) => secretCount);
  keys.replace([NEW, OLD]);
  deepEqual(counts(), [0, 2]);
  await reseal();
  deepEqual(counts(), [2, 0]);
  deepEqual(
    sealedIn(scene).map((sealed) => openSecret([OLD.seal], 'alice', sealed)),
    [null, null],
  );
  const stream = signIn(ALICE);
  await change({ mayCreate: false });
  ok(!isIn(stream));
});

test('a secret that is replaced while it is encrypted again does not come back', async () => {
  const scene = await start();
  const { change, isIn, keys, replica, signIn } = scene;
  keys.replace([NEW, OLD]);
  const records = sealedIn(scene).map((before) => {
    const after = resealSecret(NEW.seal, [OLD.seal], 'alice', before)!;
    return encodeCommandRecord({ kind: 'userSecretReseal', user: 'alice', before, after });
  });
  await change({ secret: 'another horse' });
  await replica.propose({ records: Buffer.concat(records), messageRecordAt: [] });
  const secrets = [EARLIER.secret, ALICE.secret, 'another horse'];
  deepEqual(
    secrets.map((secret) => isIn(signIn({ ...ALICE, secret }))),
    [false, false, true],
  );
});

test('a leader that is a step behind encrypts nothing', async () => {
  const behind = await start();
  behind.keys.replace([OLD, NEW]);
  await rejects(behind.reseal(), /different cluster key/);
});

test('the secrets of an old backup are taken over with the retired key, which gains nothing', async () => {
  const { access, isIn, keys, reseal, signIn } = await start();
  keys.replace([NEW, OLD]);
  keys.replace([NEW]);
  equal(access.keyUses.report().unopenedCount, 2);
  equal(await reseal({ retiredSealKey: 'no key' }), 0);
  ok(!isIn(signIn(ALICE)));
  equal(await reseal({ retiredSealKey: Buffer.from(OLD.seal).toString('hex') }), 2);
  deepEqual([isIn(signIn(ALICE)), isIn(signIn(OLD.operator))], [true, false]);
});

test('different secrets never share a nonce, even under one mark', () => {
  const [a, b] = [ALICE, EARLIER].map(({ secret }) => {
    const sealed = `7:${sealSecret(OLD.seal, 'alice', secret, new Uint8Array(12))}`;
    return resealSecret(NEW.seal, [OLD.seal], 'alice', sealed)?.slice(0, '7:'.length + 16);
  });
  notEqual(a, b);
});

test('broker groups get the same secrets, by the catalogue or on their own', async (t) => {
  const keys = new KeyRing([OLD]);
  const { a, b, c, clock } = await openGroups(t, { joinsCatalogue: true, gate: { keys } });
  await clock.advanceSettling(6_000);
  await a.call({ kind: 'userChange', mayCreate: true, ...ALICE });
  await clock.advanceSettling(6_000);
  keys.replace([NEW, OLD]);
  await b.serve(RESEAL, 'secretsResealed');
  const own = sealedIn(b);
  await a.serve(RESEAL, 'secretsResealed');
  await clock.advanceSettling(6_000);
  deepEqual([a, b, c].map(sealedIn), [own, own, own]);
  equal(openSecret([NEW.seal], 'alice', own[0]!), ALICE.secret);
  const { differences } = await b.call({ kind: 'catalogueStanding', withDifferences: true });
  deepEqual(differences, []);
});
