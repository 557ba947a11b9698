import { deepEqual, equal, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { deflateSync } from 'node:zlib';
import { endlessZstd } from '../../../test/broker/compressed-samples.ts';
import { MIB } from '../../base/sizes.ts';
import { EXPANDING } from '../../broker/common/limits/messages.ts';
import { threadExpander } from './expander.ts';

const LIMITS = { roomBytes: MIB, plainSizeBytesMax: MIB };

test('the event loop turns while the thread gives up on a body, and the next body is expanded', async () => {
  const logged: unknown[] = [];
  const expand = threadExpander({ error: (fields: unknown) => void logged.push(fields) });
  let isDone = false;
  const endless = expand({ ...LIMITS, bodies: [endlessZstd()] }).finally(() => {
    isDone = true;
  });
  const next = expand({ ...LIMITS, bodies: [deflateSync('money')] });
  await setImmediate();
  equal(isDone, false);
  deepEqual(await endless, []);
  equal(Buffer.from((await next)[0]!.body).toString(), 'money');
  deepEqual(logged, []);
});

test('more bodies than may wait for the thread are refused', async () => {
  const expand = threadExpander({ error: () => {} });
  const bodies = new Array(EXPANDING.waitingSizeBytesMax / MIB + 1).fill(new Uint8Array(MIB));
  await rejects(expand({ ...LIMITS, bodies }), { code: 'busy' });
});

test('bodies come back in their order, and without bytes if they are only checked', async () => {
  const expand = threadExpander({ error: () => {} });
  const bodies = [deflateSync('a'), deflateSync('bc'), deflateSync('d').subarray(0, -1)];
  const shown = async (dropsBytes: boolean) =>
    (await expand({ ...LIMITS, bodies, dropsBytes })).map(
      ({ body, form }) => `${form} ${Buffer.from(body)}`,
    );
  deepEqual(await shown(false), ['plain a', 'plain bc', 'damaged ']);
  deepEqual(await shown(true), ['plain ', 'plain ', 'damaged ']);
});
