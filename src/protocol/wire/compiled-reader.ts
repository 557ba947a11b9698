/** Compiles the reader of one declared message (record-fields.ts), so that V8 sees one name and one type at each place. */
import { BadField, CorruptionError } from '../../base/errors.ts';
import { NewerRecord } from './newer-record.ts';
import type { ByteReader } from './protobuf-bytes.ts';

interface Slot {
  /** A plain identifier. */
  readonly name: string;
  readonly tag: number;
  readonly place: number;
  readonly type: {
    readonly absent: unknown;
    readonly isOptional?: true;
    readonly tags?: readonly number[];
    read(reader: ByteReader, before: unknown, tag: number): unknown;
  };
}

const UNUSUAL = {
  unknown(reader: ByteReader, tag: number): void {
    if (reader.purpose !== 'call') throw new NewerRecord(null, 'a field of a command in the log');
    reader.passOver(tag);
  },
  overrun(): never {
    throw new CorruptionError('Record: a message is longer than it says');
  },
  missing(name: string): never {
    throw new BadField(`Record: ${name} is missing`);
  },
};

/** The code has a variable and a case for each field, and then one object literal. */
export function readerOf(
  constants: object,
  slots: readonly Slot[],
): (reader: ByteReader, end: number) => object {
  const each = (line: (slot: Slot) => string): string => slots.map(line).join(' ');
  const cases = each(({ place, tag, type }) => {
    const labels = (type.tags ?? [tag]).map((one) => `case ${one}:`).join(' ');
    return `${labels} value${place} = type${place}.read(reader, value${place}, tag); break;`;
  });
  const checks = each(({ name, place, type }) =>
    type.isOptional ? '' : `if (value${place} === undefined) unusual.missing('${name}');`,
  );
  const fixed = Object.entries(constants).map(
    ([name, value]) => `${name}: ${JSON.stringify(value)},`,
  );
  const make = new Function(
    'slots',
    'unusual',
    `${each(({ place }) => `const type${place} = slots[${place}].type;`)}
    return function readFields(reader, end) {
      ${each(({ place }) => `let value${place} = type${place}.absent;`)}
      while (reader.at < end) {
        const tag = reader.varint();
        switch (tag) { ${cases} default: unusual.unknown(reader, tag); }
      }
      if (reader.at !== end) unusual.overrun();
      ${checks}
      return { ${fixed.join(' ')} ${each(({ name, place }) => `${name}: value${place},`)} };
    };`,
  );
  return make(slots, UNUSUAL) as ReturnType<typeof readerOf>;
}
