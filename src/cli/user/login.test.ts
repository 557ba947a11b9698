import { deepEqual, equal, match, notEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { failed, MemoryTerminal, reportOf } from '../../../test/cli/memory-environment.ts';
import { createAuthority, issueCertificate } from '../../io/x509.ts';

const PATH = '/home/alice/.config/mq-raft/tokens/prod.token';
const encoded = (text: string) => Buffer.from(text).toString('base64url');
const TOKEN = `mqr1.${encoded('admin')}.1000.${'m'.repeat(43)}.${encoded('alice')}`;
const UNTIL = '1970-01-01T00:00:01.000Z';

async function aContext(path: string, credentials: string, answer = reportOf) {
  const terminal = new MemoryTerminal((_, address) => answer(address));
  terminal.files.set(path, credentials);
  const flags = ['--namesrv', '127.0.0.1:9876', '--credentials', path];
  equal(await terminal.run('context', 'add', 'prod', ...flags), 0, terminal.stderr.text);
  const printed = async (...words: string[]) => {
    terminal.stdout.text = '';
    equal(await terminal.run(...words), 0, terminal.stderr.text);
    return terminal.stdout.text;
  };
  return { printed, terminal };
}

test('whoami names the person, and nobody after logout has erased the token', async () => {
  const { printed, terminal } = await aContext(PATH, TOKEN);
  equal(await printed('whoami'), `alice (admin), by token, until ${UNTIL}\n`);
  deepEqual(JSON.parse(await printed('whoami', '-o', 'json')), {
    apiVersion: 'mq-raft/v1',
    kind: 'identity',
    proof: 'token',
    user: 'admin',
    person: 'alice',
    expiresAt: UNTIL,
  });
  equal(await printed('logout'), 'signed out of context prod\n');
  equal(terminal.files.get(PATH), '');
  equal(await printed('whoami'), 'nobody, no credentials\n');
  equal(JSON.parse(await printed('logout', '-o', 'json')).wasSignedIn, false);
});

test('logout leaves credentials that are not from login', async () => {
  const validity = { validFromMs: 0, validToMs: 1_000 };
  const user = { ...validity, identity: { role: 'user', name: 'bob' }, hosts: [] } as const;
  const { cert, key } = issueCertificate(createAuthority(validity), user);
  for (const [credentials, shown] of [
    ['accessKey: bob\nsecretKey: correct horse', 'bob, by secret\n'],
    [cert + key, `bob, by certificate, until ${UNTIL}\n`],
  ] as const) {
    const { printed } = await aContext('/bob', credentials);
    equal(await printed('logout'), 'not signed in to context prod\n');
    equal(await printed('whoami'), shown);
  }
});

test('whoami fails with credentials that the cluster refuses', async () => {
  const { terminal } = await aContext(PATH, TOKEN, () => failed('unauthenticated', 'It expired.'));
  notEqual(await terminal.run('whoami'), 0);
  match(terminal.stderr.text, /It expired/);
});
