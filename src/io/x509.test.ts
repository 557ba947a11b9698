import { deepEqual, equal, ok } from 'node:assert/strict';
import { createHash, createPrivateKey, X509Certificate } from 'node:crypto';
import { test } from 'node:test';
import fc from 'fast-check';
import { createAuthority, createSelfSigned, issueCertificate } from './x509.ts';

const DAY_MS = 86_400_000;
const NOW_MS = Date.UTC(2026, 0, 1);

const host = fc.oneof(fc.domain(), fc.ipV4(), fc.ipV6());

test('a certificate is for its hosts, for its time, of its key and of itself', () => {
  fc.assert(
    fc.property(
      fc.array(host, { minLength: 1, maxLength: 12 }),
      // Until after 2050, from when on dates are written in another way.
      fc.integer({ min: 1, max: 10_000 }),
      (hosts, days) => {
        const validToMs = NOW_MS + days * DAY_MS;
        const { cert, key } = createSelfSigned({ hosts, validFromMs: NOW_MS, validToMs });
        const certificate = new X509Certificate(cert);
        ok(certificate.checkPrivateKey(createPrivateKey(key)));
        ok(certificate.verify(certificate.publicKey));
        equal(certificate.ca, false);
        equal(Date.parse(certificate.validFrom), NOW_MS);
        equal(Date.parse(certificate.validTo), validToMs);
        const refused = hosts.filter(
          (each) =>
            certificate.checkHost(each) === undefined && certificate.checkIP(each) === undefined,
        );
        deepEqual(refused, []);
      },
    ),
    { numRuns: 50 },
  );
});

test('an authority has the name and key id that earlier releases gave it, and so has what it issues', () => {
  const validity = { validFromMs: NOW_MS, validToMs: NOW_MS + DAY_MS };
  const authority = createAuthority(validity);
  const identity = { role: 'user', name: 'alice' } as const;
  const issued = issueCertificate(authority, { ...validity, identity, hosts: [] });
  const root = new X509Certificate(authority.cert);
  const spki = root.publicKey.export({ type: 'spki', format: 'der' });
  const keyId = createHash('sha1').update(spki).digest();
  const name = `mq-raft authority ${keyId.toString('hex', 0, 4)}`;
  const asUtf8String = Buffer.from([0x0c, name.length, ...Buffer.from(name)]);
  for (const { raw } of [root, new X509Certificate(issued.cert)]) {
    ok(raw.includes(keyId));
    ok(raw.includes(asUtf8String));
  }
});
