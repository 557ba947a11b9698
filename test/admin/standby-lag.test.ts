/** What the leader says about the lag of its standbys, and the bound on it: compared with what their disks hold. */
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { KIB, MIB } from '../../src/base/sizes.ts';
import { PhysicalOffset, QueueOffset } from '../../src/base/units.ts';
import { BrokerError, type OutgoingMessage } from '../../src/broker/common/broker-api.ts';
import { draftsOf } from '../../src/broker/common/drafts.ts';
import { LeadershipLost } from '../../src/broker/common/leadership-lost.ts';
import { STANDBYS } from '../../src/broker/common/limits/cluster.ts';
import { encodePlacedRecord } from '../../src/protocol/message/message-record.ts';
import { standbyLagPhrase } from '../../src/protocol/requests/standby.ts';
import { outgoing, TOPIC } from '../broker/broker-fixture.ts';
import { Prng } from '../prng.ts';
import { n } from './admin-group.ts';
import { MAIN, openStandbyScene, type StandbyScene } from './standby-scene.ts';

const [ONE, TWO] = [n(4), n(5)];
const REFUSED = { code: 'standbyBehind' };

function sendOf(count: number, more: Partial<OutgoingMessage> = {}) {
  const messages = Array.from({ length: count }, () => outgoing(more));
  return { kind: 'send', messages, clientId: 'c' } as const;
}

function importOf(expected: number, count: number) {
  const records = Array.from({ length: count }, (_, at) =>
    encodePlacedRecord({
      topic: 'there',
      queueId: 0,
      queueOffset: QueueOffset(expected + at),
      flag: 0,
      sysFlag: 0,
      physicalOffset: PhysicalOffset(0),
      bornTimestampMs: 1,
      storeTimestampMs: 1,
      bornHost: '10.1.1.1:4',
      storeHost: '10.1.1.2:4',
      reconsumeTimes: 0,
      body: Buffer.from('old'),
      properties: new Map([['UNIQ_KEY', `s${expected + at}`]]),
    }),
  );
  const place = { topic: TOPIC, queueId: 0, source: 'old', sourceQueueId: 0 };
  const batch = { expected, sourceNext: expected + count, records: Buffer.concat(records) };
  return { kind: 'importMessages', ...place, ...batch } as const;
}

async function reportOf({ brokers, group }: StandbyScene) {
  const report = brokers.get((await group.leader()).nodeId)?.standbyReport();
  ok(report);
  return report;
}

const textsOf = async (scene: StandbyScene) =>
  (await reportOf(scene)).members.map((each) => standbyLagPhrase(each).message);

/** With the topic, which every standby has. */
async function bounded(countMax: number, standbys = [ONE]) {
  const scene = await openStandbyScene(standbys);
  await scene.serve(sendOf(1));
  await scene.group.change({ kind: 'setPolicy', policy: { standbyLagMaxMessages: countMax } });
  await scene.group.allApplied();
  return scene;
}

async function replaceLeader({ admins, group }: StandbyScene): Promise<void> {
  const { nodeId } = await group.leader();
  await admins.kill(nodeId);
  await group.leader();
  await admins.start(nodeId);
}

async function standbyCheckOf({ admins }: StandbyScene) {
  const answer = await admins.ask({ kind: 'check' });
  ok(answer.kind === 'check');
  return answer.report.checks.find(({ id }) => id === 'standbyLag');
}

