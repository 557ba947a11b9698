import { deepEqual } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { LogIndex } from '../../src/base/units.ts';
import { MemoryReplica } from '../broker/memory-replica.ts';
import { TestLog } from '../store/command-log.ts';
import { bodyOf } from './clients/bodies.ts';
import { removalOf } from './model/copies.ts';
import { isPassingLost } from './model/duplicates.ts';
import { Ledger } from './model/ledger.ts';
import { Witness } from './witness.ts';

const topic = 'orders';

/** Three messages, and a cut for each that is not in the log yet. */
async function openScene(t: TestContext) {
  const [log, replica] = [new TestLog(), await MemoryReplica.open()];
  t.after(() => replica.close());
  const ledger = new Ledger(() => 0, false);
  const witness = new Witness(ledger);
  witness.watch('broker-a', replica);
  const words = { actor: 'n1', action: 'raise', phase: 'done', planHash: '', details: '' };
  const line = { ...words, atMs: 1, configIndex: LogIndex(0) };
  replica.follow(log.append({ kind: 'admin', line, deed: { kind: 'setFeatureLevel', level: 4 } }));
  const settings = { queueCount: 1, permission: 6, messageTypes: [], atMs: 1 };
  replica.follow(log.append({ kind: 'topicPut', topic, ...settings }));
  const cuts = (['topicAge', 'size', 'purge'] as const).map((cause, queueOffset) => {
    const token = `m${queueOffset}`;
    ledger.stamp(ledger.begin(topic, { token, tag: 'a', amount: 1 }), 1);
    const body = bodyOf(token, 'none');
    replica.follow(log.append({ topic, queueId: 0, queueOffset, messageId: token, body }));
    return { kind: 'topicPurge', topic, beforeOffset: log.nextPayloadOffset, cause } as const;
  });
  return { cuts, ledger, log, replica, witness };
}

test('a removal is undone if the standby lacks its entry', async (t) => {
  const { cuts, ledger, log, replica, witness } = await openScene(t);
  for (const cut of cuts) replica.follow(log.append(cut));
  const standby = await MemoryReplica.open();
  t.after(() => standby.close());
  const removals = () => ledger.sends.map(({ copies }) => removalOf(copies[0]!)?.kind);
  witness.watch('broker-b', standby, 0);
  deepEqual(removals(), ['expiry', 'sizeLimit', 'purge']);
  witness.watch('broker-a', standby, replica.applied.length - 2);
  deepEqual(removals(), ['expiry', undefined, undefined]);
});

test('of several cuts in one entry, each is blamed only for what it has removed', async (t) => {
  const { cuts, ledger, log, replica } = await openScene(t);
  replica.follow(log.append(...cuts));
  deepEqual(
    ledger.sends.map(({ copies }) =>
      copies.flatMap(({ events }) => events.map(({ kind }) => kind)),
    ),
    [['expiry'], ['sizeLimit'], ['purge']],
  );
});

test('a message may be passed on again only if the restored log lacks the end of its outbound hold', async (t) => {
  for (const isEnded of [false, true]) {
    const { ledger, log, replica, witness } = await openScene(t);
    const hold = { topic, queueId: 0, brokerGroup: 'broker-b', epoch: 1, sizeBytes: 1 };
    const message = {
      topic,
      queueId: 0,
      queueOffset: 0,
      messageId: 'm0',
      body: bodyOf('m0', 'none'),
    };
    replica.follow(log.append({ kind: 'holdOutbound', ...hold }, { ...message, isHeld: true }));
    const holds = replica.state.holds.before(log.nextPayloadOffset, 1);
    const end = { kind: 'holdEnd', topic, holds, outcome: 'passed on', knownUntilMs: 1 } as const;
    if (isEnded) replica.follow(log.append(end));
    witness.noteRestored('broker-a', replica);
    deepEqual(
      ledger.sends.map(({ copies }) => isPassingLost(ledger, copies[0]!)),
      [!isEnded, false, false],
    );
  }
});
