/** What the holder of a certificate can make of it without the authority's key. */
import { X509Certificate } from 'node:crypto';
import { BitString, fromBER, Integer, Sequence } from 'asn1js';
import { openssl } from '../openssl-crl.ts';

/** @returns PEM with the signature (r, n - s) in place of (r, s). @param curve of the authority's key */
export function withOtherS(cert: string, curve: string): string {
  const fieldsOf = (der: Uint8Array) => (fromBER(der).result as Sequence).valueBlock.value;
  const parameters = openssl('.', `ecparam -name ${curve} -param_enc explicit -outform der`);
  const order = (fieldsOf(parameters)[4] as Integer).toBigInt();
  const [signed, algorithm, signature] = fieldsOf(new X509Certificate(cert).raw);
  const [r, s] = fieldsOf((signature as BitString).valueBlock.valueHexView) as [Integer, Integer];
  const valueHex = new Sequence({ value: [r, Integer.fromBigInt(order - s.toBigInt())] }).toBER();
  const whole = new Sequence({ value: [signed!, algorithm!, new BitString({ valueHex })] });
  return new X509Certificate(Buffer.from(whole.toBER())).toString();
}
