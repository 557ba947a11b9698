/** A second broker group joins a living production cluster by the manual, with each line that the commands print. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { commandBlocksOf } from '../../docs/pages.ts';
import { pageTests, runBlock, type Shell } from '../../docs/run-blocks.ts';
import { whyNoContainers } from '../helpers/containers.ts';
import { Site } from '../helpers/site.ts';
import { makeServers, printedLines } from '../helpers/site-servers.ts';

const PRODUCTION = 'docs/operations/production.md';
const OPERATOR = 6;
const MESSAGE_COUNT = 40;

pageTests(import.meta.url)(
  'docs/operations/groups.md',
  whyNoContainers(),
  async (owner, runNext) => {
    const site = await Site.open(owner);
    site.variables['MQ_RAFT_BROKER_SEGMENT_SIZE_BYTES'] = String(8 * 2 ** 20);
    makeServers(
      site,
      [1, 2, 3, 4, 5, 6].map((machine) => `10.0.0.${machine}`),
    );
    const run: Shell = (line, exit) => site.run(OPERATOR, line, exit);
    const until = (line: string) => site.until(OPERATOR, line);
    const [founding, firstSteps] = commandBlocksOf(readFileSync(PRODUCTION, 'utf8'));
    for (const line of printedLines(await runBlock(run, PRODUCTION, founding!)))
      await (line.startsWith('mq-raft status') ? until(line) : run(line));
    await runBlock(run, PRODUCTION, firstSteps!);

    const printed = printedLines(await runNext(run));
    equal(printed.length, 4);
    for (const line of printed.slice(0, 3)) await run(line);
    await until(`${printed[3]} | grep 'broker-b follows broker-a'`);
    await until('mq-raft status');
    await run('mq-raft topic create orders');
    await until('mq-raft topic describe orders | grep broker-b');

    // The application's user and its rule are from before the group.
    const send = 'MQ_RAFT_USER=shop MQ_RAFT_SECRET=$(cat shop.secret) mq-raft send orders';
    match(await run(`${send} first --group broker-b`), / in broker-b /);
    await run(`${send} more --count ${MESSAGE_COUNT - 1}`);
    const anonymous = 'HOME=/nonexistent mq-raft topic list --ca payments/ca/ca.crt';
    match(
      await site.run(4, `${anonymous} --endpoints 10.0.0.4:10912`, 4),
      /give your client an access key/,
    );
    const { queues } = JSON.parse(await run('mq-raft topic describe orders -o json')).topic;
    const used = (queues as { brokerGroup: string; nextOffset: string }[]).filter(
      ({ nextOffset }) => nextOffset !== '0',
    );
    deepEqual(
      new Set(used.map(({ brokerGroup }) => brokerGroup)),
      new Set(['broker-a', 'broker-b']),
    );

    await run('mq-raft topic create ledger --fixed --queues 2');
    await run('mq-raft topic move ledger --to broker-b --yes');
    match(await run('mq-raft send ledger entry --group broker-a'), / in broker-b /);
    const consumed = await run('mq-raft consume orders --group all --until-empty -o json');
    equal(consumed.match(/"body":/g)?.length, MESSAGE_COUNT);
    await run('mq-raft verify');
    await run('mq-raft backup backups/both');
    const catalogue = JSON.parse(await run('mq-raft catalogue show -o json'));
    for (const { trouble, differences } of catalogue.groups)
      deepEqual([trouble, differences], ['', []]);
  },
);
