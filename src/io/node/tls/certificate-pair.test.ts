import { equal, match, ok, throws } from 'node:assert/strict';
import { createPrivateKey, generateKeyPairSync, X509Certificate } from 'node:crypto';
import { test } from 'node:test';
import { createSecureContext } from 'node:tls';
import { chainOfPem, expiryOf } from '../../certificate-chain.ts';
import { type CertificatePair, createCertificate, createSelfSigned } from '../../x509.ts';
import { CertificateProblem, type PemFile, readCertificatePair } from './certificate-pair.ts';

const VALIDITY = { validFromMs: Date.UTC(2026, 0, 1), validToMs: Date.UTC(2036, 0, 1) };
const [own, other] = ['a.test', 'b.test'].map((host) =>
  createSelfSigned({ hosts: [host], ...VALIDITY }),
) as [CertificatePair, CertificatePair];

const file = (path: string, content: string | Buffer): PemFile => ({
  path,
  bytes: Buffer.from(content as string),
});
const cert = (content: string | Buffer): PemFile => file('server.crt', content);
const key = (content: string | Buffer): PemFile => file('server.key', content);
const sec1 = createPrivateKey(own.key).export({ type: 'sec1', format: 'pem' }).toString();
const parameters = '-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n';
const wide = (text: string): Buffer => Buffer.from(`\uFEFF${text}`, 'utf16le');

const { publicKey: rsaPublic, privateKey: rsa } = generateKeyPairSync('rsa', {
  modulusLength: 2048,
});
const ofRsa = createCertificate(
  { hosts: ['a.test'], ...VALIDITY },
  rsaPublic,
  createPrivateKey(own.key),
);
const rsaText = (type: 'pkcs1' | 'pkcs8') => rsa.export({ type, format: 'pem' }).toString();

const usable: readonly (readonly [string, PemFile, PemFile])[] = [
  ['as openssl writes them', cert(own.cert), key(own.key)],
  [
    'with line ends of Windows',
    cert(own.cert.replaceAll('\n', '\r\n')),
    key(own.key.replaceAll('\n', '\r\n')),
  ],
  ['with a byte order mark', cert(`\uFEFF${own.cert}`), key(`\uFEFF${own.key}`)],
  ['in UTF-16', cert(wide(own.cert)), key(wide(own.key))],
  ['with a chain', cert(own.cert + other.cert), key(own.key)],
  ['with a chain in the wrong order', cert(other.cert + own.cert), key(own.key)],
  ['with words around', cert(`subject=CN = a\n${own.cert}bye`), key(`Bag Attributes\n${own.key}`)],
  ['both in one file', cert(own.key + own.cert), key(own.key + own.cert)],
  ['with a key of SEC 1 behind its parameters', cert(own.cert), key(parameters + sec1)],
  ['with an RSA key of PKCS#1', cert(ofRsa), key(rsaText('pkcs1'))],
  ['with an RSA key of PKCS#8', cert(ofRsa), key(rsaText('pkcs8'))],
];

for (const [what, certFile, keyFile] of usable) {
  test(`files ${what} are a pair`, () => {
    const pair = readCertificatePair(certFile, keyFile);
    createSecureContext(pair);
    equal(new X509Certificate(pair.cert).subject, 'CN=a.test');
    equal(expiryOf(chainOfPem(pair.cert, [])).expiresAtMs, VALIDITY.validToMs);
  });
}

const encrypted = createPrivateKey(own.key).export({
  type: 'pkcs8',
  format: 'pem',
  cipher: 'aes-256-cbc',
  passphrase: 'secret',
});
const encryptedPkcs1 = rsa.export({
  type: 'pkcs1',
  format: 'pem',
  cipher: 'aes-256-cbc',
  passphrase: 'secret',
});

const unusable: readonly (readonly [string, PemFile, PemFile, RegExp])[] = [
  ['that are swapped', cert(own.key), key(own.cert), /server\.crt holds the key.*swapped/],
  ['of two pairs', cert(own.cert), key(other.key), /server\.key does not belong to .*server\.crt/],
  ['of two kinds', cert(own.cert), key(rsaText('pkcs1')), /does not belong/],
  [
    'with an encrypted key',
    cert(own.cert),
    key(encrypted),
    /server\.key is encrypted.*openssl pkey/,
  ],
  ['with an encrypted key of PKCS#1', cert(own.cert), key(encryptedPkcs1), /is encrypted/],
  ['that are empty', cert(''), key(own.key), /server\.crt is empty/],
  [
    'in DER',
    cert(new X509Certificate(own.cert).raw),
    key(own.key),
    /server\.crt is not text: .* It must be PEM/,
  ],
  ['without a key', cert(own.cert), key(own.cert), /server\.key has no private key: .*only CERT/],
  ['that are half written', cert(own.cert.slice(0, 300)), key(own.key), /no certificate/],
  [
    'with a broken middle',
    cert(own.cert.replace(/M/, '')),
    key(own.key),
    /server\.crt cannot be read/,
  ],
];

for (const [what, certFile, keyFile, cause] of unusable) {
  test(`files ${what} are refused by their cause`, () => {
    throws(
      () => readCertificatePair(certFile, keyFile),
      (error) => {
        ok(error instanceof CertificateProblem);
        match(error.message, cause);
        return true;
      },
    );
  });
}
