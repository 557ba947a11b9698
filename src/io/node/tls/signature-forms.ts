/**
 * A fingerprint also covers the signature, which anybody can turn into another valid one. The cluster stores only the
 * fingerprint of a revoked certificate, so a presented one is compared in every form that it may have been issued in.
 */
import { createHash, type X509Certificate } from 'node:crypto';
import { fingerprintOf } from '../../certificate-chain.ts';
import { x509Libraries } from '../../x509.ts';
import { BIT_STRING, childrenOf, elementsOf, encoded, SEQUENCE } from './der.ts';

/**
 * The orders of P-224, P-256, P-384, P-521 and secp256k1 (SEC 2), and of brainpoolP256r1, P384r1 and P512r1 (RFC 5639).
 * A certificate does not name its issuer's curve, and the issuer that the other end presents may be false.
 */
const CURVE_ORDERS = [
  0xffffffffffffffffffffffffffff16a2e0b8f03e13dd29455c5c2a3dn,
  0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n,
  0xffffffffffffffffffffffffffffffffffffffffffffffffc7634d81f4372ddf581a0db248b0a77aecec196accc52973n,
  0x01fffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffa51868783bf2f966b7fcc0148f709a5d03bb5c9b8899c47aebb6fb71e91386409n,
  0xfffffffffffffffffffffffffffffffebaaedce6af48a03bbfd25e8cd0364141n,
  0xa9fb57dba1eea9bc3e660a909d838d718c397aa3b561a6f7901e0e82974856a7n,
  0x8cb91e82a3386d280f5d6f7e50e641df152f7109ed5456b31f166e6cac0425a7cf3ab6af6b7fc3103b883202e9046565n,
  0xaadd9db8dbe9c48b3fd4e6ae33c9fc07cb308db3b3c9d20ed6639cca70330870553e5c414ca92619418661197fac10471db1d381085ddaddb58796829ca90069n,
];
/** RSA keys come in multiples of this size. */
const RSA_STEP_BYTES = 8;

/** Its own fingerprint, and those of the same signed content with the other forms of its signature. */
export function fingerprintsOf(certificate: X509Certificate): readonly string[] {
  const others = unlessUnreadable(() => {
    const [whole] = elementsOf(certificate.raw);
    const [signed, algorithm, bits] = childrenOf(whole);
    if (signed === undefined || algorithm === undefined || bits === undefined) return [];
    // The first byte counts the unused bits.
    const signature = bits.contents.subarray(1);
    return [...unlessUnreadable(() => withOtherS(signature)), padded(signature)].map((each) =>
      encoded(SEQUENCE, signed.der, algorithm.der, encoded(BIT_STRING, Buffer.of(0), each)),
    );
  });
  const hashes = others.map((der) => createHash('sha256').update(der).digest('hex'));
  return [fingerprintOf(certificate), ...hashes];
}

/** ECDSA: if (r, s) is valid, so is (r, order - s). */
function withOtherS(signature: Buffer): readonly Buffer[] {
  const [pair] = elementsOf(signature);
  const [r, s] = childrenOf(pair);
  if (r === undefined || s === undefined) return [];
  const value = BigInt(`0x${s.contents.toString('hex')}`);
  return CURVE_ORDERS.filter((order) => order > value).map((order) => {
    const other = x509Libraries().Integer.fromBigInt(order - value);
    return encoded(SEQUENCE, r.der, new Uint8Array(other.toBER()));
  });
}

/** RSA-PSS: OpenSSL also accepts a signature without its leading zeros. */
function padded(signature: Buffer): Buffer {
  const sizeBytes = Math.ceil(signature.length / RSA_STEP_BYTES) * RSA_STEP_BYTES;
  return Buffer.concat([Buffer.alloc(sizeBytes - signature.length), signature]);
}

/** A signature that is not DER-encoded, such as an RSA one, has only one form. */
function unlessUnreadable(forms: () => readonly Buffer[]): readonly Buffer[] {
  try {
    return forms();
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    return [];
  }
}
