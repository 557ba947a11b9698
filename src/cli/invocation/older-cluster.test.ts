import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { BrokerCallFailure } from '../../client/call-client.ts';
import type { AdminCall, AdminReply } from '../../protocol/admin/admin.ts';
import { SERVED_LEVEL_MIN } from '../../protocol/level-of.ts';
import { CliError } from './cli-error.ts';
import { CLI_EXIT } from './exit-codes.ts';
import { OlderClusterGuard } from './older-cluster.ts';

const [OLD, SERVED, NEXT] = [SERVED_LEVEL_MIN - 1, SERVED_LEVEL_MIN, SERVED_LEVEL_MIN + 1];

/** A number that is absent is refused. */
interface Node {
  ownLevel?: number;
  groupLevel?: number;
  levelMax?: number;
  isDown?: boolean;
}

function guarded(node: Node) {
  const heard: string[] = [];
  let openCount = 0;
  const replyTo = async ({ request: { kind }, stale }: AdminCall): Promise<AdminReply> => {
    heard.push(kind);
    if (node.isDown) throw new BrokerCallFailure('unreachable', 'down');
    const ofMembers = stale ? node.ownLevel : node.groupLevel;
    const level = kind === 'health' ? node.levelMax : ofMembers;
    if (level === undefined) return { kind: 'failure', code: 'forbidden', message: 'no' };
    const health = { version: `0.${level}.0`, featureLevelMax: level };
    const response = { kind, report: { featureLevel: level }, health };
    return { kind: 'answer', response } as unknown as AdminReply;
  };
  const guard = new OlderClusterGuard(() => {
    openCount++;
    return { call: replyTo, close: () => void openCount-- };
  });
  const client = guard.around('n1:1', {
    call: async ({ request }) => void heard.push(request.kind),
    close: () => {},
  });
  const call = (kind: 'send' | 'drain' | 'status' | 'finalizeFeatures') =>
    client.call({ remainingMs: 1_000, request: { kind } }, new AbortController().signal);
  return { heard, call, openCount: () => openCount };
}

test('a node at the served level is asked once, and calls keep their order', async () => {
  const { heard, call, openCount } = guarded({ ownLevel: SERVED });
  await Promise.all([call('send'), call('drain')]);
  await call('send');
  deepEqual(heard, ['members', 'send', 'drain', 'send']);
  equal(openCount(), 0);
});

for (const [name, program, advice] of [
  ['an earlier release', { levelMax: OLD }, /^stop all nodes/],
  ['the release before, below its level', { levelMax: SERVED }, /^run .*--finalize.*node by node/],
  ['a release that the user may not ask for', {}, /^if .*node by node.*otherwise stop all/],
] as const) {
  test(`${name} gets no call but those that raise its level`, async () => {
    const { heard, call } = guarded({ ownLevel: OLD, groupLevel: OLD, ...program });
    await rejects(call('send'), (error) => {
      ok(error instanceof CliError);
      equal(error.exit, CLI_EXIT.refused);
      match(error.todo ?? '', advice);
      return true;
    });
    await call('status');
    await call('finalizeFeatures');
    deepEqual(heard, ['members', 'members', 'health', 'status', 'finalizeFeatures']);
  });
}

for (const [name, node] of [
  ['is only behind its group', { ownLevel: OLD, groupLevel: SERVED, levelMax: SERVED }],
  ['has this version and migrates', { ownLevel: OLD, groupLevel: OLD, levelMax: NEXT }],
  ['refuses the question', {}],
] as const) {
  test(`a node that ${name} gets the call`, async () => {
    const { heard, call } = guarded(node);
    await call('send');
    equal(heard.at(-1), 'send');
  });
}

test('a node that was down or has refused is asked again', async () => {
  const node: Node = { isDown: true };
  const { call } = guarded(node);
  await rejects(call('send'), BrokerCallFailure);
  node.isDown = false;
  await call('send');
  Object.assign(node, { ownLevel: OLD, groupLevel: OLD });
  await rejects(call('send'), CliError);
});
