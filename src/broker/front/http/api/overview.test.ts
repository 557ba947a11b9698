import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../../../test/memory/manual-clock.ts';
import { questionHandlers } from './questions.ts';
import { SharedAnswers } from './shared-answers.ts';

test('a lost broker group is shown without waiting for lists, or for its nodes', async () => {
  const clock = new ManualClock();
  const node = { nodeId: 'n1', raft: 'n1:1', grpc: null, http: null, report: null, why: 'gone' };
  const groups = [
    { cluster: 'shop', group: 'a', leader: 'n0', nodes: [] },
    { cluster: 'shop', group: 'b', leader: null, nodes: [node] },
  ];
  const never = () => new Promise(() => undefined);
  const status = async () => ({ groups, nameServers: [] });
  const sources = { clock, status, administer: never, cluster: { ask: never, askAll: never } };
  const { overview } = questionHandlers(sources as never, new SharedAnswers(clock));
  const [, lost] = (await overview({}, null as never)).groups;
  deepEqual([lost?.leader, lost?.nodes[0]?.state], [null, 'unreachable']);
});
