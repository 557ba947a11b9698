import { deepEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import protobuf from 'protobufjs';
import { descriptors } from './generated/descriptors.ts';
import { messageCodec } from './schema.ts';

const DEPTH_MAX = 4;

function typesIn(space: protobuf.NamespaceBase): protobuf.Type[] {
  const inner = space.nestedArray.flatMap((each) =>
    each instanceof protobuf.Namespace ? typesIn(each) : [],
  );
  return space instanceof protobuf.Type ? [...inner, space] : inner;
}

/** Sets every field. A value of 0 gives the defaults, which shows differences in presence. */
function aMessage(type: protobuf.Type, value: number, depth = 0): object {
  const entries = (depth < DEPTH_MAX ? type.fieldsArray : []).map((field) => {
    const { name, resolvedType } = field;
    const scalar = { string: 'a'.repeat(value), bytes: Buffer.alloc(value) }[field.type] ?? value;
    const one =
      resolvedType instanceof protobuf.Type ? aMessage(resolvedType, value, depth + 1) : scalar;
    if (field.map) return [name, { 1: one }];
    return [name, field.repeated ? [one, one] : one];
  });
  return Object.fromEntries(entries);
}

test('types resolved at first use have the bytes and defaults of a schema resolved as a whole', () => {
  const types = typesIn(protobuf.Root.fromJSON(descriptors as protobuf.INamespace));
  ok(types.length > 100);
  for (const type of types) {
    const codec = messageCodec<Record<string, unknown>>(type.fullName);
    const fieldsOf = (decoded: object) =>
      JSON.stringify(type.fieldsArray.map(({ name }) => Reflect.get(decoded, name)));
    for (const message of [{}, aMessage(type, 0), aMessage(type, 1)]) {
      const bytes = type.encode(message).finish();
      deepEqual(fieldsOf(codec.decode(bytes)), fieldsOf(type.decode(bytes)), type.fullName);
      deepEqual(codec.encode({ ...message }), bytes, type.fullName);
    }
  }
});
