/** A member beyond a link with a rate and a round trip, in virtual time, so that the load of the machine changes nothing. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KIB, MIB } from '../../src/base/sizes.ts';
import { advance, NodeId } from '../../src/base/units.ts';
import type { Clock } from '../../src/io/clock.ts';
import { INFLIGHT_COUNT_MAX, INFLIGHT_SIZE_BYTES_MAX } from '../../src/raft/limits.ts';
import type { Member } from '../../src/raft/membership.ts';
import type { CommitLog, StoredEntry } from '../../src/store/log/commit-log.ts';
import { type LineShape, LongLine } from '../memory/long-line.ts';
import { expire, nextOffset, raiseToLevel3, storedOf } from './group-views.ts';
import { messageProposal, ReplicaGroup, type RunningNode } from './replica-group.ts';

const FAR = NodeId('far');
const MBIT = 1e6 / 8;
const HOUR_MS = 3_600_000;
const LARGE_BYTES = 500 * KIB;
const READ_MS = 2;
const SEND_PAUSE_MS = 20;
/** The pace of catch-up learns the usual latency of sends in this time, or that there are none. */
const CALM_MS = 1_200;
const WAIT_MS_MAX = 20_000;
const STANDBY = { region: 'west', isStandby: true } as const;

/** A group whose disks sync once in a millisecond, and whose leader takes time to read old entries. */
class Sites {
  readonly group: ReplicaGroup;
  readonly leader: RunningNode;
  readonly #lines: LongLine[] = [];
  /** Its writes stay pending. */
  stalled: NodeId | null = null;

  private constructor(group: ReplicaGroup, leader: RunningNode) {
    this.group = group;
    this.leader = leader;
  }

  /** @param far null: the group has only its voters */
  static async start(size: number, far: Partial<Member> | null): Promise<Sites> {
    const group = await ReplicaGroup.started({ size, segmentSizeBytes: 8 * MIB });
    await raiseToLevel3(group);
    const leader = await group.leader();
    const { members } = leader.replica.status().membership.membership;
    await group.change(
      ...members.map(
        (each) => ({ kind: 'describe', member: { ...each, region: 'east' } }) as const,
      ),
    );
    if (far !== null) {
      const member = {
        nodeId: FAR,
        storeUuid: null,
        raftAddress: 'far:10912',
        priority: 0,
        ...far,
      };
      await group.change({ kind: 'addLearner', member });
      await group.startJoiner(FAR);
      await group.pinned();
    }
    readSlowly(leader.log, group.clock);
    return new Sites(group, leader);
  }

  /** @returns the direction away from the leader */
  link(to: NodeId, shape: LineShape): LongLine {
    const { clock, network } = this.group;
    const [there, back] = [new LongLine(clock, shape), new LongLine(clock, shape)];
    network.lay(this.leader.nodeId, to, there);
    network.lay(to, this.leader.nodeId, back);
    this.#lines.push(there, back);
    return there;
  }

  /** @returns how long it took */
  async until(what: string, isSo: () => boolean): Promise<number> {
    const { clock, running } = this.group;
    const sinceMs = clock.monotonicMs();
    while (!isSo()) {
      assert.ok(clock.monotonicMs() - sinceMs < WAIT_MS_MAX, `Never happened: ${what}`);
      for (const { nodeId, log } of running.values()) if (nodeId !== this.stalled) log.release();
      await Promise.resolve();
      for (const { log } of running.values()) log.holding = true;
      clock.advance(1);
      await this.group.settle();
    }
    return clock.monotonicMs() - sinceMs;
  }

  /** @returns its latency */
  send(bodySizeBytes: number): Promise<number> {
    let isStored = false;
    const proposal = messageProposal(nextOffset(this.leader), { bodySizeBytes });
    const storing = this.leader.replica.propose(proposal).then((outcome) => {
      isStored = storedOf(outcome).length === 1;
    });
    return Promise.all([this.until('a send', () => isStored), storing]).then(([ms]) => ms);
  }

