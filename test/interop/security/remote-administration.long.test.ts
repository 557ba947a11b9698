/** Brokers without identities on separate machines, and an outsider on another (ADR-12). */
import { match } from 'node:assert/strict';
import { test } from 'node:test';
import { whyNoContainers } from '../helpers/containers.ts';
import { type Owner, owning } from '../helpers/owner.ts';
import { Site } from '../helpers/site.ts';

const skip = whyNoContainers() ?? false;
const [OTHER_GROUP, OUTSIDER] = [4, 5];
const NAMESRV = '10.0.0.1:9876';
const REFUSED = /Administration\s+from\s+10\.0\.0\.5\s+is\s+refused/;

/** Group broker-a on machines 1 to 3, and broker-b on machine 4. */
async function twoGroups(owner: Owner, initFlags = '') {
  const site = await Site.open(owner);
  Object.assign(site.variables, {
    MQ_RAFT_NAMESRV: NAMESRV,
    MQ_RAFT_BROKER_SEGMENT_SIZE_BYTES: '8388608',
  });
  const init = `mq-raft init --access-mode off ${initFlags} --cluster-id c --namesrv ${NAMESRV} --voters`;
  await site.run(1, `${init} n1=10.0.0.1:10912,n2=mq2.example.com:10912,n3=10.0.0.3:10912`);
  await site.run(1, `${init} n4=mq4.example.com:10912 --group-id broker-b`);
  // Machine 3 connects from an address that it does not advertise.
  await site.run(
    3,
    'ip addr add 10.0.0.33/24 dev eth0 && ip route replace 10.0.0.0/24 dev eth0 src 10.0.0.33',
  );
  await site.serve(1, `mq-raft-namesrv --listen ${NAMESRV} --access-mode off`);
  const [first] = await Promise.all(
    [1, 2, 3, 4].map((n) => site.serve(n, `mq-raft-broker --config n${n}.yaml`)),
  );
  await site.until(1, 'mq-raft topic create orders && mq-raft group create billing --backoff 1s');
  return { site, log: first?.stdout ?? '' };
}

/** At least two of the members have to forward to the leader. */
async function brokersAdminister(site: Site): Promise<void> {
  for (const n of [1, 2, 3])
    await site.run(n, `mq-raft group set billing --attempts ${n} --endpoints 127.0.0.1:10912`);
  await site.run(OTHER_GROUP, 'mq-raft group set billing --attempts 9 --endpoints 10.0.0.2:10912');
}

test('with access-mode off, an outsider can only use messages and read status', { skip }, () =>
  owning(async (owner) => {
    const { site, log } = await twoGroups(owner);
    match(log, /poses as a broker/);
    const groupA = '--endpoints 10.0.0.1:10912,10.0.0.2:10912,10.0.0.3:10912';
    for (const words of [
      'topic create old --queues 2',
      'topic set orders --min-retention 1h',
      'topic delete orders --yes',
      'topic purge orders --yes',
      'drain n2 --yes',
      'backup copy',
      'user add mallory --super',
    ])
      match(await site.run(OUTSIDER, `! mq-raft ${words} ${groupA}`), REFUSED);
    await site.run(OUTSIDER, `mq-raft status ${groupA} && mq-raft send orders hello`);
    match(await site.run(OUTSIDER, 'mq-raft consume orders --group billing --max 1'), /hello/);
    await brokersAdminister(site);
    await site.run(3, `mq-raft backup copy --node 10.0.0.2:10912 ${groupA}`);
    // The other group does not know this leader's address, and must still confirm the deletion.
    await site.run(1, `mq-raft transfer n3 ${groupA}`);
    await site.run(1, `mq-raft topic delete orders --yes ${groupA}`);

    const unchosen = `sed /^access-mode/d n4.yaml > new.yaml && ! mq-raft-broker --config new.yaml --dir new`;
    match(await site.run(OUTSIDER, unchosen), /until\s+access-mode\s+is\s+chosen/);
  }),
);

test('init --admin-from admits a network', { skip }, () =>
  owning(async (owner) => {
    const { site } = await twoGroups(owner, '--admin-from 10.0.0.5');
    await site.run(OUTSIDER, 'mq-raft topic create old && mq-raft topic delete old --yes');
    await brokersAdminister(site);
  }),
);
