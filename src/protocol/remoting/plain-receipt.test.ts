import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { ByteBuilder } from '../../base/byte-builder.ts';
import { viewOf } from '../../base/bytes.ts';
import { PROTOCOL_VERSION } from './codes.ts';
import { encodeFrames } from './frame.ts';
import { PlainReceiptWriter } from './plain-receipt.ts';

const HOST = '7F00000100002A9F';
const aNumber = (max: number) =>
  fc
    .tuple(fc.nat(16), fc.nat(2))
    .map(([power, less]) => Math.min(max, Math.max(0, 10 ** power - less)));
const anOffset = fc.oneof(aNumber(Number.MAX_SAFE_INTEGER), fc.maxSafeNat());
const aReceipt = fc.record({
  opaque: aNumber(2 ** 31 - 1),
  queueId: aNumber(9_999),
  queueOffset: anOffset,
  offsets: fc.array(anOffset, { minLength: 1, maxLength: 3 }),
  id: fc.stringMatching(/^[0-9A-Za-z-]{1,128}$/, { size: 'medium' }),
});

test('receipts are the frames that the general encoder writes', () => {
  const writer = new PlainReceiptWriter(HOST, 'Region');
  fc.assert(
    fc.property(fc.array(aReceipt), (receipts) => {
      const target = new ByteBuilder();
      const frames = receipts.map(({ id, offsets, ...numbers }) => {
        const ids = viewOf(Buffer.from(`"${id}"`));
        const places = offsets.map((physicalOffset) => ({ ...numbers, physicalOffset }));
        writer.write(target, { ...numbers, places, ids, idFrom: 1, idTo: 1 + id.length });
        const hex = (offset: number) => BigInt(offset).toString(16).toUpperCase().padStart(16, '0');
        const fields = new Map([
          ['msgId', offsets.map((offset) => HOST + hex(offset)).join()],
          ['queueId', `${numbers.queueId}`],
          ['queueOffset', `${numbers.queueOffset}`],
          ['transactionId', id],
          ['MSG_REGION', 'Region'],
          ['TRACE_ON', 'true'],
        ]);
        // biome-ignore format: it is one frame
        return {
          form: 'json', code: 0, opaque: numbers.opaque, isResponse: true, isOneway: false, language: 'OTHER',
          version: PROTOCOL_VERSION, remark: null, fields, body: new Uint8Array(0),
        } as const;
      });
      deepEqual(target.take(), Buffer.concat(encodeFrames(frames)));
    }),
    { numRuns: 500 },
  );
});
