/** Both flows of the sign-in with imitations of well-known providers, also through a proxy. */
import { deepEqual, doesNotMatch, equal, match, rejects } from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import { discoverProvider, discoverWithSecret } from '../../src/io/node/oidc/discover-provider.ts';
import { createSelfSigned } from '../../src/io/x509.ts';
import { DIALECTS, type Dialect, imitate } from '../oidc/imitation.ts';
import { openBroker } from './broker-fixture.ts';

/** As in docs/access.md. */
const SETTINGS = {
  'Entra ID': { 'oidc-claim': 'roles' },
  Google: {
    'oidc-claim': 'hd',
    'oidc-client-id': DIALECTS.Google.page.id,
    'oidc-device-client-id': DIALECTS.Google.device.id,
    'oidc-device-client-secret': DIALECTS.Google.device.secret,
  },
  Okta: {},
  Keycloak: { 'oidc-users': '/mq-admins=admin' },
};

function aFile(t: TestContext, contents: string): string {
  const directory = mkdtempSync(join(tmpdir(), 'mq-raft-sign-in-'));
  t.after(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, 'file'), contents);
  return join(directory, 'file');
}

async function open(t: TestContext, name: keyof typeof DIALECTS) {
  const issuer = await imitate(t, DIALECTS[name]);
  const { clock, serve } = await openBroker({ accessMode: 'enforce' });
  const user = { user: 'admin', isSuper: true, secret: 'correct horse' };
  await serve({ kind: 'userChange', mayCreate: true, ...user }, 'user');
  const settings = { 'oidc-issuer': issuer, 'oidc-users': 'mq-admins=admin', ...SETTINGS[name] };
  for (const [key, value] of Object.entries(settings))
    await serve({ kind: 'settingPut', key, value, isDryRun: false }, 'settingPut');
  clock.jump(Date.now() - clock.wallMs());
  const signIn = async (idToken: string) => {
    const { person, user } = await serve({ kind: 'signIn', idToken }, 'signedIn');
    return [person, user];
  };
  return { clock, signIn, told: await serve({ kind: 'signInProvider' }, 'signInProvider') };
}

for (const name of ['Entra ID', 'Google', 'Okta', 'Keycloak'] as const) {
  const dialect: Dialect = DIALECTS[name];

  test(`${name}: a device code signs in, but not with a token of three minutes ago`, async (t) => {
    const { clock, signIn, told } = await open(t, name);
    const provider = await discoverProvider(told);
    let shown = '';
    const idToken = await provider.runDeviceFlow(({ code, url }) => {
      shown = `${code} ${new URL(url).pathname}`;
    }, t.signal);
    equal(shown, 'ABCD /confirm');
    deepEqual(await signIn(idToken), ['alice', 'admin']);
    clock.jump(Date.now() + 180_000 - clock.wallMs());
    await rejects(signIn(idToken), /"iat"/);
  });

  test(`${name}: a browser signs in`, async (t) => {
    const { signIn, told } = await open(t, name);
    const { id: clientId, secret } = dialect.page;
    const discover = discoverWithSecret(secret === undefined ? null : aFile(t, `${secret}\n`));
    const provider = await discover({ issuer: told.issuer, claim: told.claim, clientId });
    const { url, ...secrets } = await provider.beginCodeFlow('http://127.0.0.1/');
    const { back } = (await (await fetch(url)).json()) as { back: string };
    deepEqual(await signIn(await provider.endCodeFlow(back, secrets)), ['alice', 'admin']);
  });
}

test('a file without the secret is named', async (t) => {
  const client = { issuer: await imitate(t, DIALECTS.Google), clientId: 'a', claim: 'hd' };
  const empty = aFile(t, '\n');
  await rejects(discoverWithSecret(empty)(client), /oidc-secret-file is empty/);
  await rejects(discoverWithSecret(`${empty}.no`)(client), /oidc-secret-file.*ENOENT/);
});

test('HTTPS_PROXY carries every request, unless NO_PROXY names the provider', async (t) => {
  const validity = { validFromMs: 0, validToMs: Date.UTC(2100, 0) };
  const pair = createSelfSigned({ hosts: ['127.0.0.1'], ...validity });
  const issuer = await imitate(t, DIALECTS.Okta, pair);
  const targets: unknown[] = [];
  const proxy = createServer().on('connect', ({ headers, url }, near) => {
    if (headers['proxy-authorization'] !== undefined)
      return void near.end('HTTP/1.1 407 No\r\n\r\n');
    targets.push(url);
    near.write('HTTP/1.1 200 OK\r\n\r\n');
    // Either end may close first.
    pipeline(near, connect(Number(new URL(issuer).port), '127.0.0.1'), near, () => {});
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  t.after(() => proxy.close());
  const address = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  // Node reads its authorities only at the start.
  const module = new URL('../../src/io/node/oidc/discover-provider.js', import.meta.url);
  const program = `import('${module}').then(async ({ discoverProvider }) => {
    const provider = await discoverProvider({ issuer: '${issuer}', clientId: 'mq-raft', claim: 'groups' });
    const idToken = await provider.runDeviceFlow(() => {}, new AbortController().signal);
    return (await provider.verify(idToken, Date.now())).sub;
  }).catch(String).then(console.log)`;
  const trusting = { NODE_EXTRA_CA_CERTS: aFile(t, pair.cert) };
  const run = async (env: Record<string, string>) =>
    (await promisify(execFile)(process.execPath, ['-e', program], { env })).stdout.trim();

  const proxied = { ...trusting, HTTPS_PROXY: `http://${address}` };
  equal(await run({ ...proxied, NO_PROXY: '127.0.0.1' }), 'id-1');
  equal(targets.length, 0);
  equal(await run(proxied), 'id-1');
  // The metadata, the code, two polls and the keys.
  deepEqual(targets, Array(5).fill(new URL(issuer).host));
  match(await run({ HTTPS_PROXY: proxied.HTTPS_PROXY }), /self.signed/);
  const refused = await run({ ...trusting, HTTPS_PROXY: `http://alice:hunter2@${address}` });
  match(refused, /407/);
  doesNotMatch(refused, /hunter2/);
});
