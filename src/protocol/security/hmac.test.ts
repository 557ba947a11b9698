import assert from 'node:assert/strict';
import { createHmac, createSecretKey } from 'node:crypto';
import { test } from 'node:test';
import fc from 'fast-check';
import { isHmacOf } from './hmac.ts';

test("it accepts the MAC of Node's own HMAC, and none that differs in a bit or in length", () => {
  const keys = fc.uint8Array({ minLength: 1, maxLength: 130, size: 'max' });
  const sizes = fc.oneof(fc.nat(200), fc.integer({ min: 65_400, max: 65_600 }));
  const texts = fc.string({ unit: 'binary' });
  fc.assert(
    fc.property(keys, texts, sizes, fc.nat(159), (key, text, sizeBytes, bit) => {
      const [secret, body] = [createSecretKey(key), Buffer.alloc(sizeBytes, key)];
      const mac = createHmac('sha1', secret).update(text).update(body).digest();
      const flipped = mac.map((byte, at) => (at === bit >> 3 ? byte ^ (1 << (bit & 7)) : byte));
      for (const wrong of [flipped, mac.subarray(0, bit >> 3), Buffer.concat([mac], 21)])
        assert.equal(isHmacOf(wrong, secret, text, body), false);
      assert.equal(isHmacOf(mac, secret, text, body), true);
    }),
    { numRuns: 300 },
  );
});
