import { deepEqual, ok } from 'node:assert/strict';
import { constants, createPrivateKey, sign, X509Certificate } from 'node:crypto';
import { test } from 'node:test';
import { openssl, NO_OPENSSL as skip } from '../../../../test/openssl-crl.ts';
import { withOtherS } from '../../../../test/tls/other-signature.ts';
import { fingerprintOf } from '../../certificate-chain.ts';
import { BIT_STRING, childrenOf, elementsOf, encoded, SEQUENCE } from './der.ts';
import { fingerprintsOf } from './signature-forms.ts';

/** @returns the key and the certificate */
const selfSigned = (key: string) =>
  String(openssl('.', `req -x509 -subj /CN=a -nodes -keyout - -newkey ${key}`));

function requireFound(issued: X509Certificate, changed: X509Certificate): void {
  deepEqual([changed.verify(issued.publicKey), changed.raw.equals(issued.raw)], [true, false]);
  ok(fingerprintsOf(changed).includes(fingerprintOf(issued)));
}

test('either form of an ECDSA signature leads to the other', { skip }, () => {
  const brainpool = [256, 384, 512].map((bits) => `brainpoolP${bits}r1`);
  const others = ['secp224r1', 'prime256v1', 'secp256k1', 'secp384r1', 'secp521r1'];
  for (const curve of [...brainpool, ...others]) {
    const pem = selfSigned(`ec -pkeyopt ec_paramgen_curve:${curve}`);
    const [one, other] = [new X509Certificate(pem), new X509Certificate(withOtherS(pem, curve))];
    requireFound(one, other);
    requireFound(other, one);
  }
});

test('an RSA-PSS signature without its leading zero leads to the whole one', { skip }, () => {
  const pem = selfSigned(
    'rsa:1024 -sha256 -sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:32',
  );
  const [whole] = elementsOf(new X509Certificate(pem).raw);
  const [signed, algorithm] = childrenOf(whole);
  const padding = constants.RSA_PKCS1_PSS_PADDING;
  const signer = { key: createPrivateKey(pem), padding, saltLength: 32 };
  let signature: Buffer;
  do signature = sign('sha256', signed!.der, signer);
  while (signature[0] !== 0);
  const having = (bytes: Buffer) =>
    new X509Certificate(
      encoded(SEQUENCE, signed!.der, algorithm!.der, encoded(BIT_STRING, Buffer.of(0), bytes)),
    );
  requireFound(having(signature), having(signature.subarray(1)));
});
