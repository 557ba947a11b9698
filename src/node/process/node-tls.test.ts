/** Chains that openssl makes, over real TLS connections. */
import { deepEqual, doesNotMatch, equal, match, ok, rejects } from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import { type ConnectionOptions, connect, createSecureContext, type TLSSocket } from 'node:tls';
import { Client } from '@grpc/grpc-js';
import { pino } from 'pino';
import { ManualClock } from '../../../test/memory/manual-clock.ts';
import { aCrl } from '../../../test/openssl-crl.ts';
import { Company, type Issued } from '../../../test/tls/company.ts';
import { withOtherS } from '../../../test/tls/other-signature.ts';
import { fingerprintOf, trustIn } from '../../io/certificate-chain.ts';
import { verifiedIdentityOf } from '../../io/certificate-identity.ts';
import { REREAD_PERIOD_MS } from '../../io/node/tls/certificate-watcher.ts';
import { tlsChannelCredentials } from '../../io/node/tls/tls-channel.ts';
import { nodeCredentials, setNodeCredentials } from '../../io/node-channel.ts';
import { openNodeTls, type TlsOptions } from './node-tls.ts';

const PLAIN_TEXT = nodeCredentials();
const company = new Company();
after(() => company.remove());
const root = company.authority('Root', null);
const ours = company.authority('Messaging', root);
const sibling = company.authority('Payroll', root);
const n1 = company.node('n1', ours);
const n2 = company.node('n2', ours);
const stranger = company.node('n3', sibling);

type Chain = readonly [Issued, ...Issued[]];
const pemOf = (chain: readonly Issued[]) => chain.map(({ cert }) => cert).join('');
const endOf = ({ cert }: Issued) => Date.parse(new X509Certificate(cert).validTo);
const idOf = ({ cert }: Issued) => ({ fingerprint: fingerprintOf(new X509Certificate(cert)) });
const fingerprintsOf = (chain: Chain) =>
  chain.map(({ cert }) => new X509Certificate(cert).fingerprint);
let nodeCount = 0;

/** The fingerprints of the server's certificate and its issuers. A root is its own issuer. */
function shownBy(socket: TLSSocket): readonly string[] {
  const shown = new Set<string>();
  for (
    let each = socket.getPeerCertificate(true);
    !shown.has(each.fingerprint);
    each = each.issuerCertificate
  )
    shown.add(each.fingerprint);
  return [...shown];
}

async function aNode(
  t: TestContext,
  own: Chain,
  trusted: readonly Issued[] | null,
  more: Partial<TlsOptions> = {},
) {
  const path = join(company.directory, `node-${++nodeCount}`);
  const write = (chain: Chain) => writeFileSync(`${path}.pem`, pemOf(chain) + chain[0].key);
  const trust = (authorities: readonly Issued[]) => writeFileSync(`${path}.ca`, pemOf(authorities));
  write(own);
  trust(trusted ?? []);
  const clock = new ManualClock();
  clock.jump(Date.now() - clock.wallMs());
  const [events, lines] = [new EventEmitter(), [] as string[]];
  const log = (line: string): void => {
    lines.push(line);
    events.emit(JSON.parse(line).event, JSON.parse(line));
  };
  const files = { certPath: `${path}.pem`, keyPath: `${path}.pem` };
  const caPath = trusted === null ? null : `${path}.ca`;
  // `openNodeTls` sets the credentials of the process, which other test files share.
  t.after(() => setNodeCredentials(PLAIN_TEXT));
  const tls = await openNodeTls({
    tls: { mode: 'required', clientAuth: 'nodes', files, caPath, ...more },
    directory: path,
    addresses: ['127.0.0.1:10912'],
    hasPeers: true,
    clock,
    logger: pino({}, { write: log }),
  });
  const acceptor = tls.acceptor?.open((connection) => {
    connection.write(verifiedIdentityOf(connection)?.name ?? 'nobody');
    connection.resume();
  });
  const server = createServer((socket) => acceptor?.receive(socket)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => [server, tls, acceptor].forEach((each) => void each?.close()));
  const { port } = server.address() as AddressInfo;
  /** Lets it read its files again. @returns the next log line of this event */
  const reload = async (event: string) => {
    const logged = once(events, event);
    clock.advance(REREAD_PERIOD_MS);
    return (await logged)[0];
  };
  /** Verifies the node. @returns whom the node takes the caller for */
  const call = async (
    chain: Chain,
    authorities: readonly Issued[],
    more: ConnectionOptions = {},
  ) => {
    const pair = { cert: pemOf(chain), key: chain[0].key };
    const trusts = trustIn(authorities.map(({ cert }) => cert));
    const socket = connect({ host: '127.0.0.1', port, ...pair, ...trusts, ...more });
    t.after(() => socket.destroy());
    const sessions: Buffer[] = [];
    socket.on('session', (session) => sessions.push(session));
    return { socket, sessions, name: String((await once(socket, 'data'))[0]) };
  };
  return { tls, port, write, trust, reload, call, log: () => lines.join('') };
}

