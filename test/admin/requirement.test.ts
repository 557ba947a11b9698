/** What a group requires of its nodes: the plan, the change, joining, and what `check` says. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import type { SecurityReport } from '../../src/protocol/requests/security.ts';
import { encodeCommandRecord } from '../../src/store/state/features/commands.ts';
import { AdminGroup, addressOf, LAX, n } from './admin-group.ts';

type Own = Omit<SecurityReport, 'required'>;

const ABLE: Own = {
  settings: { ...LAX.settings, tlsClientAuth: 'optional' },
  keyId: 'aaaaaaaa',
  hasCertificate: true,
  isNodeCertificate: true,
  plainTo: [],
};
const STRICT = { accessMode: 'enforce', tlsMode: 'required', tlsClientAuth: 'nodes' } as const;
const REQUIRE = { kind: 'require', mayLower: false } as const;
const ALL = { ...REQUIRE, ...STRICT };
const TLS = { ...REQUIRE, tlsMode: 'required' } as const;

async function groupOf(own: Own, isRequiring = false): Promise<AdminGroup> {
  const admins = await AdminGroup.started({}, (group) => {
    group.isRequiring = isRequiring;
    for (const number of [1, 2, 3]) group.means.set(n(number), own);
  });
  await admins.group.until(
    'level 3',
    () => (admins.group.serving?.replica.state.featureLevel ?? 0) >= 3,
  );
  return admins;
}

function everywhere(admins: AdminGroup, version: number): Promise<unknown> {
  return admins.group.until(`requirement ${version} is on every node`, () =>
    [...admins.group.running.values()].every(
      ({ replica }) => replica.state.admin.required?.version === version,
    ),
  );
}

async function addSuperUser({ group }: AdminGroup): Promise<void> {
  const records = encodeCommandRecord({
    kind: 'userPut',
    user: 'admin',
    atMs: 1,
    isSuper: true,
    isEnabled: true,
  });
  await group.outcomeOf((await group.leader()).replica.propose({ records, messageRecordAt: [] }));
}

async function failures(admins: AdminGroup): Promise<string> {
  const response = await admins.ask(ALL, { dryRun: true });
  ok(response.kind === 'planned');
  const failed = response.checks.filter(({ verdict }) => verdict === 'failed');
  return failed.map(({ observed }) => observed).join('\n');
}

test('the plan names each node that cannot comply, and nobody is locked out', async () => {
  const admins = await groupOf(ABLE);
  deepEqual(await admins.refused(ALL), ['superUser']);
  await addSuperUser(admins);
  equal(await failures(admins), '');
  const follower = admins.group.nodeIds.find((id) => id !== admins.group.serving?.nodeId)!;
  for (const [own, why] of [
    [{ keyId: '' }, 'access-mode enforce needs access-key-file'],
    [{ keyId: 'bbbbbbbb' }, 'it has a different cluster key'],
    [{ hasCertificate: false }, 'tls-mode required needs tls-cert'],
    [{ isNodeCertificate: false }, 'tls-client-auth nodes needs a node certificate'],
    [{ settings: LAX.settings }, 'tls-client-auth nodes needs'],
    [{ plainTo: ['ns:9876'] }, 'TLS fails with ns:9876'],
  ] as const) {
    admins.means.set(follower, { ...ABLE, ...own });
    match(await failures(admins), new RegExp(`^${follower}: ${why}[^\n]*$`));
    deepEqual(await admins.refused(ALL), ['canComply']);
  }
  await admins.stop(follower);
  match(await failures(admins), /no answer/);
  equal(admins.group.serving?.replica.state.admin.required, null);
  await admins.stopAll();
});

test('it is raised without a restart, outlives one, and is lowered only on purpose', async () => {
  const admins = await groupOf(ABLE);
  await addSuperUser(admins);
  equal((await admins.change(TLS)).state, 'done');
  equal((await admins.change(ALL)).state, 'done');
  equal((await admins.change(TLS)).state, 'alreadySo');
  await everywhere(admins, 2);
  await admins.stop(n(3));
  await admins.start(n(3));
  await everywhere(admins, 2);
  for (const security of admins.securities.values()) deepEqual(security.inForce, STRICT);

  const lower = { ...REQUIRE, accessMode: 'off' } as const;
  deepEqual(await admins.refused(lower), ['notLowered']);
  await admins.stop(n(3));
  await admins.change({ ...lower, mayLower: true }, { actor: 'bob' });
  await everywhere(admins, 3);
  deepEqual(admins.securities.get(n(1))?.inForce, { ...STRICT, accessMode: 'off' });
  const trail = await admins.ask({ kind: 'events', afterSequence: 0, countMax: 10 });
  ok(trail.kind === 'events');
  const last = trail.report.events.at(-1);
  equal(last?.actor, 'bob');
  match(last?.details ?? '', /^require access-mode off.*so far: access-mode enforce/);
  await admins.stopAll();
});

test('founders with require-security need no command, and take in only who can comply', async () => {
  const admins = await groupOf({ ...ABLE, settings: STRICT }, true);
  await everywhere(admins, 1);
  const [nodeId, raftAddress] = [n(4), addressOf(n(4))];
  const { ticket } = await admins.change({ kind: 'add', nodeId, raftAddress });
  const join = (own: Own | null) =>
    admins.call({
      kind: 'join',
      token: ticket?.token ?? '',
      nodeId,
      raftAddress,
      storeUuid: 'store-n4',
      clusterId: '',
      groupId: '',
      diskFreeBytes: null,
      ...(own !== null && { security: { ...own, required: null } }),
    });
  match(JSON.stringify(await join(LAX)), /joinRefused.*needs access-key-file.*needs tls-cert/);
  match(
    JSON.stringify(await join({ ...ABLE, keyId: 'b' })),
    /joinRefused.*a different cluster key/,
  );
  match(JSON.stringify(await join(null)), /joinRefused.*too old/);
  const reply = await join(ABLE);
  ok(reply.kind === 'answer' && reply.response.kind === 'granted');
  deepEqual(reply.response.grant.required, { ...STRICT, version: 1 });
  await admins.stopAll();
});

test('a leader writes again what it knew and a recovery has dropped from the log', async () => {
  const admins = await AdminGroup.started({}, (group) => {
    group.noted = { ...LAX.settings, tlsMode: 'required', version: 4 };
    for (const number of [1, 2, 3]) group.means.set(n(number), ABLE);
  });
  await everywhere(admins, 5);
  equal(admins.group.serving?.replica.state.admin.required?.tlsMode, 'required');
  await admins.stopAll();
});

test('without a requirement nothing is written, and check names the node that differs', async () => {
  const admins = await groupOf({ ...ABLE, settings: STRICT });
  const examine = async () => {
    const response = await admins.ask({ kind: 'check' });
    ok(response.kind === 'check');
    return response.report.checks.find(({ id }) => id === 'sameSecurity');
  };
  equal((await examine())?.verdict, 'ok');
  admins.means.set(n(2), LAX);
  const found = await examine();
  deepEqual([found?.verdict, found?.subject], ['warning', 'n2']);
  match(found?.observed ?? '', /^n2: access-mode off.*no cluster key; n1, n3: access-mode enforce/);
  await admins.group.pass(2_000);
  equal(admins.group.serving?.replica.state.admin.required, null);
  await admins.stopAll();
});

test('check names a chain that ends soon or is not trusted', async () => {
  const certificate = { expiresAtMs: Date.UTC(2200, 0, 1), isEnding: false };
  const admins = await groupOf({ ...ABLE, certificate });
  const examine = async (ofN2: object) => {
    admins.means.set(n(2), { ...ABLE, certificate: { ...certificate, ...ofN2 } });
    const response = await admins.ask({ kind: 'check' });
    ok(response.kind === 'check');
    const found = response.report.checks.find(({ id }) => id === 'certificates');
    return `${found?.verdict} ${found?.observed}`;
  };
  match(await examine({}), /^ok n1: valid until 2200-01-01/);
  const ending = { isEnding: true, authority: 'Acme' };
  equal(await examine(ending), 'warning n2: its authority "Acme" is valid until 2200-01-01');
  match(await examine({ ...ending, expiresAtMs: 0 }), /^failed n2/);
  equal(await examine({ problem: 'No intermediate' }), 'warning n2: No intermediate');
  await admins.stopAll();
});
