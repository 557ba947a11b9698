/** A real Prometheus, configured as the manual says, scrapes a production cluster and raises alerts. */
import { deepEqual } from 'node:assert/strict';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { commandBlocksOf } from '../../docs/pages.ts';
import { pageTests, runBlock, type Shell } from '../../docs/run-blocks.ts';
import { whyNot } from '../helpers/conda-tools.ts';
import { whyNoContainers } from '../helpers/containers.ts';
import { Site } from '../helpers/site.ts';
import { makeServers, printedLines } from '../helpers/site-servers.ts';
import { waitFor } from '../helpers/test-cluster.ts';

const PAGE = 'docs/operations/monitoring.md';
const PRODUCTION = 'docs/operations/production.md';
const OPERATOR = 6;

pageTests(import.meta.url)(
  PAGE,
  whyNoContainers() ?? whyNot('prometheus'),
  async (owner, runNext) => {
    const site = await Site.open(owner);
    site.variables['MQ_RAFT_BROKER_SEGMENT_SIZE_BYTES'] = String(8 * 2 ** 20);
    makeServers(site, ['10.0.0.1', '10.0.0.2', '10.0.0.3']);
    const run: Shell = (line, exit) => site.run(OPERATOR, line, exit);
    const [founding] = commandBlocksOf(readFileSync(PRODUCTION, 'utf8'));
    for (const line of printedLines(await runBlock(run, PRODUCTION, founding!)))
      await (line.startsWith('mq-raft status') ? site.until(OPERATOR, line) : run(line));
    await runNext(run);

    // Only the intervals are shorter than in the manual.
    const configuration = /```yaml\n([^`]*scrape_configs[^`]*)```/.exec(
      readFileSync(PAGE, 'utf8'),
    )![1]!;
    writeFileSync(join(site.cwd, 'prometheus.yml'), configuration.replaceAll('15s', '1s'));
    cpSync('deploy/monitoring/alerts.yaml', join(site.cwd, 'alerts.yaml'));
    await run('cp payments/ca/ca.crt .');
    site.start(
      OPERATOR,
      'prometheus --config.file prometheus.yml --storage.tsdb.path tsdb --web.listen-address 127.0.0.1:9090',
    );
    const query = async (text: string): Promise<{ metric: Record<string, string> }[]> => {
      const answer = await run(
        `curl -sf 127.0.0.1:9090/api/v1/query --data-urlencode 'query=${text}' || echo {}`,
      );
      return JSON.parse(answer).data?.result ?? [];
    };
    const until = (text: string, count: number) =>
      waitFor(text, async () => (await query(text)).length === count || null, 120_000);

    await until('up == 1', 3);
    await until('mqraft_raft_role{role="leader"} == 1', 1);
    await until('ALERTS{severity="critical"}', 0);
    deepEqual(
      (await query('{__name__=~"mqraft_build_info"}')).map(({ metric }) => metric['node']).sort(),
      ['n1', 'n2', 'n3'],
    );
    for (const [host, alert] of [
      ['10.0.0.3', 'MachineDown'],
      ['10.0.0.2', 'NoLeader'],
      ['10.0.0.1', 'GroupDown'],
    ]) {
      await run(`ssh ${host} systemctl kill mq-raft-broker`);
      await until(`ALERTS{alertname="MqRaft${alert}"}`, 1);
    }
    await until('ALERTS{alertname=~"MqRaft(All|Group)Down",alertstate="firing"}', 2);
  },
);