test("an intermediate is the authority, and its sibling's nodes are nobody", async (t) => {
  const node = await aNode(t, [n1], [ours]);
  for (const chain of [[n2], [n2, ours], [n2, ours, root]] as const)
    equal((await node.call(chain, [ours])).name, 'n2');
  for (const chain of [[stranger], [stranger, sibling, root], [stranger, ours, sibling]] as const)
    equal((await node.call(chain, [ours])).name, 'nobody');
  match(node.log(), /tls\.client_untrusted.*n3.*issued by.*Payroll/);
  doesNotMatch(node.log(), /tls\.authorities_wide|tls\.certificate_untrusted/);
});

test('a node of the sibling is refused as a server, and the error names its certificate', async (t) => {
  const { port } = await aNode(t, [stranger, sibling, root], [sibling]);
  const context = () => createSecureContext(trustIn([ours.cert]));
  const client = new Client(
    `127.0.0.1:${port}`,
    tlsChannelCredentials({ context, onPlainText: null }),
  );
  t.after(() => client.close());
  const bytes = (value: Buffer) => value;
  const error = await new Promise((resolve) =>
    client.makeUnaryRequest('/a/b', bytes, bytes, Buffer.alloc(0), resolve),
  );
  match(String(error), /its certificate is "n3" \(issued by "Payroll"\)/);
});

test("taking the root out of tls-ca ends the sibling's connections, and only those", async (t) => {
  const node = await aNode(t, [n1, ours], [ours, root]);
  match(node.log(), /tls\.authorities_wide.*Root/);
  const member = await node.call([n2, ours, root], [root]);
  const other = await node.call([stranger, sibling, root], [root]);
  deepEqual([member.name, other.name], ['n2', 'n3']);
  const ended = new Promise((resolve) => other.socket.on('error', resolve).on('close', resolve));
  node.trust([ours]);
  await node.reload('tls.authorities_changed');
  await ended;
  equal((await node.call([stranger, sibling, root], [root])).name, 'nobody');
  equal(member.socket.readyState, 'open');
});