  async sendUntil(what: string, isSo: () => boolean): Promise<void> {
    const { clock } = this.group;
    const sinceMs = clock.monotonicMs();
    while (!isSo()) {
      assert.ok(clock.monotonicMs() - sinceMs < WAIT_MS_MAX, `Never happened: ${what}`);
      await this.send(KIB);
      const nextAtMs = clock.monotonicMs() + SEND_PAUSE_MS;
      await this.until('the next send', () => isSo() || clock.monotonicMs() >= nextAtMs);
    }
  }

  /** Total size of the entries that the far member has on disk. */
  get farBytes(): number {
    const { entries } = this.group.stores.get(FAR)!; // it has joined
    return entries.reduce((sum, { bytes }) => sum + bytes.length, 0);
  }

  get isFarLevel(): boolean {
    const { appliedIndex } = this.group.node(FAR).replica.status();
    return appliedIndex === this.leader.replica.status().lastIndex;
  }

  async stop(): Promise<void> {
    for (const { log } of this.group.running.values()) log.release();
    for (const nodeId of [...this.group.running.keys()]) {
      assert.deepEqual(this.group.node(nodeId).failures, []);
    }
    const stopping = Promise.all([...this.group.running.keys()].map((id) => this.group.stop(id)));
    await this.group.clock.advanceSettling(READ_MS);
    await stopping;
    for (const line of this.#lines) line.clear();
  }
}

/** As on a disk, one read takes time and brings as many entries as fit. */
function readSlowly(log: CommitLog, clock: Clock): void {
  const readEntries = log.readEntries.bind(log);
  log.readEntries = async (from, to, sizeBytesMax) => {
    await new Promise<void>((resolve) => clock.setTimer(READ_MS, resolve));
    const entries: StoredEntry[] = [];
    for (let at = from, sizeBytes = 0; at <= to; at = advance(at, 1)) {
      const entry = (await readEntries(at, at, 0))[0]!; // one was asked for
      sizeBytes += entry.bytes.length;
      if (at > from && sizeBytes > sizeBytesMax) break;
      entries.push(entry);
    }
    return entries;
  };
}

const LINKS = [
  { who: 'a standby', far: STANDBY, mbit: 1_000, roundTripMs: 100, isSending: true },
  { who: 'a standby', far: STANDBY, mbit: 100, roundTripMs: 300, isSending: false },
  { who: 'another region', far: { region: 'west' }, mbit: 300, roundTripMs: 300, isSending: true },
];

for (const { who, far, mbit, roundTripMs, isSending } of LINKS) {
  const beside = isSending ? ', beside live sends' : '';
  test(`${who} fills ${mbit} Mbit/s at a round trip of ${roundTripMs} ms${beside}`, async (t) => {
    const sites = await Sites.start(1, far);
    const bytesPerSecond = mbit * MBIT;
    await sites.group.stop(FAR);
    const backlogBytes = 3 * INFLIGHT_SIZE_BYTES_MAX;
    for (let sent = 0; sent < backlogBytes; sent += LARGE_BYTES) await sites.send(LARGE_BYTES);
    sites.leader.log.cachedCount = 8;
    const line = sites.link(FAR, { delayMs: roundTripMs / 2, bytesPerSecond });
    const { clock } = sites.group;
    const until = (isSending ? sites.sendUntil : sites.until).bind(sites);
    const backAtMs = clock.monotonicMs() + CALM_MS;
    await until('it returns', () => clock.monotonicMs() >= backAtMs);
    await sites.group.start(FAR);
    const untilFarHas = async (sizeBytes: number) => {
      await until('the far member has it', () => sites.farBytes >= sizeBytes);
      return { atMs: clock.monotonicMs(), sizeBytes: sites.farBytes };
    };
    // The handshake and the first probe take a round trip each.
    const from = await untilFarHas(2 * MIB);
    const to = await untilFarHas(backlogBytes);
    const share = (1000 * (to.sizeBytes - from.sizeBytes)) / (to.atMs - from.atMs) / bytesPerSecond;
    await sites.until('it has everything', () => sites.isFarLevel);
    const overhead = line.carriedBytes / sites.farBytes - 1;
    t.diagnostic(
      `${(100 * share).toFixed(0)} % of the link, ${(100 * overhead).toFixed(1)} % more`,
    );
    assert.ok(share >= 0.85, `${share} of the link`);
    assert.ok(overhead < 0.05, `${overhead} more than the log`);
    await sites.stop();
  });
}

/** More entries and more bytes than the window of a peer takes. */
async function latenciesMs(error: ((sites: Sites) => unknown) | null): Promise<number[]> {
  const sites = await Sites.start(3, error === null ? null : STANDBY);
  for (const nodeId of sites.group.nodeIds) {
    sites.link(nodeId, { delayMs: 1, bytesPerSecond: Number.POSITIVE_INFINITY });
  }
  await sites.send(1);
  await error?.(sites);
  const latencies: number[] = [];
  while (latencies.length < 1.1 * INFLIGHT_COUNT_MAX) {
    latencies.push(await sites.send(INFLIGHT_SIZE_BYTES_MAX / INFLIGHT_COUNT_MAX));
  }
  if (error !== null) assert.ok(sites.farBytes < INFLIGHT_SIZE_BYTES_MAX, 'the standby lags');
  await sites.stop();
  return latencies;
}

test('each send takes as long with a slow, a stalled or a dead standby as with none', async () => {
  const want = await latenciesMs(null);
  assert.ok(Math.min(...want) >= 2, 'a send waits for a round trip to a voter');
  const errors: Record<string, (sites: Sites) => unknown> = {
    'a slow link': (sites) => sites.link(FAR, { delayMs: 50, bytesPerSecond: 10 * MBIT }),
    'a silent link': (sites) => sites.link(FAR, { delayMs: HOUR_MS, bytesPerSecond: MBIT }),
    'a hung disk': (sites) => Object.assign(sites, { stalled: FAR }),
    'a dead process': (sites) => sites.group.kill(FAR),
  };
  for (const [name, error] of Object.entries(errors)) {
    assert.deepEqual(await latenciesMs(error), want, name);
  }
});

for (const isExpired of [false, true]) {
  const by = isExpired ? 'a snapshot, after retention has passed it' : 'the log';
  test(`an outage of three hours is caught up from ${by}, beside live sends`, async () => {
    const sites = await Sites.start(1, STANDBY);
    const { group, leader } = sites;
    group.network.cut(leader.nodeId, FAR);
    for (let minutes = 0; minutes < 180; minutes += 5) {
      await sites.send(LARGE_BYTES);
      group.clock.jump(5 * 60_000);
    }
    const { removableBefore, segments } = leader.replica.logExtent(false);
    assert.ok(removableBefore > segments.at(-1)!.firstIndex, 'it no longer delays retention');
    leader.log.release();
    const firstIndex = isExpired ? await expire(group, 2) : 1;
    await sites.until('the log is cut', () => leader.replica.status().firstIndex === firstIndex);
    leader.log.cachedCount = 8;
    sites.link(FAR, { delayMs: 50, bytesPerSecond: 1_000 * MBIT });
    group.network.heal();
    const [{ lastIndex }, { replica, events }] = [leader.replica.status(), group.node(FAR)];
    await sites.sendUntil('it catches up', () => replica.status().appliedIndex >= lastIndex);
    await sites.until('it has everything', () => sites.isFarLevel);
    assert.equal(events.filter(({ kind }) => kind === 'snapshotInstalled').length, +isExpired);
    assert.deepEqual(replica.state.digest(), leader.replica.state.digest());
    assert.deepEqual(replica.state.queueRange('t', 0), leader.replica.state.queueRange('t', 0));
    await sites.stop();
  });
}
