import { deepEqual, equal, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { createSecureContext } from 'node:tls';
import { ManualClock } from '../../test/memory/manual-clock.ts';
import { NodeId, Term } from '../base/units.ts';
import { NameServerClient } from '../client/name-server-client.ts';
import type { CertificateIdentity } from '../io/certificate-identity.ts';
import { createTlsAcceptor } from '../io/node/tls/tls-acceptor.ts';
import { tlsChannelCredentials } from '../io/node/tls/tls-channel.ts';
import { nodeCredentials, setNodeCredentials } from '../io/node-channel.ts';
import { type CertificatePair, createAuthority, issueCertificate } from '../io/x509.ts';
import type { Registration } from '../protocol/nodes/name-server.ts';
import { isRegistrationSigned, signaturesOf } from '../protocol/nodes/registration-signature.ts';
import { KeyRing } from '../protocol/security/key-ring.ts';
import { type ClusterKeys, clusterKeysOf } from '../protocol/security/signature.ts';
import type { MemberProofs } from './member-check.ts';
import { startNameServer } from './namesrv-server.ts';

const WAIT_MS = 20_000;
const [OLD, NEW] = [clusterKeysOf('o'.repeat(32)), clusterKeysOf('n'.repeat(32))];
const KEY = OLD.registration;
const VALID = { validFromMs: 0, validToMs: Date.UTC(2100, 0) };
const [OURS, OTHER] = [createAuthority(VALID), createAuthority(VALID)];
const N1: Registration = {
  cluster: 'c',
  group: 'g',
  nodeId: NodeId('n1'),
  storeUuid: 'u',
  term: Term(1),
  sequence: 1,
  claimsLeadership: true,
  standing: 'new',
  topics: [],
  topicsVersion: 0,
  addresses: { grpc: 'n1:1', raft: 'n1:2', http: 'n1:3' },
};

function issue(role: CertificateIdentity['role'], authority = OURS, validity = VALID) {
  return issueCertificate(authority, {
    ...validity,
    identity: { role, name: 'x' },
    hosts: ['127.0.0.1'],
  });
}

async function serve(t: TestContext, proofs: MemberProofs) {
  let notify = (): void => {};
  const clientAuthorities = {
    current: [OURS.cert],
    onChange: (listener: () => void) => {
      notify = listener;
      return () => {};
    },
  };
  const certificate = { current: issue('namesrv'), onChange: () => () => {} };
  const acceptor = createTlsAcceptor({ certificate, clientAuthorities, takesPlainText: false });
  const server = await startNameServer({
    listenAddress: '127.0.0.1:0',
    clock: new ManualClock(),
    acceptor,
    proofs,
  });
  const clients: NameServerClient[] = [];
  // Other test files share this process.
  const original = nodeCredentials();
  t.after(() => {
    setNodeCredentials(original);
    for (const client of clients) client.close();
    return server.close();
  });
  return {
    connect: (pair: CertificatePair | null, key: ClusterKeys | null = null) => {
      const context = () => createSecureContext({ ...pair, ca: OURS.cert });
      setNodeCredentials(tlsChannelCredentials({ context, onPlainText: null }));
      const client = new NameServerClient(server.address, key && new KeyRing([key]));
      clients.push(client);
      return client;
    },
    trust: (...authorities: readonly CertificatePair[]) => {
      clientAuthorities.current = authorities.map(({ cert }) => cert);
      notify();
    },
  };
}

test('only brokers with the cluster key change routes; anyone may read them', async (t) => {
  const { connect } = await serve(t, { keys: new KeyRing([OLD]), requiresNodeCertificate: false });
  const member = connect(null, OLD);
  await member.register(N1, WAIT_MS);
  const { cluster, group, nodeId, storeUuid, term } = N1;
  const leaving = { cluster, group, nodeId, storeUuid, term, sequence: 2 };
  for (const stranger of [connect(null), connect(null, NEW)]) {
    await rejects(stranger.register(N1, WAIT_MS), /same access-key-file/);
    await rejects(stranger.unregister(leaving, WAIT_MS), /same access-key-file/);
    equal((await stranger.groups(WAIT_MS))[0]?.master, 'n1');
  }
  equal(await member.unregister(leaving, WAIT_MS), true);
});

test('during a rotation both keys register, and after it only the new one', async (t) => {
  const keys = new KeyRing([OLD, NEW], 'verifies');
  const { connect } = await serve(t, { keys, requiresNodeCertificate: false });
  const [old, renewed, stranger] = [connect(null, OLD), connect(null, NEW), connect(null)];
  equal((await old.register(N1, WAIT_MS)).kind, 'recorded');
  equal((await renewed.register({ ...N1, sequence: 2 }, WAIT_MS)).kind, 'recorded');
  deepEqual(await stranger.keys([NEW.fingerprint, OLD.id], WAIT_MS), {
    certificate: undefined,
    keyCount: 2,
    fingerprints: [NEW.fingerprint],
  });
  keys.replace([NEW]);
  await rejects(old.register({ ...N1, sequence: 3 }, WAIT_MS), /same access-key-file/);
  equal((await renewed.register({ ...N1, sequence: 3 }, WAIT_MS)).kind, 'recorded');
});

test('a signature does not fit another address, sequence number or roster', () => {
  const headerOf = (name: string) => signaturesOf(KEY, N1)[name] ?? '';
  const roster = { groups: [], replaced: [{ cluster: N1.cluster, group: N1.group }] };
  equal(isRegistrationSigned(KEY, N1, headerOf), true);
  for (const change of [
    { sequence: 2 },
    { addresses: { ...N1.addresses, grpc: 'other:1' } },
    { roster },
  ]) {
    equal(isRegistrationSigned(KEY, { ...N1, ...change }, headerOf), false);
  }
});

test('only a valid node certificate of a trusted authority may register', async (t) => {
  const { connect } = await serve(t, { keys: null, requiresNodeCertificate: true });
  const expired = issue('node', OURS, { validFromMs: 0, validToMs: 1_000 });
  for (const pair of [null, issue('user'), issue('namesrv'), issue('node', OTHER), expired]) {
    await rejects(connect(pair).register(N1, WAIT_MS), /node certificate/);
  }
  equal((await connect(issue('node')).register(N1, WAIT_MS)).kind, 'recorded');
});

test('adding an authority keeps open connections; removing one revokes them', async (t) => {
  const { connect, trust } = await serve(t, {
    keys: null,
    requiresNodeCertificate: true,
  });
  const [old, renewed] = [connect(issue('node')), connect(issue('node', OTHER))];
  await old.register(N1, WAIT_MS);
  trust(OURS, OTHER);
  await old.register(N1, WAIT_MS);
  await renewed.register(N1, WAIT_MS);
  trust(OTHER);
  await renewed.register(N1, WAIT_MS);
  await rejects(old.register(N1, WAIT_MS));
});
