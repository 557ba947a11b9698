import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { openBroker, TOPIC } from '../../../test/broker/broker-fixture.ts';
import { ClusterTerminal } from '../../../test/cli/cluster-terminal.ts';
import { answered, failed } from '../../../test/cli/memory-environment.ts';

async function setUp() {
  const broker = await openBroker();
  const terminal = new ClusterTerminal(broker);
  const { state } = broker.replica;
  return {
    broker,
    terminal,
    bench: (words: string) => terminal.run('bench', ...words.split(' '), '-o', 'json'),
    result: () => JSON.parse(terminal.stdout.text),
    leftBehind: () => [...state.topics(), ...state.groups()],
  };
}

for (const [mode, want] of [
  ['produce', ['50', undefined]],
  ['consume', [undefined, '50']],
  ['end-to-end', ['50', '50']],
] as const) {
  test(`bench ${mode} handles exactly --count messages and leaves nothing behind`, async () => {
    const { bench, leftBehind, result, terminal } = await setUp();
    equal(await bench(`${mode} --count 50 --batch 7`), 0, terminal.stderr.text);
    deepEqual([result().produced?.messageCount, result().consumed?.messageCount], want);
    deepEqual(leftBehind(), []);
  });
}

test('an acknowledged message that never arrives is reported as missing', async () => {
  const { bench, result, terminal } = await setUp();
  let count = 0;
  terminal.intercept = ({ kind }) =>
    kind === 'send' && ++count === 2 ? answered({ kind: 'sent', receipts: [] }) : null;
  equal(await bench('end-to-end --count 3 --in-flight 1 --consumers 1'), 8);
  equal(result().missingCount, '1');
});

test('at a fixed rate a stall counts for every message that it delays', async () => {
  const { bench, result, terminal } = await setUp();
  const sent = answered({ kind: 'sent', receipts: [] });
  const stall = new Promise<typeof sent>((resolve) =>
    terminal.clock.setTimer(3_000, () => resolve(sent)),
  );
  terminal.intercept = ({ kind }) => (kind === 'send' ? stall : null);
  equal(await bench('produce --count 10 --rate 10 --in-flight 1'), 0);
  ok(result().produced.latencyMs.p50 > 2_000);
});

test('bench cleans up after an error and after Ctrl-C', async () => {
  const { bench, leftBehind, result, terminal } = await setUp();
  terminal.intercept = ({ kind }) => (kind === 'send' ? failed('diskFull', 'full') : null);
  equal(await bench('end-to-end --count 9'), 4);
  terminal.intercept = () => null;
  terminal.clock.setTimer(1_000, () => terminal.interruptNow());
  equal(await bench('end-to-end --rate 10'), 130);
  equal(result().missingCount, null);
  deepEqual(leftBehind(), []);
});

test('an existing topic is written to only after confirmation, and is never deleted', async () => {
  const { bench, broker, terminal } = await setUp();
  await broker.send({});
  equal(await bench(`produce ${TOPIC} --count 1`), 2);
  match(terminal.stderr.text, /needs confirmation/);
  equal(await bench(`produce ${TOPIC} --count 1 --dry-run`), 0);
  equal(await bench(`end-to-end ${TOPIC} --count 1 --yes`), 0);
  equal((await broker.receive({ batchSize: 9 })).length, 2);
});
