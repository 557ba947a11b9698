/** Generators of the commands that copy the catalogue and place queues, for commands.test.ts. */
import fc from 'fast-check';
import { PhysicalOffset, QueueOffset } from '../../src/base/units.ts';
import { COMMAND_CAUSES } from '../../src/protocol/requests/account.ts';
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
      kind: fc.constant('readerPut' as const),
      group: aName,
      topic: aName,
      clientId: aName,
      sinceMs: aU64,
      traits: aU32,
      ownQueues: aName,
      fixedQueues: aName,
      forgotten: some({ topic: aName, clientId: aName }),
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('floorRaise' as const),
      topic: aName,
      beforeOffset: aU64.map(PhysicalOffset),
      fromQueueId: aU32,
      toQueueId: aU32,
      workMax: aU32,
      cause: fc.constantFrom(...COMMAND_CAUSES),
      atMs: aU64,
      actor: maybe(aName),
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('idCheck' as const),
      ids: fc.array(
        fc.record(
          { of: fc.constantFrom('topic' as const, 'group' as const), name: aName, localId: aName },
          PLAIN,
        ),
      ),
      commandCount: fc.nat(),
    },
    PLAIN,
  ),
  fc.record(
    { kind: fc.constant('topicLeave' as const), topic: aName, groups: fc.array(aName) },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('groupLeave' as const),
      group: aName,
      topics: fc.array(aName),
      withOffsets: fc.boolean(),
      atMs: aU64,
      actor: maybe(aName),
      isUnsubscribed: fc.constantFrom(true, undefined),
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('epochEnter' as const),
      group: aName,
      topic: aName,
      queueId: aU32,
      epoch: aU32,
      member: aName,
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('broadcastOffsetsPut' as const),
      offsets: fc.array(
        fc.record(
          {
            topicNumber: aU32,
            group: aName,
            clientId: aName,
            queueId: aU32,
            queueOffset: aU32.map(QueueOffset),
          },
          PLAIN,
        ),
        { maxLength: 2 },
      ),
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('broadcastersForget' as const),
      group: aName,
      topic: aName,
      clientIds: fc.array(aName, { maxLength: 2 }),
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('filtersPut' as const),
      group: aName,
      topic: aName,
      filters: fc.array(
        fc.record({ isSql: fc.boolean(), expression: aName, clientId: aName }, PLAIN),
        { maxLength: 2 },
      ),
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('staleFilePut' as const),
      group: aName,
      topic: aName,
      clientId: aName,
      queueId: aU32,
      offset: aU64,
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('broadcastRewind' as const),
      group: aName,
      topic: aName,
      clientId: aName,
      queueId: aU32,
      offset: aU64,
      isBack: fc.boolean(),
    },
    PLAIN,
  ),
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
  fc.record(
    {
      kind: fc.constant('topicMovePut' as const),
      topic: aName,
      openIn: fc.array(aName),
      makesFixed: fc.boolean(),
      queues: fc.array(fc.record({ queueId: aU32, epoch: aU32, to: aName }, PLAIN)),
      actor: aName,
      wasOpenIn: fc.array(aName),
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('lossPut' as const),
      brokerGroup: aName,
      atMs: aU64,
      actor: aName,
      incarnationMax: aU32,
      isSettled: fc.boolean(),
    },
    PLAIN,
  ),
  fc.record({ kind: fc.constant('overridesPut' as const), key: aName, json: aName }, PLAIN),
  fc.record({ kind: fc.constant('reservationPut' as const), topic: aName, id: fc.nat(2) }, PLAIN),
  fc.record({ kind: fc.constant('liteReaderPut' as const), group: aName, topic: aName }, PLAIN),
  fc.record(
    {
      kind: fc.constant('countsPut' as const),
      brokerGroup: aName,
      rows: fc.array(fc.record({ topic: aName, group: aName, json: aName }, PLAIN)),
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('lossesMend' as const),
      losses: some({ number: aU64, madeGoodCount: aU64, doneOffset: aU64 }),
    },
    PLAIN,
  ),
  fc.record({ kind: fc.constant('topicMoveEnd' as const), topic: aName }, PLAIN),
  fc.record(
    {
      kind: fc.constant('retirementPut' as const),
      brokerGroup: aName,
      allowsDuplicates: fc.boolean(),
      actor: aName,
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('spanRelease' as const),
      group: aName,
      topic: aName,
      queues: fc.array(fc.record({ queueId: aU32, releasedEpoch: aU32, resetId: aU64 }, PLAIN), {
        maxLength: 4,
      }),
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('spanReset' as const),
      group: aName,
      topic: aName,
      queues: fc.array(
        fc.record({ queueId: aU32, resetId: aU64, resetEpoch: aU32, resetTo: aU64 }, PLAIN),
        { maxLength: 4 },
      ),
    },
    PLAIN,
  ),
  fc.record({ kind: fc.constant('nameInherit' as const), brokerGroup: aName, atMs: aU64 }, PLAIN),
  fc.record(
    {
      kind: fc.constant('catalogueEnter' as const),
      topic: aName,
      extendedUpTo: fc.nat(),
      id: maybe(fc.maxSafeNat()),
    },
    PLAIN,
  ),
  fc.record(
    { kind: fc.constant('catalogueClose' as const), brokerGroup: aName, topics: fc.array(aName) },
    PLAIN,
  ),
];
