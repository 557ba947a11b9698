/** The pages about the drill and about standbys, on `mq-raft dev --standby 3`. */
import { equal, match, ok, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { Producer } from 'rocketmq-client-nodejs';
import { blocksRunBy, localShell, runBlock } from '../../docs/run-blocks.ts';
import { LONG_BODY_TIMEOUT_MS, type Owner, owning } from '../helpers/owner.ts';
import { quietLogger } from '../helpers/quiet-client.ts';
import { openSender } from '../helpers/secured-sender.ts';
import { waitFor } from '../helpers/test-cluster.ts';
import { TwoRegions } from '../helpers/two-regions.ts';

const BOUND = 5;

test('the drill works as its page says, also after a restart, and the bound stops sends', () =>
  owning(async (owner) => {
    const regions = await TwoRegions.start(owner);
    const shell = localShell(owner, regions.cwd);
    const transcriptOf = async (page: string): Promise<string> => {
      let transcript = '';
      for (const block of blocksRunBy(import.meta.url, page))
        transcript += await runBlock(shell, page, block);
      return transcript;
    };
    const drill = await transcriptOf('docs/operations/drill.md');
    match(drill, /done: region standby votes[\s\S]*s\d +LEADER[\s\S]*done: region main votes/);
    match(drill, /--max 2\n[\s\S]*before the switch/);
    match(drill, /--max 2\n[\s\S]*after the switch/);
    match(
      await transcriptOf('docs/operations/standby.md'),
      /the most current one may lag by 10000 messages/,
    );

    await shell('mq-raft site switch-over --to standby --yes');
    await regions.restart();
    equal(regions.dev.leader.region, 'standby');
    await checkBound(owner, regions);
  }, LONG_BODY_TIMEOUT_MS));

/** Region `main` stands by. */
async function checkBound(owner: Owner, regions: TwoRegions): Promise<void> {
  const shell = localShell(owner, regions.cwd);
  const standbyOf = async () =>
    JSON.parse(await shell('mq-raft status -o json 2>/dev/null')).groups[0].standby;
  const forwarder = regions.nodesIn('main')[0]!;
  await shell(`mq-raft send drill forwarded --endpoints ${forwarder.raft}`);
  await shell(`mq-raft site set --standby-lag-max ${BOUND} --yes`);
  await waitFor('no lag', async () => (await standbyOf()).members[0].lagMessages === '0' || null);
  await regions.kill(regions.nodesIn('main'));

  const { grpc, remoting, http } = regions.dev.leader;
  const logger = quietLogger as never;
  const producer = new Producer({ endpoints: grpc, topic: 'drill', namespace: '', logger });
  await producer.startup();
  owner.after(() => producer.shutdown());
  const send = () => producer.send({ topic: 'drill', body: Buffer.from('pay') });
  for (let count = 0; count < BOUND; count++) await send();
  await rejects(send(), /standby-lag-max is 5/);
  const classic = openSender('remoting', remoting!, {
    topic: 'drill',
    tls: null,
    credentials: null,
  });
  owner.after(async () => classic.close());
  match((await classic.send()) ?? '', /standby-lag-max is 5/);

  const { isRefusingSends, members } = await standbyOf();
  ok(isRefusingSends);
  equal(members[0].lagMessages, String(BOUND));
  match(await shell('mq-raft check', 8), /sends\s+are\s+refused/);
  const metrics = await (await fetch(`http://${http}/metrics`)).text();
  match(metrics, /^mqraft_standby_lag_messages\{peer="n1",region="main"\} 5$/m);
  match(metrics, /^mqraft_raft_peers 2$/m);
  await shell('mq-raft site set --standby-lag-max off --yes');
  await send();
}
