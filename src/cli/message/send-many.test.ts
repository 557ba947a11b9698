import { deepEqual, equal, match, notEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { openBroker } from '../../../test/broker/broker-fixture.ts';
import { ClusterTerminal } from '../../../test/cli/cluster-terminal.ts';
import { failed } from '../../../test/cli/memory-environment.ts';

test('lines go in batches and keep their order; a refused one is named after those before it', async () => {
  const fixture = await openBroker();
  const terminal = new ClusterTerminal(fixture);
  await terminal.run('topic', 'create', 't', '--queues', '1');
  const bodies = Array.from({ length: 300 }, (_, at) => `m${at}`);
  const lines = bodies.map((body, at) => JSON.stringify({ body, ...(at === 290 && { tag: '' }) }));
  terminal.inputs.set('in', [Buffer.from(`${lines.join('\n')}\n`)]);
  const sizes: number[] = [];
  terminal.intercept = (request) => {
    if (request.kind === 'send') sizes.push(request.messages.length);
    return null;
  };
  notEqual(await terminal.run('send', 't', '@in', '--each', 'json'), 0);
  match(terminal.stderr.text, /290 messages were sent before this/);
  deepEqual(sizes.slice(0, 4), [128, 128, 44, 22]);
  await terminal.run('consume', 't', '--group', 'g', '--until-empty', '-o', 'json');
  deepEqual(terminal.stdout.text.match(/(?<="body":")m\d+/g), bodies.slice(0, 290));
  equal(fixture.replica.state.queueRange('t', 0).next, 290);
});

test('a bulk send waits for a quota as advised, even beyond its timeout', async () => {
  const terminal = new ClusterTerminal(await openBroker());
  await terminal.run('topic', 'create', 't');
  const freeAtMs = terminal.clock.monotonicMs() + 3_000;
  let refusedCount = 0;
  terminal.intercept = ({ kind }) => {
    if (kind !== 'send' || terminal.clock.monotonicMs() >= freeAtMs) return null;
    refusedCount++;
    const reason = { code: 'quotaRate', values: { waitMs: '3000' } };
    return { ...failed('quotaExceeded', 'Too fast.'), reason };
  };
  equal(await terminal.run('send', 't', 'x', '--count', '5', '--timeout', '1s', '-o', 'json'), 0);
  equal(JSON.parse(terminal.stdout.text).sentCount, 5);
  ok(refusedCount <= 5);
  match(terminal.stderr.text, /slowing down/);
});
