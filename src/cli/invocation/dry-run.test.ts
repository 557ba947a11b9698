import { equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { openBroker } from '../../../test/broker/broker-fixture.ts';
import { ClusterTerminal } from '../../../test/cli/cluster-terminal.ts';

test('a dry run writes nothing, and ends with the exit code of the real run', async () => {
  const broker = await openBroker();
  const { state } = broker.replica;
  const terminal = new ClusterTerminal(broker);
  const check = async (line: string, told: RegExp): Promise<void> => {
    const { appliedIndex } = state;
    const exit = await terminal.run(...line.split(' '), '--dry-run');
    match(terminal.stdout.text + terminal.stderr.text, told);
    equal(state.appliedIndex, appliedIndex, line);
    equal(await terminal.run(...line.split(' ')), exit, line);
  };
  await check('topic create t', /would create topic t with 8 queues/);
  await check('topic create t -o json', /"change":null/);
  await check('topic create t --queues 9', /so that it has 9 queues/);
  await check('topic create t --queues 2', /9 or more/);
  await check('topic create a.b', /characters/);
  await check('user rotate bob', /no user/);
  await check('user add bob', /^would add user bob\ndry run: nothing was changed\n$/);
  await check('user rotate bob', /would replace the secret/);
  await check('user set bob --disable', /would disable user bob/);
  await check('acl allow --user bob --topic t --action pub,sub', /allow pub, sub on topic t/);
  await check('acl deny --user bob --topic t --action pub --from x', /neither an address/);
  await check('acl delete --user bob --topic t --action sub', /remove .*: allow sub on/);
  await check('user delete bob', /with 1 rule/);
  const [receipt] = await broker.send({ topic: 't', deliverAtMs: broker.clock.wallMs() + 60_000 });
  ok(receipt?.recallHandle);
  await check(`message recall t ${receipt.recallHandle}`, /would recall message/);
});
