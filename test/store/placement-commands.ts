/** Generators of the commands that copy the catalogue and place queues, for commands.test.ts. */
import fc from 'fast-check';
import { PHASES } from '../../src/protocol/requests/catalogue.ts';
import type { Command } from '../../src/store/state/features/commands.ts';

/** As decoders make them. */
const PLAIN = { noNullPrototype: true } as const;
const aName = fc.string({ unit: 'grapheme', maxLength: 20 });
const aU32 = fc.nat(2 ** 31 - 1);
const aU64 = fc.oneof(fc.maxSafeNat(), fc.constant(0));
const maybe = <T>(value: fc.Arbitrary<T>) => fc.option(value, { nil: undefined });
const some = <T>(fields: { [Name in keyof T]: fc.Arbitrary<T[Name]> }) =>
  fc.array(fc.record(fields, PLAIN), { maxLength: 3 });

const aHead = {
  catalogueId: aName,
  version: fc.maxSafeNat(),
  mark: aU32,
  home: aName,
  phase: fc.constantFrom(...PHASES),
  joining: aName,
  next: aName,
};
const aHandOver = { queueId: aU32, epoch: aU32, first: aU64 };

export const PLACEMENT_COMMANDS: readonly fc.Arbitrary<Command>[] = [
  fc.record(
    {
      kind: fc.constant('catalogueBegin' as const),
      ...aHead,
      localPrefixes: fc.array(aName),
      maxAttemptsDefault: aU32,
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('catalogueAdvance' as const),
      ...aHead,
      rows: some({ key: aName, id: aU64, version: aU64, standing: aName, note: aName }),
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('brokerGroupPut' as const),
      brokerGroup: aName,
      number: aU32,
      isLeaving: fc.boolean(),
      heir: aName,
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('placementPut' as const),
      topic: aName,
      topicId: aName,
      fixedCount: aU32,
      home: aName,
      spans: some({ ...aHandOver, brokerGroup: aName }),
      closed: fc.array(aName),
      orderedCount: aU32,
      stopped: some({ brokerGroup: aName, atMs: aU64 }),
      here: aName,
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('queueSeal' as const),
      topic: aName,
      queues: some({ queueId: aU32, epoch: aU32 }),
      to: aName,
      topicNumber: maybe(aU32),
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('queueAdopt' as const),
      topic: aName,
      handOvers: some(aHandOver),
      from: aName,
      atMs: maybe(aU64),
      topicNumber: maybe(aU32),
      history: maybe(aName),
    },
    PLAIN,
  ),
];