test('the lag is true while a standby is silent, the group is idle, and the leader is new', async () => {
  const scene = await openStandbyScene([ONE, TWO]);
  const { group, serve } = scene;
  await serve(sendOf(5));
  await group.pass(2 * STANDBYS.markPeriodMs);
  const { lastIndex } = (await group.leader()).replica.status();
  await group.pass(4 * STANDBYS.markPeriodMs);
  equal(
    (await group.leader()).replica.status().lastIndex,
    lastIndex,
    'an idle group writes nothing',
  );
  deepEqual(await textsOf(scene), ['n4 has every message', 'n5 has every message']);
  equal((await standbyCheckOf(scene))?.verdict, 'ok');

  await serve(sendOf(1));
  await group.allApplied();
  scene.cutRegions([ONE]);
  await group.pass(20_000);
  const [idle] = (await reportOf(scene)).members;
  deepEqual([idle?.isConnected, idle?.lagMessages, idle?.lagMs], [false, 0, 0]);
  await serve(sendOf(2));
  await group.pass(7_000);
  await serve(sendOf(1, { topic: 'later', delayMs: 600_000 }));
  await group.pass(100);
  match(
    (await textsOf(scene)).join(),
    /^n4 is silent and lacks 3 messages \(7\.\d s\),n5 has every/,
  );
  equal((await standbyCheckOf(scene))?.verdict, 'warning');

  await replaceLeader(scene);
  await group.pass(100);
  match(
    (await textsOf(scene)).join(),
    /^n4 is silent and lacks at most 3 messages \(.*,n5 has every/,
  );
  scene.cutRegions();
  await group.pass(3_000);
  equal((await standbyCheckOf(scene))?.verdict, 'failed');
  group.network.heal();
  await group.allApplied();
  await group.pass(100);
  deepEqual(await textsOf(scene), ['n4 has every message', 'n5 has every message']);
  await scene.close();
});

test('of many sends at once, exactly as many are stored as the bound has room for', async () => {
  const scene = await bounded(10);
  const { begin, group, serve } = scene;
  scene.cutRegions();
  const sends = Array.from({ length: 25 }, () => sendOf(1));
  const results = await group.outcomeOf(Promise.allSettled(sends.map(begin)));
  equal(results.filter(({ status }) => status === 'fulfilled').length, 10);
  await rejects(serve(sendOf(1)), {
    ...REFUSED,
    message: /lacks up to 10 .* standby-lag-max is 10/,
  });
  const again = await serve(sends[0]!);
  ok(again.kind === 'sent' && again.receipts[0]?.duplicate, 'a retry gets its receipt');
  match((await standbyCheckOf(scene))?.observed ?? '', /sends are refused$/);
  group.network.heal();
  await group.allApplied();
  await group.settle();
  await serve(sendOf(10));
  await rejects(serve(sendOf(11)), { ...REFUSED, message: /Send smaller batches/ });
  await scene.close();
});

test('batches, drafts, held messages and imports count, and are refused whole', async () => {
  const scene = await bounded(10);
  const { serve } = scene;
  scene.cutRegions();
  const delayed = () => sendOf(1, { topic: 'later', delayMs: 600_000 });
  const half = () => sendOf(1, { topic: 'halves', isTransactional: true });
  const kinds = [() => sendOf(2), () => draftsOf(sendOf(2))!, delayed, half];
  for (const kind of kinds) await serve(kind());
  await serve(importOf(0, 3));
  equal((await reportOf(scene)).members[0]?.lagMessages, 9);
  for (const request of [sendOf(2), draftsOf(sendOf(2))!, importOf(3, 2)])
    await rejects(serve(request), REFUSED);
  await serve(sendOf(1));
  for (const request of [delayed(), half(), importOf(3, 1)]) await rejects(serve(request), REFUSED);
  const plain = await serve({ ...draftsOf(sendOf(1))!, sends: [] });
  ok(plain.kind === 'draftsSent');
  equal(plain.outcomes[0]?.failure, 'standbyBehind');
  equal((await reportOf(scene)).members[0]?.lagMessages, 10);
  await scene.close();
});

test('the best standby counts, and a new leader has the room that the old one left', async () => {
  const scene = await bounded(10, [ONE, TWO]);
  const { group, serve } = scene;
  scene.cutRegions([ONE]);
  for (let round = 0; round < 3; round++) {
    await serve(sendOf(8));
    await group.pass(100);
  }
  scene.cutRegions();
  await serve(sendOf(4));
  await group.pass(2_000);
  await replaceLeader(scene);
  await rejects(serve(sendOf(7)), REFUSED);
  await serve(sendOf(6));
  await rejects(serve(sendOf(1)), REFUSED);
  await scene.close();
});

test('a send just after an election waits for the standby to answer, instead of failing', async () => {
  const scene = await bounded(10);
  const { admins, group, serve } = scene;
  for (let round = 0; round < 3; round++) {
    await serve(sendOf(8));
    await group.pass(20);
  }
  scene.cutRegions();
  await admins.kill((await group.leader()).nodeId);
  await group.leader();
  const sending = Promise.allSettled([scene.begin(sendOf(10))]);
  await group.pass(300);
  group.network.heal();
  equal((await group.outcomeOf(sending))[0].status, 'fulfilled');
  await scene.close();
});

test('under cuts and elections, the best standby never lacks more acknowledged messages than the bound', async () => {
  const countMax = 12;
  const scene = await bounded(countMax, [ONE, TWO]);
  const { group } = scene;
  const random = new Prng(38, 'standby-lag');
  const acknowledged: string[] = [];
  const lackedAt = (nodeId: typeof ONE): number => {
    const disk = Buffer.concat(group.stores.get(nodeId)!.entries.map(({ bytes }) => bytes));
    return acknowledged.filter((id) => !disk.includes(id)).length;
  };
  const seen = { worstCount: 0, refusedCount: 0 };
  const sending: Promise<void>[] = [];
  for (let step = 0; step < 400; step++) {
    const dice = random.nextU32() % 40;
    if (dice === 0) await replaceLeader(scene);
    else if (dice < 4) scene.cutRegions(dice === 1 ? [ONE] : [ONE, TWO]);
    else if (dice < 7) group.network.heal();
    else if (dice < 12) await group.pass(200);
    else if (group.serving !== null) {
      const messages = sendOf(1 + (dice % 3)).messages.map((message, at) => ({
        ...message,
        messageId: `id-${step}-${at}-end`,
      }));
      const onSent = (): void => {
        acknowledged.push(...messages.map(({ messageId }) => messageId));
        seen.worstCount = Math.max(seen.worstCount, Math.min(lackedAt(ONE), lackedAt(TWO)));
      };
      sending.push(
        scene.begin({ kind: 'send', messages }).then(onSent, (error: unknown) => {
          if (error instanceof BrokerError && error.code === 'standbyBehind') seen.refusedCount++;
          else if (!(error instanceof LeadershipLost)) throw error;
        }),
      );
      if (dice % 2 === 0) await group.turn();
    }
  }
  await group.outcomeOf(Promise.all(sending));
  equal(seen.worstCount, countMax);
  ok(seen.refusedCount > 0 && acknowledged.length > 5 * countMax, JSON.stringify(seen));
  await scene.close();
});

test('a standby that is far behind is counted from the disk while it catches up', async () => {
  const scene = await openStandbyScene([ONE], { segmentSizeBytes: 8 * MIB });
  const { group, serve } = scene;
  scene.cutRegions();
  const count = 100;
  for (let at = 0; at < count; at++) await serve(sendOf(1, { body: new Uint8Array(512 * KIB) }));
  const stored = () =>
    group.stores.get(ONE)!.entries.filter(({ bytes }) => bytes.length > 512 * KIB);
  group.network.heal();
  const { replica } = await group.leader();
  const matchIndex = () =>
    replica.status().peers.find(({ nodeId }) => nodeId === ONE)?.matchIndex ?? 0;
  while (stored().length < 3 || matchIndex() < stored()[2]!.desc.index) await group.turn();
  scene.cutRegions();
  await group.pass(2 * STANDBYS.pollPeriodMs);
  const hadCount = stored().filter(({ desc }) => desc.index <= matchIndex()).length;
  ok(hadCount < count / 2, 'its last entry is old');
  const [member] = (await reportOf(scene)).members;
  deepEqual([member?.lagMessages, member?.isExact], [count - hadCount, true]);
  await scene.close();
});

test('a dead standby delays retention for the grace period only, and returns by a snapshot', async () => {
  const snapshotLimits = { memberGraceMs: 60_000 };
  const scene = await openStandbyScene([ONE], { retentionMs: 5_000, snapshotLimits });
  const { admins, group, serve } = scene;
  await serve(sendOf(1));
  await group.allApplied();
  await admins.kill(ONE);
  for (let at = 0; at < 20; at++) await serve(sendOf(1, { body: new Uint8Array(16 * KIB) }));
  const firstIndexes = () => MAIN.map((nodeId) => group.node(nodeId).replica.status().firstIndex);
  await group.pass(40_000);
  deepEqual(firstIndexes(), [1, 1, 1]);
  await group.until('the log is cut', () => firstIndexes().every((index) => index > 1));
  equal((await reportOf(scene)).members[0]?.lagMessages, 20);
  await admins.start(ONE);
  await group.allApplied();
  await group.pass(100);
  equal(group.node(ONE).replica.metrics().snapshots?.installed, 1);
  deepEqual(await textsOf(scene), ['n4 has every message']);
  // The leader goes on writing, and digests are equal only at the same index.
  await group.allApplied();
  equal(group.node(ONE).replica.state.digest(), (await group.leader()).replica.state.digest());
  await scene.close();
});
