/** When the certificate of a node is revoked, and when it must not be. test/interop/security/revocation.long.test.ts has TLS. */
import { deepEqual, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { CERTIFICATES } from '../../src/broker/group/admin/limits.ts';
import { CertificateReconciler } from '../../src/broker/group/admin/reconcilers/certificate-reconciler.ts';
import { revokedFingerprints } from '../../src/store/state/features/settings/certificates.ts';
import { type BrokerGroup, openGroups } from './groups-fixture.ts';

const fingerprintOf = (letter: string) => letter.repeat(64);
const COPY_MS = 6_000;

/** Members by node id, with a letter for the certificate that each presents; null: the node does not answer. */
type Members = Record<string, string | null>;

async function open(t: TestContext) {
  const { a, b, c, clock } = await openGroups(t, { joinsCatalogue: true });
  await clock.advanceSettling(COPY_MS);
  const notes: string[] = [];
  const running = new Set<string>();
  const leaderOf = ({ cluster, groupId, replica }: BrokerGroup, members: Members) => {
    const group = { members, clusterId: 'shop' };
    const healthOf = (letter: string | null) =>
      letter && { security: { certificate: { fingerprint: fingerprintOf(letter) } } };
    const status = () => {
      const membership = { members: Object.keys(members).map((nodeId) => ({ nodeId })) };
      return {
        ...replica.status(),
        groupId,
        clusterId: group.clusterId,
        membership: { membership },
      };
    };
    const answers = async () =>
      new Map(Object.entries(members).map(([id, letter]) => [id, { health: healthOf(letter) }]));
    const reconciler = new CertificateReconciler({
      replica: { state: replica.state, status } as never,
      observer: { answers } as never,
      log: { write: async (_, { details }) => notes.push(details?.message ?? '') as never },
      clock,
      brokerGroups: cluster,
      mayRun: async (name) => running.has(name),
    });
    return Object.assign(group, {
      run: () => reconciler.run(),
      delayMs: () => reconciler.delayMs(),
    });
  };
  const leaders = [
    leaderOf(a, { n1: 'a', n2: 'b' }),
    leaderOf(b, { n1: 'c', n2: 'd' }),
    leaderOf(c, { n1: 'e' }),
  ] as const;
  /** @returns the letters of the revoked certificates, which every broker group must agree on */
  const after = async (ms: number): Promise<string> => {
    for (const stepMs of [COPY_MS, ms, COPY_MS]) {
      for (const leader of leaders) await leader.run();
      await clock.advanceSettling(stepMs);
    }
    const [first = '', ...others] = [a, b, c].map(({ replica }) =>
      revokedFingerprints(replica.state.tables)
        .map(([letter]) => letter)
        .join(''),
    );
    deepEqual(others, [first, first]);
    return first;
  };
  await after(0);
  const revoke = (letter: string) =>
    b.call({
      kind: 'certificateRevoke',
      fingerprint: fingerprintOf(letter),
      name: '',
      isDryRun: false,
    });
  return { a, b, after, leaders, notes, revoke, running };
}

test('a node that is removed while it is down loses the certificate that it had last', async (t) => {
  const { after, b, leaders } = await open(t);
  const { members } = leaders[1];
  members['n2'] = 'f';
  await after(0);
  members['n2'] = null;
  deepEqual(await after(CERTIFICATES.graceMs), '');
  delete members['n2'];
  deepEqual(await after(0), '');
  deepEqual(await after(CERTIFICATES.graceMs), 'f');
  const { differences } = await b.call({ kind: 'catalogueStanding', withDifferences: true });
  deepEqual(differences, []);
});

test('a certificate that a member of any broker group has, even a silent one, is not revoked', async (t) => {
  const { after, leaders, notes, revoke } = await open(t);
  leaders[2].members['n1'] = 'b';
  await after(0);
  leaders[2].members['n1'] = null;
  delete leaders[0].members['n2'];
  deepEqual(await after(CERTIFICATES.graceMs), '');
  deepEqual(notes, [
    'broker-c/n1 uses this certificate. Give that server a new one first, or remove it.',
  ]);
  await rejects(revoke('b'), /broker-c\/n1 uses/);
  await Promise.all([revoke('0'), revoke('1'), revoke('0')]);
  deepEqual(await after(0), '01');
});

test('a new member is asked often, until its certificate is recorded', async (t) => {
  const { after, leaders } = await open(t);
  const { delayMs, members } = leaders[0];
  members['n3'] = 'f';
  deepEqual(delayMs(), CERTIFICATES.newcomerPollMs);
  await after(0);
  deepEqual(delayMs(), CERTIFICATES.pollMs);
});

test('a replacement that has not started yet may get the certificate of the old node', async (t) => {
  const { after, leaders } = await open(t);
  const { members } = leaders[0];
  delete members['n2'];
  members['n3'] = null;
  deepEqual(await after(CERTIFICATES.graceMs), '');
  members['n3'] = 'b';
  deepEqual(await after(CERTIFICATES.graceMs), '');
});

test('a node that a disaster has left behind keeps its certificate, until an operator revokes it', async (t) => {
  const { after, leaders, notes, revoke } = await open(t);
  leaders[1].clusterId = 'shop-restored';
  delete leaders[1].members['n2'];
  deepEqual(await after(CERTIFICATES.graceMs), '');
  deepEqual(
    notes.map((note) => note.split(' ').at(-1)),
    [fingerprintOf('d')],
  );
  await revoke('d');
  deepEqual(await after(0), 'd');
});

test('a retired broker group loses its certificates once it has stopped', async (t) => {
  const { a, after, leaders, running } = await open(t);
  running.add('broker-c');
  const retired = { brokerGroup: 'broker-c', number: 3, isLeaving: true, heir: 'broker-a' };
  await a.commit({ kind: 'brokerGroupPut', ...retired });
  deepEqual(await after(CERTIFICATES.graceMs), '');
  running.clear();
  leaders[2].run = async () => {};
  deepEqual(await after(CERTIFICATES.graceMs), 'e');
});
