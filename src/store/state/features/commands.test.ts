import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { aCommand } from '../../../../test/store/any-command.ts';
import { crc32 } from '../../../base/crc32.ts';
import { CorruptionError } from '../../../base/errors.ts';
import { COMMAND_HEADER_SIZE_BYTES, sealCommand } from '../../../protocol/log/command-header.ts';
import { levelOfRecords } from '../../../protocol/log/records.ts';
import { NewerRecord } from '../../../protocol/wire/newer-record.ts';
import {
  field,
  list,
  oneOf,
  text,
  u32,
  u32List,
  variant,
} from '../../../protocol/wire/record-fields.ts';
import { type CommandOf, commandFormat } from '../tables/command-format.ts';
import { CommandSet } from './command-set.ts';
import { COMMANDS, decodeCommandRecord, encodeCommandRecord } from './commands.ts';
import { defineCommand } from './define-command.ts';

test('decode() gives back every command', () => {
  fc.assert(
    fc.property(aCommand, (command) => {
      assert.deepEqual(decodeCommandRecord(encodeCommandRecord(command)), command);
    }),
  );
});

test('every command has a generator', () => {
  const drawn = new Set<string>(
    fc.sample(aCommand, { numRuns: 2_000, seed: 1 }).map(({ kind }) => kind),
  );
  assert.deepEqual(
    COMMANDS.all.map(({ format }) => format.kind).filter((kind) => !drawn.has(kind)),
    [],
  );
});

test('a command has exactly the bytes of the table', () => {
  const bytes = encodeCommandRecord({ kind: 'topicDelete', topic: 'pay' });
  const body = '1205' + '0a03706179'; // field 2, 5 bytes; topic, field 1, 3 bytes
  const crc = crc32(Buffer.from(body, 'hex')).toString(16).padStart(8, '0');
  const golden = `4d514331${'00000017'}${crc}${'00000001'}${body}`;
  assert.equal(Buffer.from(bytes).toString('hex'), golden);
});

test('a changed byte anywhere is corruption', () => {
  fc.assert(
    fc.property(aCommand, fc.nat(), fc.integer({ min: 1, max: 255 }), (command, pick, flip) => {
      const bytes = encodeCommandRecord(command);
      bytes[pick % bytes.length]! ^= flip;
      assert.throws(() => decodeCommandRecord(bytes), CorruptionError);
    }),
  );
});

/** With a body that the encoder would not make. */
function commandRecord(body: string, level = 1): Buffer {
  const record = Buffer.concat([Buffer.alloc(COMMAND_HEADER_SIZE_BYTES), Buffer.from(body, 'hex')]);
  sealCommand(record, level);
  return record;
}

test('a command of a later program is no damage', () => {
  const cases: readonly (readonly [string, Buffer, RegExp])[] = [
    ['an unknown command', commandRecord('ba0300'), /command 55 .*requires a newer mq-raft/],
    ['an unknown field', commandRecord('12067a046e616d65'), /a field .*requires a newer mq-raft/],
    ['a higher level', commandRecord('12050a03706179', 99), /feature level 99/],
  ];
  for (const [what, record, message] of cases) {
    assert.throws(
      () => decodeCommandRecord(record),
      (error) => error instanceof NewerRecord && message.test(error.message),
      what,
    );
  }
});

test('numbers beyond 2^53 are refused', () => {
  // topic_put { at_ms: 2^63 - 1 }
  const body = '0a0a28ffffffffffffffff7f';
  assert.throws(() => decodeCommandRecord(commandRecord(body)), /a number out of range/);
});

/** The formats of a program that is two levels ahead: a later field, a later variant, and a later command. */
const laterFormat = commandFormat(
  'later',
  60,
  {
    name: field(1, text),
    note: field(2, text, { since: 2 }),
    numbers: field(3, u32List, { since: 3 }),
    items: field(4, list({ id: field(1, u32), weight: field(2, u32, { since: 3 }) })),
    way: oneOf({ here: variant(5, {}), there: variant(6, { at: field(1, text) }, { since: 2 }) }),
  },
  { since: 1 },
);
type Later = CommandOf<typeof laterFormat>;

test('a record takes the level of what it says, and without it an older program reads it', () => {
  const later = defineCommand(laterFormat, {
    summary: 'of a test',
    apply: () => ({ kind: 'done' }) as const,
    digest: () => {},
  });
  const ours = new CommandSet<Later, { kind: 'done' }>([later], 3);
  const plain: Later = {
    kind: 'later',
    name: 'n',
    note: '',
    numbers: [],
    items: [{ id: 1, weight: 0 }],
    way: { kind: 'here' },
  };
  const cases: readonly (readonly [number, Partial<Later>])[] = [
    [1, {}],
    [2, { note: 'x' }],
    [2, { way: { kind: 'there', at: '' } }],
    [3, { numbers: [7], note: 'x' }],
    [3, { items: [...plain.items, { id: 2, weight: 1 }] }],
  ];
  for (const [level, more] of cases) {
    const command = { ...plain, ...more };
    const record = ours.encode(command);
    assert.deepEqual(ours.decode(record), command);
    assert.equal(levelOfRecords(record).level, level);
    for (const levelMax of [1, 2, 3]) {
      const decode = () => ours.upTo(levelMax).decode(record);
      if (levelMax >= level) assert.deepEqual(decode(), command);
      else assert.throws(decode, { name: 'FatalError', reason: 'programTooOld', level });
    }
  }
});
