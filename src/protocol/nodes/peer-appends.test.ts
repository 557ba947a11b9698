import { deepEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { CorruptionError } from '../../base/errors.ts';
import { messageCodec } from '../schema.ts';
import { ByteReader, ByteWriter } from '../wire/protobuf-bytes.ts';
import { type AppendMessage, readAppendBody, writeAppendBody } from './peer-appends.ts';
import { readMessage, type WireMessage, wireMessage } from './peer-messages.ts';

const schema = messageCodec<WireMessage>('mqraft.PeerBody');
const aCount = fc.oneof(fc.nat(2), fc.nat(), fc.maxSafeNat());
const aMessage = fc
  .tuple(fc.boolean(), aCount, aCount, aCount, aCount)
  .map(([isRequest, term, index, prevTerm, commitIndex]) => {
    const prev = { term: prevTerm, index };
    const request = { kind: 'appendRequest', prev, commitIndex, entries: [], memberships: [] };
    const rest = isRequest ? request : { kind: 'appendAccepted', matchIndex: index };
    return { term, ...rest } as AppendMessage;
  });

function written(message: AppendMessage): Buffer {
  const writer = new ByteWriter();
  writeAppendBody(writer, message);
  return writer.take();
}

/** Bytes follow the body, as in a frame. */
function read(body: Uint8Array): AppendMessage | null {
  const bytes = Buffer.concat([body, Buffer.of(8, 1, 16, 1, 24, 1)]);
  return readAppendBody(new ByteReader(bytes, 0, body.length, 'call'), body.length);
}

test('each codec reads what the other one writes', () => {
  fc.assert(
    fc.property(aMessage, (message) => {
      deepEqual(readMessage(schema.decode(written(message))), message);
      deepEqual(read(schema.encode(wireMessage(message))), message);
    }),
    { numRuns: 2_000 },
  );
});

test('whatever is changed in a body, the reader declines it or reads what the schema reads', () => {
  const anEdit = fc.tuple(
    fc.noBias(fc.nat(50)),
    fc.nat(2),
    fc.array(fc.nat(0xff), { maxLength: 2 }),
  );
  let takenCount = 0;
  fc.assert(
    fc.property(aMessage, anEdit, (message, [place, removedCount, added]) => {
      const bytes = [...written(message)];
      bytes.splice(place % bytes.length, removedCount, ...added);
      const body = Buffer.from(bytes);
      try {
        const taken = read(body);
        if (taken === null) return;
        takenCount++;
        deepEqual(taken, readMessage(schema.decode(body)));
      } catch (error) {
        // The frame is refused then.
        if (!(error instanceof CorruptionError)) throw error;
      }
    }),
    { numRuns: 20_000 },
  );
  ok(takenCount > 1_000, `${takenCount} changed bodies were still read`);
});
