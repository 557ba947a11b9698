/** `mq-raft key` as whole commands, against two broker groups of one member each. */
import { deepEqual, doesNotMatch, equal, match, ok } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { openBroker } from '../../../test/broker/broker-fixture.ts';
import { ClusterTerminal } from '../../../test/cli/cluster-terminal.ts';
import { aGroupRoute } from '../../../test/cli/memory-cluster.ts';
import { failed } from '../../../test/cli/memory-environment.ts';
import { aHealth, aMembersReport } from '../../../test/cli/memory-group.ts';
import { NodeId } from '../../base/units.ts';
import { NameServerUnavailable } from '../../client/name-server-client.ts';
import { keysKnown } from '../../namesrv/member-check.ts';
import { fileKeyOf, KEY_REREAD_MS, keyFileText } from '../../protocol/security/key-file.ts';
import { KeyRing } from '../../protocol/security/key-ring.ts';
import { signatureOfSecret } from '../../protocol/security/signature.ts';
import type { CliEnvironment } from '../invocation/environment.ts';
import { readKeys } from '../production/key-files.ts';
import { ProductionDirectory } from '../production/production-directory.ts';

const OLD = fileKeyOf('o'.repeat(64), 1);
const ALICE = { user: 'alice', secret: 'correct horse' };
const PATH = '/ops/access.key';
const SERVERS = ['n0', 'n1', 'names'] as const;
type Server = (typeof SERVERS)[number];

async function openScene(t: TestContext) {
  const rings = {
    n0: new KeyRing([OLD]),
    n1: new KeyRing([OLD]),
    names: new KeyRing([OLD], 'verifies'),
  };
  const brokers = await Promise.all(
    [rings.n0, rings.n1].map((keys) => openBroker({ accessMode: 'enforce', gate: { keys } })),
  );
  for (const each of brokers) {
    t.after(() => each.broker.close());
    await each.serve({ kind: 'userChange', mayCreate: true, ...ALICE }, 'user');
  }
  const state = { isNameServerUp: true, sent: [] as unknown[] };
  const terminal = new (class extends ClusterTerminal {
    override environment(): CliEnvironment {
      const askKeys = async (_: string, fingerprints: readonly string[]) => {
        if (!state.isNameServerUp) throw new NameServerUnavailable('it is down');
        return keysKnown(rings.names, fingerprints);
      };
      return { ...super.environment(), askKeys };
    }
  })(...brokers);
  terminal.intercept = (request) => {
    state.sent.push(request);
    return null;
  };
  terminal.nameServers[0]!.routesNow = [0, 1].map((i) =>
    aGroupRoute([`n${i}`], { group: `b${i}` }),
  );
  terminal.cluster.answerAdmin = ({ request }, address) => {
    const nodeId = NodeId(address.slice(0, 2));
    const members = [{ ...aMembersReport().members[0]!, nodeId, raftAddress: `${nodeId}:10912` }];
    const report = aMembersReport({ members, voters: [nodeId], answeredBy: nodeId });
    const health = { kind: 'health', health: aHealth(nodeId) } as const;
    return {
      kind: 'answer',
      response: request.kind === 'members' ? { kind: 'members', report } : health,
    };
  };
  terminal.files.set(PATH, `${OLD.text}\n`);
  const { files } = terminal.environment();
  const copyTo = (names: readonly Server[]) => {
    for (const name of names) ok(rings[name].replace(readKeys(files, PATH)));
  };
  const rotate = (...flags: string[]) =>
    terminal.run('key', 'rotate', '--key-file', PATH, ...flags);
  const isAliceIn = () =>
    brokers.every(
      ({ access }) => access.principalOf(signatureOfSecret(ALICE), 'a:1').kind === 'user',
    );
  return { terminal, state, rings, brokers, files, copyTo, rotate, isAliceIn };
}

test('one command rotates the key, and the new key is in no request and no output', async (t) => {
  const { copyTo, files, isAliceIn, rings, rotate, state, terminal } = await openScene(t);
  const commands: string[] = [];
  terminal.onCommand = (words) => {
    commands.push(words.join(' '));
    copyTo(SERVERS);
    ok(isAliceIn());
    return null;
  };
  equal(await rotate('--yes', '--copy-with', 'push {file}'), 0, terminal.stderr.text);
  deepEqual(commands, Array(3).fill(`push ${PATH}`));
  const [next, ...others] = readKeys(files, PATH);
  deepEqual([next.generation, others, rings.names.has(OLD.id)], [2, [], false]);
  equal(readKeys(files, `${PATH}.before-2`)[0].id, OLD.id);
  match(terminal.stdout.text, /Backups .* before 20\S+ need the old key.*in the old log/s);
  const seen = JSON.stringify([state.sent, terminal.stdout.text, terminal.stderr.text]);
  for (const secret of [next.text, Buffer.from(next.seal).toString('hex')])
    ok(!seen.includes(secret));
  equal(await rotate('--generation', '2', '-o', 'json'), 0);
  match(terminal.stdout.text, /"state":"alreadySo"/);
  equal(await terminal.run('key', 'show'), 0);
  match(terminal.stdout.text, new RegExp(`b1/n1 +${next.id}`));
});

