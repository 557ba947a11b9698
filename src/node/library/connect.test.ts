import { throws } from 'node:assert/strict';
import { test } from 'node:test';
import { createSelfSigned } from '../../io/x509.ts';
import { connect } from './connect.ts';

test('connect() refuses options that cannot work, and names the cause', () => {
  const expired = createSelfSigned({ hosts: ['127.0.0.1'], validFromMs: 0, validToMs: 1_000 });
  for (const [options, message] of [
    [{ credentials: { accessKey: '支付', secretKey: 's' } }, /accessKey has '支'/],
    [{ credentials: { accessKey: 'shop', secretKey: undefined } }, /none of them empty/],
    [{ credentials: { accessKey: 'shop', accessSecret: 's' } }, /{ accessKey, secretKey }/],
    [{ credentials: { token: 'mqr1.cut' } }, /token is not complete/],
    [{ ca: '/etc/ca.crt' }, /ca must be the contents of a PEM file/],
    [{ ca: Buffer.from('nothing') }, /option ca has no certificate/],
    [{ caFile: '/etc/ca.crt' }, /write 'ca'/],
    [{ cert: expired.cert }, /has no private key/],
    [{ key: expired.key }, /key needs cert/],
    [expired, /cert has expired/],
    [{ timeoutMs: '10s' }, /timeoutMs must be a number/],
  ] as [object, RegExp][])
    throws(() => connect('127.0.0.1:8081', options), { name: 'TypeError', message });
  throws(() => connect('127.0.0.1:8081，127.0.0.1:8082'), /a full-width comma/);
});
