/** Short cells that need more of the machine, and a run that is killed: it leaves nothing behind. */
import { deepEqual, equal, match, notDeepEqual, ok } from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { canaryNamed, runOf } from './canaries/cases.ts';
import { lookAtMachine } from './harness/machine.ts';
import { tryRun } from './harness/shell.ts';
import { removeLeftovers, Slot } from './harness/slot.ts';
import { readEvidence } from './history/evidence.ts';
import type { Step } from './nemesis/step.ts';
import { anomaliesOf, cell, leader } from './smoke-cell.ts';

const MAIN = fileURLToPath(new URL('./main.js', import.meta.url));
const machine = await lookAtMachine();

suite('fault suite', { timeout: 280_000 }, () => {
  let folder = '';
  before(() => {
    folder = mkdtempSync(join(tmpdir(), 'mq-raft-jepsen-smoke-'));
  });
  after(() => rmSync(folder, { recursive: true, force: true }));

  test('power cuts and rot', { skip: machine.powerCut ?? false }, async () => {
    const rot: Step = {
      kind: 'damageLog',
      target: { pick: 'follower', nth: 0 },
      damage: 'bitFlip',
      isHelix: false,
      salt: 3,
      downMs: 200,
    };
    const options = cell(
      [
        [1_500, { kind: 'powerCut', target: { pick: 'all' }, downMs: 200, staggerMs: 100 }],
        [5_500, rot],
      ],
      { workloads: ['queue', 'idempotent'], seconds: 8 },
    );
    deepEqual(await anomaliesOf(options, folder), []);
    equal(readEvidence(folder).faults.filter(({ skipped }) => skipped === null).length, 2);
  });

  test('overload', async () => {
    const options = cell([[1_000, { kind: 'overload', multiple: 5, lastsMs: 12_000 }]], {
      workloads: ['queue', 'ordered'],
      seconds: 20,
    });
    deepEqual(await anomaliesOf(options, folder), []);
    match(readEvidence(folder).faults[0]?.note ?? '', /refused [1-9]/);
  });

  test('rot in a different place of every running node', async () => {
    const rot = { kind: 'damageLog', damage: 'bitFlip', isHelix: true, isLive: true } as const;
    const step: Step = { ...rot, target: { pick: 'all' }, salt: 3, downMs: 200 };
    const options = cell([[4_000, step]], { workloads: ['queue', 'large'], seconds: 6 });
    deepEqual(await anomaliesOf(options, folder), []);
    equal(readEvidence(folder).faults.filter(({ skipped }) => skipped === null).length, 1);
  });

  test('a planted bug is found: a message that is sent again is stored again', async () => {
    const { finds } = canaryNamed('resend-is-new');
    const found = await anomaliesOf(runOf(canaryNamed('resend-is-new'), true), folder);
    ok(
      found.some((kind) => finds.includes(kind)),
      found.join(', '),
    );
  });

  test('behind relays, where there are no namespaces', async () => {
    const options = cell(
      [[1_500, { kind: 'partition', shape: 'isolate', target: leader, lastsMs: 2_500 }]],
      { network: 'proxies', seconds: 6 },
    );
    deepEqual(await anomaliesOf(options, folder), []);
  });

  test('a run that is killed leaves nothing behind once the next one has looked', async () => {
    const before = Slot.all().map(({ number }) => number);
    const args = ['--nemesis', 'none', '--seconds', '60', '--out', join(folder, 'killed')];
    const child = spawn(process.execPath, [MAIN, ...args], { stdio: 'ignore' });
    const newSlots = () => Slot.all().filter(({ number }) => !before.includes(number));
    const pidsOf = (slot: Slot): readonly number[] =>
      existsSync(join(slot.folder, 'pids'))
        ? readFileSync(join(slot.folder, 'pids'), 'utf8').trim().split('\n').map(Number.parseFloat)
        : [];
    const deadlineAtMs = performance.now() + 60_000;
    while (newSlots().every((slot) => pidsOf(slot).length < 5)) {
      ok(performance.now() < deadlineAtMs, 'five processes run in time');
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
    const slots = newSlots();
    const pids = slots.flatMap(pidsOf);
    // A paused process does not see that its parent is gone.
    process.kill(pids.at(-1)!, 'SIGSTOP');
    const ended = new Promise((resolve) => child.once('exit', resolve));
    child.kill('SIGKILL');
    await ended;
    equal(await removeLeftovers(), slots.length);
    deepEqual(newSlots(), []);
    for (const pid of pids) {
      const path = `/proc/${pid}/stat`;
      const state = existsSync(path) ? / ([A-Z]) /.exec(readFileSync(path, 'utf8'))?.[1] : null;
      ok(state === null || state === 'Z', `process ${pid} is gone`);
    }
    const mounts = existsSync('/proc/mounts') ? readFileSync('/proc/mounts', 'utf8') : '';
    for (const slot of slots) {
      ok(!mounts.includes(`${slot.folder}/`));
      equal(await tryRun('ip', 'link', 'show', slot.bridge), false);
    }
    notDeepEqual(pids, []);
  });
});