for (const late of SERVERS) {
  test(`no step ends without ${late}, and a rerun resumes it`, async (t) => {
    const { copyTo, files, isAliceIn, rotate, terminal } = await openScene(t);
    const steps: string[] = [];
    let exit = await rotate('--yes', '--no-wait');
    while (exit === 7) {
      const before = files.read(PATH);
      copyTo(SERVERS.filter((name) => name !== late));
      exit = await rotate('--no-wait', '-o', 'json');
      const { step, waitingFor } = JSON.parse(terminal.stdout.text);
      // A name server signs nothing, so the second file means nothing new to it.
      if (late !== 'names' || files.read(PATH) === before) {
        equal(files.read(PATH), before);
        ok(waitingFor.some(({ name }: { name: string }) => name.includes(late.slice(0, 4))));
        steps.push(step);
      }
      if (late === 'names' && files.read(PATH) !== before) continue;
      ok(isAliceIn());
      copyTo([late]);
      exit = await rotate('--no-wait');
    }
    equal(exit, 0);
    deepEqual(steps, late === 'names' ? ['accept', 'drop'] : ['accept', 'use', 'drop']);
    ok(isAliceIn());
  });
}

test('the old key stays while a secret is under it, or the archiver uses it', async (t) => {
  const { brokers, copyTo, files, rotate, terminal } = await openScene(t);
  await rotate('--yes', '--no-wait');
  copyTo(SERVERS);
  await rotate('--no-wait');
  copyTo(SERVERS);
  const { keyUses } = brokers[0]!.access;
  keyUses.noteArchiver(OLD.id);
  terminal.intercept = ({ kind }) => (kind === 'secretsReseal' ? failed('internal', 'no') : null);
  equal(await rotate('--no-wait'), 7);
  match(
    terminal.stdout.text,
    /b0\/n0, b1\/n1: has 1 secret under the old key; the archiver: still/,
  );
  terminal.intercept = () => null;
  equal(await rotate('--no-wait'), 7);
  match(terminal.stdout.text, /Waiting for the archiver: still uses the old key\n/);
  // A thief who goes on reporting with the old key holds nothing up.
  keyUses.noteArchiver(readKeys(files, PATH)[0].id);
  await rotate('--no-wait');
  match(terminal.stderr.text, /step 3 of 3/);
});

test('a rotation does not begin unasked, or with the key of another cluster', async (t) => {
  const { rotate, state, terminal } = await openScene(t);
  equal(await rotate(), 2);
  equal(await rotate('--dry-run'), 0);
  state.isNameServerUp = false;
  equal(await rotate('--yes'), 4);
  match(terminal.stderr.text, /does not say which keys it has/);
  deepEqual([...terminal.files], [[PATH, `${OLD.text}\n`]]);
  state.isNameServerUp = true;
  terminal.files.set(PATH, 'x'.repeat(64));
  equal(await rotate('--yes'), 4);
  match(terminal.stderr.text, /b0\/n0 does not use the key/);
});

test("the line to paste leaves out a member that the operator's authority does not know", async (t) => {
  const { terminal } = await openScene(t);
  const directory = new ProductionDirectory('/ops', terminal.environment());
  directory.create();
  const identity = { role: 'node', name: 'n0' } as const;
  directory.authority.issue({ identity, hosts: ['n0'], validForMs: 60_000 });
  const flags = ['--ca', directory.authority.trustPath, '--archiver', 'vault'];
  equal(await terminal.run('key', 'rotate', '--yes', '--no-wait', ...flags), 7);
  const { text } = terminal.stderr;
  match(
    text,
    /for host in n0; do ssh \$host sudo tee \/etc\/mq-raft\/access.key < \/ops\/access.key/,
  );
  match(text, /ssh vault sudo tee \/etc\/mq-raft-archive\/access.key/);
  match(text, /warning: n1 is left out/);
});

