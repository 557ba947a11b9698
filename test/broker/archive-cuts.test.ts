/** The cuts of several broker groups at one moment. */
import { deepEqual, equal, ok, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { agreedCuts, endsOfTakenHolds } from '../../src/store/archive/read/links.ts';
import { cutsAt, extentOf } from '../../src/store/archive/read/moment.ts';
import { recordsOf } from '../../src/store/state/features/records.ts';
import { MemoryObjectStore } from '../memory/memory-object-store.ts';
import { ArchiveScene } from './archive-scene.ts';
import { type BrokerGroup, openGroups } from './groups-fixture.ts';

function indexOf({ replica }: BrokerGroup, kind: string): number {
  const has = ({ payload, type }: (typeof replica.applied)[number]) =>
    type === 'data' &&
    [...recordsOf(payload)].some((each) => each.kind === 'command' && each.command.kind === kind);
  return replica.applied.findLast(has)!.index;
}

/** A delayed message is held at a. Its queue moves to b, and it is passed on. */
async function openPassed(t: TestContext) {
  const { groups, a, b, c, clock } = await openGroups(t);
  await groups.createFixed([a]);
  const scene = new ArchiveScene(new MemoryObjectStore());
  await scene.capture(a, b, c);
  await clock.advanceSettling(100);
  await c.produce({ messageId: 'held', delayMs: 1_000 });
  await clock.advanceSettling(100);
  await groups.move(0, b);
  const movedMs = clock.wallMs();
  await clock.advanceSettling(2_000);
  await scene.capture(a, b, c);
  const archive = await scene.open();
  const extent = await extentOf(archive);
  /** As if the clock of each were off, so that it is cut at its own time. */
  const cutsOf = async (ofA: number, ofB: number) => {
    const wanted = new Map([
      ...(await cutsAt(archive, extent, ofA, 'broker-a')),
      ...(await cutsAt(archive, extent, ofB, 'broker-b')),
    ]);
    const cuts = await agreedCuts(archive, wanted, ofA);
    return { cuts, indexes: [...cuts.values()].map(({ position }) => position.index) };
  };
  return { a, b, archive, extent, movedMs, endMs: clock.wallMs(), cutsOf };
}

test('a seal, which has no time, is in the cut if its adoption is', async (t) => {
  const { a, b, archive, cutsOf, extent, movedMs } = await openPassed(t);
  const [alone] = (await cutsAt(archive, extent, movedMs, 'broker-a')).values();
  ok(alone!.position.index < indexOf(a, 'queueSeal'));
  deepEqual((await cutsOf(movedMs, movedMs)).indexes, [
    indexOf(a, 'queueSeal'),
    indexOf(b, 'queueAdopt'),
  ]);
});

test('whatever the clocks say, no cut has an adoption without its seal, or a passed message without its hold', async (t) => {
  const { a, b, cutsOf, endMs, movedMs } = await openPassed(t);
  const timesMs = [movedMs - 150, movedMs - 50, movedMs, movedMs + 500, movedMs + 1_500, endMs];
  for (const ofA of timesMs) {
    for (const ofB of timesMs) {
      const [atA = 0, atB = 0] = (await cutsOf(ofA, ofB)).indexes;
      ok(atB < indexOf(b, 'queueAdopt') || atA >= indexOf(a, 'queueSeal'), `${ofA} ${ofB}`);
      ok(atB < indexOf(b, 'inboundAdvance') || atA >= indexOf(a, 'holdOutbound'), `${ofA} ${ofB}`);
    }
  }
});

test('a hold that its receiver has taken is ended in the restored log of its sender', async (t) => {
  const { a, archive, cutsOf, endMs, movedMs } = await openPassed(t);
  const endedAt = async (ofB: number, index: number) => {
    const { cuts } = await cutsOf(endMs, ofB);
    const own = cuts.get('broker-a')!;
    const cut = { ...own, position: { ...own.position, index: index as never } };
    return (await endsOfTakenHolds(archive, cuts, cut, 0)).flatMap((each) =>
      each.kind === 'holdEnd' ? each.holds : [],
    ).length;
  };
  const waiting = indexOf(a, 'holdOutbound');
  deepEqual(
    [
      await endedAt(endMs, waiting),
      await endedAt(movedMs, waiting),
      await endedAt(endMs, a.replica.state.appliedIndex),
    ],
    [1, 0, 0],
  );
});

test('a time that one broker group does not reach is refused, and names its end', async (t) => {
  const { archive, endMs, extent, movedMs } = await openPassed(t);
  equal((await cutsAt(archive, extent, endMs, null)).size, 3);
  await rejects(cutsAt(archive, extent, endMs + 1, null), /has broker-. only until/);
  await rejects(cutsAt(archive, extent, movedMs - 60_000, null), /cannot restore/);
});