const expired = company.authority('Old', root, { days: -1 });
const limited = company.authority('Limited', root, {
  extensions: ['nameConstraints=critical,permitted;DNS:example.com'],
});
const bad: readonly (readonly [string, Chain, RegExp])[] = [
  ['without its intermediate', [company.node('n1', ours)], /ends at "Messaging".*append it/],
  ['with the wrong intermediate', [company.node('n1', ours), sibling], /ends at "Messaging"/],
  ['that has expired', [company.node('n1', ours, { days: -1 }), ours], /"\) expired at/],
  ['with an expired intermediate', [company.node('n1', expired), expired], /"Old", which expired/],
  ['outside the names of its authority', [company.node('n1', limited), limited], /constraint/],
  [
    'for servers only',
    [company.node('n1', ours, { extensions: ['extendedKeyUsage=serverAuth'] }), ours],
    /not allowed for client authentication/,
  ],
];

for (const [what, chain, cause] of bad) {
  test(`a certificate ${what} stops a start, and does not replace a good one`, async (t) => {
    await rejects(aNode(t, chain, [root]), cause);
    const node = await aNode(t, [n1, ours], [root]);
    node.write(chain);
    const { why } = await node.reload('tls.certificate_refused');
    match(why, /^The certificate "n1" \(issued by/);
    match(why, cause);
    match(node.tls.certificate()?.problem ?? '', cause);
    const { name, socket } = await node.call([n2, ours], [root]);
    equal(name, 'n2');
    deepEqual(shownBy(socket), fingerprintsOf([n1, ours, root]));
  });
}

test('a renewal keeps the hosts and the identity, and is used once it is whole', async (t) => {
  const node = await aNode(t, [n1, ours], [root]);
  for (const [names, cause] of [
    ['DNS:localhost,URI:mq-raft:node:n1', /does not cover the advertised host 127\.0\.0\.1/],
    ['IP:127.0.0.1', /names no node/],
  ] as const) {
    node.write([company.node('n1', ours, { extensions: [`subjectAltName=${names}`] }), ours]);
    match((await node.reload('tls.certificate_refused')).why, cause);
  }
  node.write([stranger, root, sibling]);
  await node.reload('tls.certificate_changed');
  const { socket } = await node.call([n2, ours], [root]);
  deepEqual(shownBy(socket), fingerprintsOf([stranger, sibling, root]));
  equal(node.tls.certificate()?.problem, undefined);
});

test('without tls-ca, a renewal still must not lose its intermediate', async (t) => {
  const node = await aNode(t, [n1, ours], null, { mode: 'permissive', clientAuth: 'off' });
  node.write([n2]);
  match((await node.reload('tls.certificate_refused')).why, /without the intermediate "Messaging"/);
  node.write([stranger, sibling]);
  await node.reload('tls.certificate_changed');
});

test('certificate and authority can be replaced together', async (t) => {
  const node = await aNode(t, [n1], [ours]);
  node.trust([sibling]);
  match((await node.reload('tls.certificate_untrusted')).why, /"n1".*no trusted authority/);
  node.write([stranger]);
  await node.reload('tls.certificate_changed');
  equal((await node.call([stranger], [sibling])).name, 'n3');
});

test('where peers can fall back to plain text, the node starts and reports the fault', async (t) => {
  const node = await aNode(t, [n1], [root], { mode: 'permissive', clientAuth: 'optional' });
  match(node.tls.means().certificate?.problem ?? '', /ends at "Messaging"/);
});

test('a certificate expires with the first of its chain, in tls-cert or in tls-ca', async (t) => {
  const short = company.authority('Short', root, { days: 5 });
  const leaf = company.node('n1', short);
  const report = { expiresAtMs: endOf(short), authority: 'Short', isEnding: true, ...idOf(leaf) };
  for (const node of [await aNode(t, [leaf, short], [root]), await aNode(t, [leaf], [short])]) {
    deepEqual(node.tls.certificate(), report);
    match(node.log(), /tls\.certificate_expiring.*Short/);
  }
  const { tls } = await aNode(t, [n1, short, ours], [root, expired]);
  deepEqual(tls.certificate(), { expiresAtMs: endOf(n1), isEnding: false, ...idOf(n1) });
});

test('an expired intermediate in tls-ca identifies nobody', async (t) => {
  const node = await aNode(t, [n1], [ours, expired]);
  equal((await node.call([company.node('n2', expired)], [ours])).name, 'nobody');
  ok(node.log().includes('CERT_HAS_EXPIRED'));
});

for (const curve of ['prime256v1', 'secp384r1', 'secp521r1', 'brainpoolP256r1']) {
  test(`a revoked certificate stays so with the other form of its signature on ${curve}`, async (t) => {
    const authority = company.authority(curve, null, { curve });
    const node = await aNode(t, [n1], [ours, authority]);
    const [stolen, innocent] = [company.node('n2', authority), company.node('n2', authority)];
    const changed = (issued: Issued) => ({ ...issued, cert: withOtherS(issued.cert, curve) });
    const { name, socket } = await node.call([changed(stolen)], [ours]);
    equal(name, 'n2');
    const ended = new Promise((resolve) => socket.on('error', resolve).on('close', resolve));
    node.tls.revoke([idOf(stolen).fingerprint]);
    for (const each of [stolen, changed(stolen)])
      equal((await node.call([each], [ours])).name, 'nobody');
    await ended;
    equal((await node.call([changed(innocent)], [ours])).name, 'n2');
  });
}

for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
  test(`a client that resumes a session of ${maxVersion} is judged by its whole chain`, async (t) => {
    const revoke = aCrl(company.directory, root);
    const crlPath = join(company.directory, 'ca.crl');
    const node = await aNode(t, [n1, ours], [root], { crlPath });
    const resuming = async (chain: Chain) => {
      const { sessions } = await node.call(chain, [root], { maxVersion });
      return async () =>
        (await node.call(chain, [root], { maxVersion, session: sessions[0] })).name;
    };
    const [innocent, revoked] = [await resuming([n2, ours]), await resuming([stranger, sibling])];
    revoke(`${sibling.path}.crt`);
    await node.reload('tls.revocations_changed');
    deepEqual([await innocent(), await revoked()], ['n2', 'nobody']);
  });
}