test('the folders of the machines follow the key', async (t) => {
  const { copyTo, files, rotate, terminal } = await openScene(t);
  new ProductionDirectory('/ops', terminal.environment()).create();
  const copies = ['n0', 'archiver'].map((name) => `/ops/mq-raft-${name}/access.key`);
  for (const path of copies) terminal.files.set(path, `${OLD.text}\n`);
  terminal.disk.list = async () => ['access.key', 'ca', 'mq-raft-n0', 'mq-raft-archiver'];
  terminal.onCommand = () => {
    copyTo(SERVERS);
    return null;
  };
  equal(await rotate('--yes', '--copy-with', 'push {file}'), 0, terminal.stderr.text);
  for (const path of copies) equal(files.read(path), files.read(PATH));
});

test('`cluster apply` rotates to the key-generation of its file, once', async (t) => {
  const { copyTo, files, terminal } = await openScene(t);
  new ProductionDirectory('/ops', terminal.environment()).create();
  const groups = 'broker-groups:\n  b0: { voters: { n0: n0 } }\n  b1: { voters: { n1: n1 } }';
  const apply = (generation: string, ...flags: string[]) => {
    const text = `cluster: dev\nname-servers: [127.0.0.1]\n${groups}\nkey-generation: ${generation}\n`;
    terminal.files.set('/cluster.yaml', text);
    return terminal.run('cluster', 'apply', '/cluster.yaml', '--cluster-dir', '/ops', ...flags);
  };
  equal(await apply('two'), 2);
  match(terminal.stderr.text, /line 6: .*a number from 1/);
  equal(await apply('3', '--dry-run'), 0, terminal.stderr.text);
  match(terminal.stdout.text, /mq-raft key rotate --generation 3/);
  equal(await apply('3'), 2);
  for (let step = 0; step < 4; step++) {
    equal(await apply('3', '--yes', '--no-wait'), 0, terminal.stderr.text);
    match(terminal.stdout.text, step < 3 ? /under way/ : /done: cluster dev matches/);
    copyTo(SERVERS);
  }
  equal(readKeys(files, PATH)[0].generation, 3);
  await apply('3', '--dry-run');
  doesNotMatch(terminal.stdout.text, /key rotate/);
});

test('`cluster apply` outlives the token that its rotation ends, also when it is resumed', async (t) => {
  const { brokers, copyTo, terminal } = await openScene(t);
  new ProductionDirectory('/ops', terminal.environment()).create();
  const asked = { kind: 'userToken', user: 'alice', validForMs: 3_600_000 } as const;
  terminal.files.set('/token', (await brokers[0]!.serve(asked, 'userToken')).token);
  const groups = 'broker-groups:\n  b0: { voters: { n0: n0 } }\n  b1: { voters: { n1: n1 } }';
  const text = `cluster: dev\nname-servers: [127.0.0.1]\n${groups}\nkey-generation: 2\n`;
  terminal.files.set('/cluster.yaml', text);
  let copyCount = 0;
  terminal.intercept = () =>
    copyCount === 3 && 'token' in (terminal.credentials ?? {})
      ? failed('unauthenticated', 'The token is not valid.')
      : null;
  const words = 'cluster apply /cluster.yaml --cluster-dir /ops --credentials /token --yes';
  for (; copyCount < 3; copyCount++) {
    equal(await terminal.run(...words.split(' '), '--no-wait'), 0, terminal.stderr.text);
    copyTo(SERVERS);
  }
  equal(await terminal.run(...words.split(' '), '--wait', '5s'), 0, terminal.stderr.text);
  match(terminal.stdout.text, /done: cluster dev matches/);
  match(terminal.stderr.text, /mq-raft login/);
});

test('`key reseal` takes a retired key, and sends none that is still accepted', async (t) => {
  const { isAliceIn, rings, state, terminal } = await openScene(t);
  equal(await terminal.run('key', 'reseal', PATH), 4);
  doesNotMatch(JSON.stringify(state.sent), /secretsReseal/);
  const next = fileKeyOf('n'.repeat(64), 2);
  for (const ring of Object.values(rings)) ok(ring.replace([next, OLD]) && ring.replace([next]));
  equal(await terminal.run('key', 'show'), 8);
  match(terminal.stdout.text, /no key opens 1 secret/);
  equal(await terminal.run('key', 'reseal', PATH), 0);
  ok(isAliceIn());
});

test('a command that signs with a key file follows that file', async (t) => {
  const { terminal } = await openScene(t);
  await terminal.run('key', 'show', '--credentials', PATH);
  const next = fileKeyOf('n'.repeat(64), 2);
  for (const [text, key] of [
    [keyFileText([OLD, next]), OLD],
    ['', OLD],
    [keyFileText([next, OLD]), next],
  ] as const) {
    terminal.files.set(PATH, text);
    await terminal.clock.advance(KEY_REREAD_MS);
    deepEqual({ ...terminal.credentials }, key.operator);
  }
});
