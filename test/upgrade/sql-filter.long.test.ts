/** In a group under upgrade, a leader of the released program never takes a filter in SQL for "every message". */
import { deepEqual, equal, match, notEqual } from 'node:assert/strict';
import { suite, test } from 'node:test';
import { owning } from '../interop/helpers/owner.ts';
import { pollOnce, pollRequest, rawClient, sendRaw } from '../interop/helpers/raw-calls.ts';
import { TestCluster } from '../interop/helpers/test-cluster.ts';
import { releasedProgram, THIS_BUILD, whyNoReleasedProgram } from './released-program.ts';

const TOPIC = 'filtered';
const GROUP = 'large';
const CODE_NOT_IMPLEMENTED = 50100;

suite('SQL and the released program', { timeout: 290_000, skip: whyNoReleasedProgram() }, () => {
  test('the receive is refused, names the node to upgrade and consumes nothing', async () => {
    const { binFolder } = releasedProgram();
    await owning(async (owner) => {
      const cluster = await TestCluster.plan({
        binFolderOf: (name) => (name === 'n3' ? THIS_BUILD : binFolder),
      });
      owner.after(() => cluster.close());
      await cluster.startNameServer();
      await Promise.all(['n1', 'n2'].map((nodeId) => cluster.startNode(nodeId)));
      await cluster.leader();
      await cluster.startNode('n3');
      await cluster.converged();

      const client = rawClient(owner, cluster.node('n3').grpc);
      await sendRaw(client, TOPIC, 'a');
      const leader = await cluster.leader();
      notEqual(leader, 'n3');
      const filterExpression = { type: 2, expression: 'amount > 5' };
      const request = { ...pollRequest(TOPIC, GROUP), filterExpression };
      const refusal = await pollOnce(client, request);
      equal(refusal.code, CODE_NOT_IMPLEMENTED);
      match(refusal.sentence, new RegExp(`"${leader}" leads, and .* does not know SQL filters`));
      deepEqual(refusal.messages, []);

      const { messages } = await pollOnce(client, pollRequest(TOPIC, GROUP));
      equal(messages.length, 1);
    });
  });
});
