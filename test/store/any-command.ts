import fc from 'fast-check';
import { LogIndex, NodeId, PhysicalOffset, QueueOffset } from '../../src/base/units.ts';
import type { Command } from '../../src/store/state/features/commands.ts';
import type { AdminOperation } from '../../src/store/state/tables/admin/formats.ts';
import { aDeletion, aFlag, aReason, aRepeatsAdd, aSentBack } from './account-commands.ts';
import { CLUSTER_COMMANDS } from './cluster-commands.ts';
import { PLACEMENT_COMMANDS } from './placement-commands.ts';
import { aReconcileCommand } from './reconcile-commands.ts';

/** As decoders make them. */
const PLAIN = { noNullPrototype: true } as const;
const aName = fc.string({ unit: 'grapheme', maxLength: 20 });
const anOffset = fc.oneof(fc.maxSafeNat(), fc.constant(0)).map(QueueOffset);
const aTimeMs = fc.oneof(fc.maxSafeNat(), fc.constant(0));
const aU32 = fc.nat(2 ** 31 - 1);

const someOffsets = fc.option(
  fc.array(fc.record({ queueOffset: anOffset }, PLAIN), { minLength: 1, maxLength: 3 }),
  { nil: undefined },
);

const aReplay = {
  deadLetterTopic: aName,
  letterQueueId: aU32,
  letterOffset: anOffset,
  atMs: aTimeMs,
  runId: aName,
};
const aRule = { user: aName, resource: aU32, pattern: aName, actions: aU32 };
export const aCommand: fc.Arbitrary<Command> = fc.oneof(
  fc.record(
    {
      kind: fc.constant('topicPut' as const),
      topic: aName,
      queueCount: aU32,
      permission: aU32,
      messageTypes: fc.array(aU32, { maxLength: 4 }),
      atMs: aTimeMs,
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('topicDelete' as const),
      ...aDeletion,
      topic: aName,
      keepsFormerQueues: fc.constantFrom(true, undefined),
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('groupPut' as const),
      group: aName,
      maxAttempts: aU32,
      fifo: fc.boolean(),
      atMs: aTimeMs,
      isAutomatic: fc.constantFrom(true, undefined),
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('deliver' as const),
      group: aName,
      topic: aName,
      clientId: aName,
      autoRenew: fc.boolean(),
      attemptId: aName,
      atMs: aTimeMs,
      invisibleUntilMs: aTimeMs,
      queues: fc.array(
        fc.record(
          {
            queueId: aU32,
            nextOffset: anOffset,
            deliveries: fc.array(
              fc.record(
                {
                  queueOffset: anOffset,
                  attempt: aU32,
                  deliveryId: aName,
                  followingCount: fc.option(aU32, { nil: undefined }),
                  isSameAttempt: fc.constantFrom(true, undefined),
                  isSuspect: fc.constantFrom(true, undefined),
                  doubts: fc.constantFrom(
                    [{ clientId: 'c', deliveryId: 'd', invisibleUntilMs: 1 }],
                    undefined,
                  ),
                },
                PLAIN,
              ),
              { maxLength: 3 },
            ),
            passedCount: aU32,
            waiting: fc.array(
              fc.record({ orderKey: aU32, firstOffset: anOffset, messageCount: aU32 }, PLAIN),
              { maxLength: 3 },
            ),
            left: someOffsets,
            unwanted: someOffsets,
          },
          PLAIN,
        ),
        { maxLength: 3 },
      ),
      relay: aName,
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('acknowledge' as const),
      holdingLetterIn: fc.option(aName, { nil: undefined }),
      isDead: aFlag,
      atMs: fc.option(aTimeMs, { nil: undefined }),
      group: aName,
      topic: aName,
      deliveries: fc.array(
        fc.record(
          {
            queueId: aU32,
            queueOffset: anOffset,
            deliveryId: aName,
            followingCount: fc.option(aU32, { nil: undefined }),
          },
          PLAIN,
        ),
        { maxLength: 3 },
      ),
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('letterEnd' as const),
      deadLetterTopic: aName,
      letterOffset: anOffset,
      group: aName,
      topic: aName,
      queueId: aU32,
      queueOffset: anOffset,
      atMs: aTimeMs,
      isDiscarded: fc.boolean(),
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('changeInvisible' as const),
      atMs: fc.option(aTimeMs, { nil: undefined }),
      group: aName,
      topic: aName,
      queueId: aU32,
      queueOffset: anOffset,
      deliveryId: aName,
      invisibleUntilMs: aTimeMs,
      newDeliveryId: fc.option(aName.filter((name) => name !== '')),
      isSuspended: fc.boolean(),
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('offsetSave' as const),
      ...aReason,
      isSkipping: aFlag,
      keepsLater: aFlag,
      atMs: fc.option(aTimeMs, { nil: undefined }),
      group: aName,
      topic: aName,
      queueId: aU32,
      queueOffset: anOffset,
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('advanceLogStart' as const),
      physicalOffset: fc.maxSafeNat().map(PhysicalOffset),
      firstIndex: fc.maxSafeNat().map(LogIndex),
      reason: aName,
      storeTimestampMs: aTimeMs,
      atMs: aTimeMs,
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('topicRetentionPut' as const),
      topic: aName,
      minRetentionMs: aTimeMs,
    },
    PLAIN,
  ),
  fc.record({ kind: fc.constant('orderBegin' as const), topic: aName }, PLAIN),
  fc.record({ kind: fc.constant('priorityBegin' as const), topic: aName, priority: aU32 }, PLAIN),
  fc.record({ kind: fc.constant('liteBegin' as const), topic: aName, liteTopic: aName }, PLAIN),
  fc.record(
    {
      kind: fc.constant('liteSubscribe' as const),
      topic: aName,
      group: aName,
      clientId: aName,
      added: someLiteTopics(),
      removed: someLiteTopics(),
      isGone: fc.boolean(),
      isExclusive: fc.boolean(),
    },
    PLAIN,
  ),
  fc.record(
    { kind: fc.constant('groupExclusivePut' as const), group: aName, isExclusive: fc.boolean() },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('topicPurge' as const),
      ...aReason,
      atMs: fc.option(aTimeMs, { nil: undefined }),
      topic: aName,
      beforeOffset: aTimeMs.map(PhysicalOffset),
      fromQueueId: fc.option(fc.nat(), { nil: undefined }),
      toQueueId: fc.option(fc.nat(), { nil: undefined }),
    },
    PLAIN,
  ),
  fc.record(
    { kind: fc.constant('topicKeepPut' as const), topic: aName, keepsUnconsumed: fc.boolean() },
    PLAIN,
  ),
  fc.uint8Array({ minLength: 1, maxLength: 8 }).map((records) => ({
    kind: 'messagesCarry' as const,
    topic: 'absent',
    queueId: 1,
    messages: [
      { queueOffset: QueueOffset(2), physicalOffset: PhysicalOffset(3), sizeBytes: records.length },
    ],
    records,
  })),
  fc.record(
    {
      kind: fc.constant('queueThin' as const),
      topic: fc.constant('absent'),
      queueId: aU32,
      beforeOffset: aTimeMs.map(PhysicalOffset),
      sifted: fc.array(fc.record({ group: aName, from: anOffset, filters: aName }, PLAIN), {
        maxLength: 2,
      }),
      cause: fc.constantFrom('age' as const, 'size' as const),
      atMs: aTimeMs,
    },
    PLAIN,
  ),
  fc.record({ kind: fc.constant('keepDefaultPut' as const), keepsUnconsumed: fc.boolean() }, PLAIN),
  fc.record(
    {
      kind: fc.constant('originalNote' as const),
      topic: aName,
      queueId: fc.nat(),
      queueOffset: aTimeMs.map(QueueOffset),
      deadLetterTopic: aName,
    },
    PLAIN,
  ),
  fc.record(
    { kind: fc.constant('topicMaxRetentionPut' as const), topic: aName, maxRetentionMs: aTimeMs },
    PLAIN,
  ),
  ...CLUSTER_COMMANDS,
  fc.record(
    { kind: fc.constant('topicExpiryPut' as const), topic: aName, expiryMs: aTimeMs },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('liteMove' as const),
      ...aDeletion,
      ...aReason,
      topic: aName,
      group: aName,
      liteTopic: aName,
      queueOffset: anOffset,
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('liteForget' as const),
      topic: aName,
      liteTopics: someLiteTopics(),
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('pullSwitch' as const),
      group: aName,
      topic: aName,
      queueIds: fc.array(aU32, { maxLength: 4 }),
      isPulled: fc.boolean(),
      atMs: aTimeMs,
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('groupPolicyPut' as const),
      group: aName,
      firstDelayMs: aTimeMs,
      lastDelayMs: aTimeMs,
      delaysMs: fc.array(fc.nat(), { minLength: 1 }),
      isWildcard: fc.boolean(),
      holdsOrder: fc.boolean(),
      deadLetterTopic: aName,
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('groupDelete' as const),
      ...aDeletion,
      group: aName,
      withOffsets: fc.boolean(),
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('subscriptionPut' as const),
      atMs: aDeletion.atMs,
      group: aName,
      topic: aName,
      isBroadcasting: fc.boolean(),
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('popModePut' as const),
      group: aName,
      topic: aName,
      isPop: fc.boolean(),
      atMs: aTimeMs,
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('queueReset' as const),
      group: aName,
      topic: aName,
      queues: fc.array(fc.record({ queueId: aU32, queueOffset: anOffset }, PLAIN), {
        maxLength: 4,
      }),
      isDone: fc.boolean(),
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('queueLock' as const),
      group: aName,
      topic: aName,
      queueIds: fc.array(aU32, { maxLength: 4 }),
      clientId: aName,
      atMs: aTimeMs,
      untilMs: aTimeMs,
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('redeliver' as const),
      ...aReplay,
      group: aName,
      topic: aName,
      queueId: aU32,
      queueOffset: anOffset,
      physicalOffset: fc.maxSafeNat().map(PhysicalOffset),
      attempts: aU32,
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('standbyMarksPut' as const),
      marks: fc.array(fc.record({ storeUuid: aName, messageCount: fc.maxSafeNat() }, PLAIN)),
    },
    PLAIN,
  ),
  fc.record(
    { kind: fc.constant('deadLetterCopied' as const), ...aReplay, isElsewhere: aFlag },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('exportAdvance' as const),
      run: fc.maxSafeNat(),
      exportId: aName,
      rows: fc.array(
        fc.record(
          { next: fc.maxSafeNat(), note: aName, topicNumber: aU32, queueId: aU32, group: aName },
          PLAIN,
        ),
      ),
      isEnd: fc.boolean(),
      atMs: fc.maxSafeNat(),
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('importAdvance' as const),
      topic: aName,
      source: aName,
      queueId: aU32,
      sourceQueueId: aU32,
      count: aU32,
      sourceFrom: fc.maxSafeNat(),
      sourceNext: fc.maxSafeNat(),
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('topicTypesPut' as const),
      topic: aName,
      messageTypes: fc.array(aU32, { maxLength: 4 }),
      isClassicExempt: fc.constantFrom(true, undefined),
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('admin' as const),
      line: fc.record(
        {
          atMs: aTimeMs,
          actor: aName,
          action: aName,
          phase: aName,
          planHash: aName,
          configIndex: aTimeMs.map(LogIndex),
          details: aName,
          reason: fc.option(
            fc.record({ code: aName, values: aName.map((nodeId) => ({ nodeId })) }, PLAIN),
            { nil: undefined },
          ),
        },
        PLAIN,
      ),
      deed: anOperation(),
    },
    PLAIN,
  ),
  fc.record({ kind: fc.constant('checkpoint' as const), atMs: aTimeMs }, PLAIN),
  fc.record(
    {
      kind: fc.constant('checkpointClaim' as const),
      index: fc.maxSafeNat().map(LogIndex),
      headerCrc: fc.nat(2 ** 32 - 1),
      stateDigest: aDigest(8),
      firstIndex: fc.maxSafeNat().map(LogIndex),
      rangeDigest: aDigest(32),
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('hold' as const),
      topic: aName,
      holdKind: aU32,
      dueMs: aTimeMs,
      sizeBytes: aU32,
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('holdOutbound' as const),
      topic: aName,
      queueId: fc.nat(),
      brokerGroup: aName,
      epoch: fc.nat(),
      sizeBytes: fc.nat(),
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('inboundAdvance' as const),
      topic: aName,
      queueId: fc.nat(),
      stream: aName,
      lastHoldId: fc.maxSafeNat(),
    },
    PLAIN,
  ),
  fc.record({ kind: fc.constant('holdMove' as const), topic: aName, holdId: aHoldId() }, PLAIN),
  fc.record(
    {
      kind: fc.constant('holdPostpone' as const),
      topic: aName,
      holdId: aHoldId(),
      dueMs: aTimeMs,
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('holdPark' as const),
      topic: aName,
      holdId: aHoldId(),
      atMs: aTimeMs,
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('holdEnd' as const),
      ...aDeletion,
      ...aReason,
      topic: aName,
      outcome: aName,
      holds: fc.array(fc.record({ holdId: aHoldId() }, PLAIN), { maxLength: 3 }),
      knownUntilMs: aTimeMs,
    },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('userPut' as const),
      user: aName,
      atMs: aTimeMs,
      isSuper: fc.boolean(),
      isEnabled: fc.boolean(),
    },
    PLAIN,
  ),
  fc.record(
    { kind: fc.constant('userSecretPut' as const), user: aName, sealedSecret: aName },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('userSecretRotate' as const),
      user: aName,
      sealedSecret: aName,
      atMs: fc.maxSafeNat(),
      validUntilMs: fc.maxSafeNat(),
    },
    PLAIN,
  ),
  fc.record(
    { kind: fc.constant('userSecretReseal' as const), user: aName, before: aName, after: aName },
    PLAIN,
  ),
  ...PLACEMENT_COMMANDS,
  fc.record({ kind: fc.constant('groupUse' as const), group: aName, atMs: aTimeMs }, PLAIN),
  fc.record({ kind: fc.constant('userDelete' as const), user: aName }, PLAIN),
  aReconcileCommand,
  aSentBack,
  aRepeatsAdd,
  fc.record(
    { kind: fc.constant('historyPut' as const), brokerGroup: aName, clusterId: aName },
    PLAIN,
  ),
  fc.record(
    {
      kind: fc.constant('accessRulePut' as const),
      ...aRule,
      isDenied: fc.boolean(),
      sources: aName,
    },
    PLAIN,
  ),
  fc.record({ kind: fc.constant('accessRuleTake' as const), ...aRule }, PLAIN),
);

