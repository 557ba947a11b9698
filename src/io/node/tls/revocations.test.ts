/** Revocation lists as OpenSSL writes them. */
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import fc from 'fast-check';
import { ManualClock } from '../../../../test/memory/manual-clock.ts';
import { aCrl, openssl as opensslIn, NO_OPENSSL as skip } from '../../../../test/openssl-crl.ts';
import { MIB } from '../../../base/sizes.ts';
import { createAuthority, issueCertificate } from '../../x509.ts';
import { CertificateProblem } from './certificate-pair.ts';
import { REREAD_PERIOD_MS } from './certificate-watcher.ts';
import { isListed, readCrl } from './crl.ts';
import { Revocations, type RevocationsOptions } from './revocations.ts';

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
  const der = () => openssl('crl -in ca.crl -outform der');
  const root = new X509Certificate(authority.cert);
  return { cwd, der, issue, openssl, path: join(cwd, 'ca.crl'), publish, root, write };
}

async function opened(t: TestContext, crlPath: string, options: Partial<RevocationsOptions> = {}) {
  const quiet = { onChange: () => {}, onRefused: () => {}, onUnmatched: () => {} };
  const all = { crlPath, clock: new ManualClock(), ...quiet, ...options };
  const revocations = await Revocations.open(all);
  t.after(() => revocations.close());
  return revocations;
}

const read = (bytes: Buffer) => readCrl({ path: 'ca.crl', bytes });
const INCOMPLETE = /not a complete revocation list/;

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
  const revocations = await opened(t, path, { clock, onRefused });
  const [ofAlice, ofBob] = [new Socket(), new Socket()];
  deepEqual([revocations.admit(ofAlice, alice), revocations.admit(ofBob, bob)], [true, true]);
  publish('alice');
  await clock.advance(REREAD_PERIOD_MS);
  while (!ofAlice.destroyed) await setImmediate();
  deepEqual([ofAlice.destroyed, ofBob.destroyed, revocations.problem], [true, false, null]);
  writeFileSync(path, readFileSync(path).subarray(0, 200));
  await revocations.refresh();
  await revocations.refresh();
  equal(refusals.length, 1);
  match(revocations.problem ?? '', /not a complete revocation list/);
  deepEqual([revocations.admit(new Socket(), alice), ofBob.destroyed], [false, false]);
});

test('a file has any number of lists, in PEM or in DER', { skip }, async (t) => {
  const [one, other] = [aCompany(t), aCompany(t)];
  const certificates = [one, other].flatMap((each) => {
    const issued = [...each.issue('alice'), ...each.issue('bob')];
    each.publish('alice');
    return issued;
  });
  const pem = Buffer.concat([readFileSync(one.path), readFileSync(other.path)]);
  const der = Buffer.concat([one.der(), other.der()]);
  const wide = Buffer.from(`\ufeff${pem}`.replaceAll('\n', '\r\n'), 'utf16le');
  for (const bytes of [pem, der, wide, Buffer.from(wide).swap16()]) {
    const crl = await read(bytes);
    deepEqual(
      certificates.map((each) => isListed(crl, each)),
      [true, false, true, false],
    );
  }
  await rejects(read(der.subarray(0, -1)), INCOMPLETE);
  await rejects(read(pem.subarray(0, -100)), INCOMPLETE);
  await rejects(read(one.root.raw), INCOMPLETE);
});

test('an issuer matches in any type of string and any case, and another does not', {
  skip,
}, async (t) => {
  const { der, issue, publish } = aCompany(t);
  const [alice] = issue('alice');
  publish('alice');
  const list = der();
  const at = list.indexOf('mq-raft authority');
  const lists = async () => isListed(await read(list), alice!);
  const [UTF8_STRING, PRINTABLE_STRING] = [0x0c, 0x13];
  equal(list[at - 2], UTF8_STRING);
  list[at - 2] = PRINTABLE_STRING;
  equal(await lists(), true);
  list.write('MQ', at);
  equal(await lists(), true);
  list.write('xy', at);
  equal(await lists(), false);
});

