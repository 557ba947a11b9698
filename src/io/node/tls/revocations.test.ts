/** Revocation lists as OpenSSL writes them. */
import { deepEqual, equal, match, throws } from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import fc from 'fast-check';
import { ManualClock } from '../../../../test/memory/manual-clock.ts';
import { aCrl, openssl as opensslIn, NO_OPENSSL as skip } from '../../../../test/openssl-crl.ts';
import { createAuthority, issueCertificate } from '../../x509.ts';
import { CertificateProblem } from './certificate-pair.ts';
import { REREAD_PERIOD_MS } from './certificate-watcher.ts';
import { readCrl } from './crl.ts';
import { Revocations } from './revocations.ts';

const VALIDITY = { validFromMs: 0, validToMs: Date.UTC(2100, 0) };

function aCompany(t: TestContext) {
  const cwd = mkdtempSync(join(tmpdir(), 'mq-raft-crl-'));
  t.after(() => rmSync(cwd, { recursive: true }));
  const write = (name: string, text: string) => writeFileSync(join(cwd, name), text);
  const authority = createAuthority(VALIDITY);
  const revoke = aCrl(cwd, authority);
  const openssl = (words: string) => opensslIn(cwd, words);
  const issue = (name: string) => {
    const { cert } = issueCertificate(authority, {
      ...VALIDITY,
      identity: { role: 'user', name },
      hosts: [],
    });
    write(`${name}.crt`, cert);
    return [new X509Certificate(cert)];
  };
  const publish = (name: string) => revoke(`${name}.crt`);
  return { issue, openssl, path: join(cwd, 'ca.crl'), publish };
}

test('a new list ends the connections of what it names, and a damaged one changes nothing', {
  skip,
}, async (t) => {
  const { issue, path, publish } = aCompany(t);
  const [alice, bob, clock, refusals] = [
    issue('alice'),
    issue('bob'),
    new ManualClock(),
    [] as string[],
  ];
  const onRefused = (why: string) => refusals.push(why);
  const revocations = new Revocations({ crlPath: path, clock, onRefused, onChange: () => {} });
  t.after(() => revocations.close());
  const [ofAlice, ofBob] = [new Socket(), new Socket()];
  deepEqual([revocations.admit(ofAlice, alice), revocations.admit(ofBob, bob)], [true, true]);
  publish('alice');
  await clock.advance(REREAD_PERIOD_MS);
  deepEqual([ofAlice.destroyed, ofBob.destroyed, revocations.problem], [true, false, null]);
  writeFileSync(path, readFileSync(path).subarray(0, 200));
  await clock.advance(2 * REREAD_PERIOD_MS);
  equal(refusals.length, 1);
  match(revocations.problem ?? '', /not a complete revocation list/);
  deepEqual([revocations.admit(new Socket(), alice), ofBob.destroyed], [false, false]);
});

test('a list can be DER or several in PEM, and an outdated one is reported', { skip }, (t) => {
  const [one, other] = [aCompany(t), aCompany(t)];
  for (const each of [one, other]) {
    each.issue('alice');
    each.publish('alice');
  }
  const read = (bytes: Buffer) => readCrl({ path: 'ca.crl', bytes });
  const [pem, der] = [readFileSync(one.path), one.openssl('crl -in ca.crl -outform der')];
  deepEqual(read(der), read(pem));
  deepEqual(read(Buffer.from(`\ufeff${pem}`.replaceAll('\n', '\r\n'), 'utf16le')), read(pem));
  equal(read(Buffer.concat([pem, readFileSync(other.path)])).serials.size, 2);
  throws(
    () => read(one.openssl('x509 -in signer.pem -outform der')),
    /not a complete revocation list/,
  );
  const clock = Object.assign(new ManualClock(), { wallMs: () => Date.UTC(2100, 0) });
  const late = new Revocations({
    crlPath: one.path,
    clock,
    onRefused: () => {},
    onChange: () => {},
  });
  late.close();
  match(late.problem ?? '', /due for renewal at 2099-12-31/);
  const damage = fc.tuple(fc.nat(der.length - 1), fc.nat(255));
  fc.assert(
    fc.property(damage, ([at, byte]) => {
      try {
        read(Buffer.from(der).fill(byte, at, at + 1));
      } catch (error) {
        if (!(error instanceof CertificateProblem)) throw error;
      }
    }),
  );
});
