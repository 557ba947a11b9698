import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { viewOf } from '../../base/bytes.ts';
import { decodeFrame } from './frame.ts';
import { PlainSendReader } from './plain-send.ts';
import { readSendHeader, SEND_V1, SEND_V2 } from './requests.ts';

const PROPERTIES = 'KEYS\\u0001a\\"\\\\\\/\\u003cb\\u0002UNIQ_KEY\\u0001ID\\u0002';
/** In the shapes that the Java, Go and C++ clients write. */
const HEADERS = [
  `{"code":310,"extFields":{"a":"g","b":"t","c":"TBW102","d":"4","e":"1","f":"0","g":"1700000000000","h":"0","i":"${PROPERTIES}","j":"0","k":"false","l":"16","m":"false","n":"broker-a"},"flag":0,"language":"JAVA","opaque":17,"serializeTypeCurrentRPC":"JSON","version":479}`,
  `{"code":320,"extFields":{"a":"g","b":"t","e":"1","f":"0","g":"17","h":"0","i":"${PROPERTIES}","m":"true"},"flag":0,"language":"JAVA","opaque":17,"version":479}`,
  `{"code":10,"language":"GO","version":317,"opaque":5,"flag":2,"remark":"","extFields":{"batch":"false","bornTimestamp":"17","flag":"0","producerGroup":"g","properties":"${PROPERTIES}","queueId":"-1","sysFlag":"0","topic":"t"}}`,
  `{"code":10,"extFields":{"batch":"0","bornTimestamp":"17","flag":0,"producerGroup":"g","properties":"${PROPERTIES}","queueId":3,"sysFlag":0,"topic":"t"},"flag":0,"language":"CPP","opaque":9,"version":63}`,
];

function frameOf(header: string): Buffer {
  const frame = Buffer.from(`........${header}body"}`, 'latin1');
  frame.writeUInt32BE(frame.length - 4);
  frame.writeUInt32BE(header.length, 4);
  return frame;
}

const NEIGHBOUR = frameOf(HEADERS[0]!);

/** @returns whether the reader took the frame */
function agreesOrDeclines(frame: Buffer, reader = new PlainSendReader()): boolean {
  const bytes = Buffer.concat([NEIGHBOUR, frame, NEIGHBOUR]);
  const span = { bytes, from: NEIGHBOUR.length, to: NEIGHBOUR.length + frame.length };
  if (!reader.read(span, viewOf(bytes))) return false;
  const { code, fields, body, opaque, isOneway, isResponse } = decodeFrame(frame);
  const header = readSendHeader(code === 10 ? SEND_V1 : SEND_V2, fields);
  deepEqual(
    {
      ...header,
      producerGroup: bytes.toString('latin1', reader.groupFrom, reader.groupTo),
      topic: bytes.toString('latin1', reader.topicFrom, reader.topicTo),
      queueId: reader.queueId,
      bornTimestampMs: reader.bornTimestampMs,
      properties: Buffer.from(
        reader.properties.bytes.subarray(0, reader.properties.length),
      ).toString(),
      sysFlag: 0,
      flag: 0,
      isBatch: reader.isBatch,
    },
    { ...header, isBatch: header.isBatch || code === 320 },
  );
  deepEqual(
    [reader.opaque, reader.isOneway, false, bytes.subarray(reader.bodyAt, span.to)],
    [opaque, isOneway, isResponse, body],
  );
  return true;
}

test('the sends of official clients are plain', () => {
  for (const header of HEADERS) equal(agreesOrDeclines(frameOf(header)), true, header);
});

test('a negative zero is left to the general decoder', () => {
  equal(agreesOrDeclines(frameOf(HEADERS[0]!.replace('"f":"0"', '"f":"-0"'))), false);
});

test('whatever is changed in a header, the reader declines it or reads what the general decoder reads, with or without a pattern', () => {
  const aText = fc.constantFrom(
    ...[
      '',
      '"',
      '\\',
      ',',
      ':',
      '{',
      '}',
      '-',
      '0',
      '1',
      '9999999999',
      ' ',
      '\n',
      '\xe9',
      '\xe4\xb8\x8d',
      'u',
      'e',
    ],
    ...['.5', 'true', 'null', '\\u00e9', '\\u0062', '"m":"true",', '"b":"u",', ',"code":11'],
    ...[',"extFields":{"a":"h"}', ',"flag":1', ',"opaque":"1"', '"f":"4",'],
  );
  const anEdit = fc.tuple(fc.noBias(fc.nat(400)), fc.nat(3), aText);
  let takenCount = 0;
  fc.assert(
    fc.property(
      fc.constantFrom(...HEADERS),
      fc.array(anEdit, { minLength: 1, maxLength: 2 }),
      (header, edits) => {
        const edited = edits.reduce((text, [place, removedCount, added]) => {
          const at = place % (text.length + 1);
          return text.slice(0, at) + added + text.slice(at + removedCount);
        }, header);
        const isTaken = agreesOrDeclines(frameOf(edited));
        if (isTaken) takenCount++;
        // The first header that a reader accepts becomes its pattern.
        for (const [first, second, isSecondTaken] of [
          [header, edited, isTaken],
          [edited, header, true],
        ] as const) {
          const reader = new PlainSendReader();
          agreesOrDeclines(frameOf(first), reader);
          equal(agreesOrDeclines(frameOf(second), reader), isSecondTaken);
        }
      },
    ),
    { numRuns: 30_000 },
  );
  ok(takenCount > 1_000, `${takenCount} changed headers were still plain`);
});