test('a serial number matches with a leading zero, a high bit or a sign', { skip }, async (t) => {
  const { cwd, der, openssl, publish } = aCompany(t);
  const certificates = ['1', '0x80', '0x0f00', '-5', '5'].map((serial, at) => {
    const signer = '-key signer.pem -CA signer.pem -CAkey signer.pem';
    openssl(`req -x509 ${signer} -subj /CN=u${at} -set_serial ${serial} -out u${at}.crt`);
    return new X509Certificate(readFileSync(join(cwd, `u${at}.crt`)));
  });
  for (const name of ['u0', 'u1', 'u2', 'u4']) publish(name);
  const listed = async (list: Buffer) => {
    const crl = await read(list);
    return certificates.map((each) => isListed(crl, each));
  };
  const list = der();
  deepEqual(await listed(list), [true, true, true, false, true]);
  // OpenSSL's index takes no negative number.
  list.writeInt8(-5, list.indexOf(Buffer.of(0x02, 1, 5, 0x17)) + 2);
  deepEqual(await listed(list), [true, true, true, true, false]);
});

test('an outdated list is reported', { skip }, async (t) => {
  const clock = Object.assign(new ManualClock(), { wallMs: () => Date.UTC(2100, 0) });
  const late = await opened(t, aCompany(t).path, { clock });
  match(late.problem ?? '', /due for renewal at 2099-12-31/);
});

test('a list of no known authority is reported once, until a chain shows that authority', {
  skip,
}, async (t) => {
  const [ours, other, told] = [aCompany(t), aCompany(t), [] as string[]];
  const revocations = await opened(t, ours.path, { onUnmatched: (why) => told.push(why) });
  revocations.trust([ours.root]);
  equal(revocations.problem, null);
  writeFileSync(ours.path, Buffer.concat([ours.der(), other.der()]));
  await revocations.refresh();
  revocations.admit(new Socket(), ours.issue('alice'));
  const why = `The list of "${other.root.subject}" in tls-crl matches no authority in tls-ca or tls-cert`;
  deepEqual([revocations.problem, told], [why, [why]]);
  revocations.admit(new Socket(), other.issue('bob'));
  equal(revocations.problem, null);
});

test('a file of zeros is refused at its first byte, or by its size', { skip }, async (t) => {
  const { path } = aCompany(t);
  const revocations = await opened(t, path);
  for (const [sizeBytes, why] of [
    [0, INCOMPLETE],
    [4 * MIB, INCOMPLETE],
    [32 * MIB, /ca.crl cannot be read: it is larger than 16 MiB$/],
  ] as const) {
    writeFileSync(path, '');
    truncateSync(path, sizeBytes);
    await revocations.refresh();
    match(revocations.problem ?? '', why);
    await rejects(opened(t, path), why);
  }
  await rejects(opened(t, '/dev/zero'), /not a regular file/);
});

test('a large list is read whole, and the event loop runs meanwhile', { skip }, async (t) => {
  const { der, issue, publish, write } = aCompany(t);
  const [alice] = issue('alice');
  const count = 20_000;
  const row = (at: number) =>
    `R\t400101000000Z\t250101000000Z\t${(0x10_0000 + at).toString(16)}\tunknown\t/CN=u${at}\n`;
  write('index', Array.from({ length: count }, (_, at) => row(at)).join(''));
  publish('alice');
  let hasRun = false;
  const list = der();
  void setImmediate().then(() => {
    hasRun = true;
  });
  const crl = await read(list);
  ok(hasRun);
  ok(isListed(crl, alice!));
  equal([...crl.issuers.values()][0]?.serials.size, count + 1);
});

test('a list with any byte changed is read or refused', { skip }, async (t) => {
  const { der, issue, publish } = aCompany(t);
  issue('alice');
  publish('alice');
  const list = der();
  await fc.assert(
    fc.asyncProperty(fc.nat(list.length - 1), fc.nat(255), async (at, byte) => {
      const outcome = await read(Buffer.from(list).fill(byte, at, at + 1)).catch((error) => error);
      ok(outcome instanceof CertificateProblem || outcome.issuers.size === 1);
    }),
  );
});