function someLiteTopics() {
  return fc.array(fc.record({ liteTopic: aName }, PLAIN), { maxLength: 3 });
}

function aHoldId(): fc.Arbitrary<PhysicalOffset> {
  return fc.maxSafeNat().map(PhysicalOffset);
}

function anOperation(): fc.Arbitrary<AdminOperation> {
  const of = <const K extends string>(kind: K) => fc.constant(kind);
  const nodeId = fc.constantFrom('n1', 'N_2').map(NodeId);
  const tokenHash = fc.uint8Array({ maxLength: 32 });
  return fc.oneof(
    fc.record({ kind: of('note') }, PLAIN),
    fc.record({ kind: of('takeLock'), operationId: aName, steal: fc.boolean() }, PLAIN),
    fc.record({ kind: of('releaseLock'), operationId: aName }, PLAIN),
    fc.record({ kind: fc.constantFrom('drain', 'undrain'), nodeId }, PLAIN),
    fc.record({ kind: of('issueToken'), nodeId, tokenHash, expiresAtMs: aTimeMs }, PLAIN),
    fc.record({ kind: of('useToken'), nodeId, tokenHash, storeUuid: aName }, PLAIN),
    fc.record({ kind: of('retire'), nodeId, storeUuid: aName, raftAddress: aName }, PLAIN),
    fc.record({ kind: of('setFeatureLevel'), level: fc.nat(99) }, PLAIN),
  );
}

function aDigest(sizeBytes: number): fc.Arbitrary<string> {
  return fc
    .uint8Array({ minLength: sizeBytes, maxLength: sizeBytes })
    .map((bytes) => Buffer.from(bytes).toString('hex'));
}
