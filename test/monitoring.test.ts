/** Alerts and dashboard ask for metrics that the broker has, in a language that Prometheus understands. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { parse, stringify } from 'yaml';
import { connect } from '../src/bin/library.ts';
import { startCluster } from '../src/bin/testing.ts';

const FOLDER = 'deploy/monitoring';
const read = (path: string): string => readFileSync(path, 'utf8');
const METRIC = /\b(?:mqraft|rocketmq)_[a-z_]+/g;

interface Rules {
  readonly groups: readonly { readonly rules: readonly { alert?: string; expr: string }[] }[];
}
interface Dashboard {
  readonly panels: readonly { readonly targets: readonly { readonly expr: string }[] }[];
}

const alerts = (parse(read(`${FOLDER}/alerts.yaml`)) as Rules).groups.flatMap(({ rules }) => rules);
const { panels } = JSON.parse(read(`${FOLDER}/grafana-dashboard.json`)) as Dashboard;
const shown = panels.flatMap(({ targets }) => targets.map(({ expr }) => expr));

const servedText = readdirSync('src/node/monitoring')
  .filter((name) => name.endsWith('-metrics.ts'))
  .map((name) => read(`src/node/monitoring/${name}`))
  .join('\n');
const served = new Set(servedText.match(METRIC));

test('every metric that is asked for is served', () => {
  const asked = [...alerts, ...shown.map((expr) => ({ expr }))].flatMap(({ expr }) => {
    return expr.match(METRIC) ?? [];
  });
  ok(asked.length > 40);
  const unknown = asked.filter((name) => !served.has(name.replace(/_bucket$/, '')));
  deepEqual(unknown, []);
});

test('the page says what to do about each alert', () => {
  const page = read('docs/operations/monitoring.md');
  const firstCells = (page.match(/^\|[^|]+/gm) ?? []).join();
  const missing = alerts.filter(({ alert }) => alert && !firstCells.includes(`\`${alert}\``));
  deepEqual(missing, []);
});

const hasPromtool = spawnSync('promtool', ['--version']).error === undefined;
const skip = hasPromtool ? false : 'promtool is not installed';

test('the alerts are raised when they should, and only then', { skip }, () => {
  execFileSync('promtool', ['test', 'rules', `${FOLDER}/alerts.test.yaml`]);
});

test('Prometheus understands what the dashboard asks', { skip }, (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'mq-raft-dashboard-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const rules = shown.map((expr, i) => ({ record: `panel:${i}`, expr }));
  const file = join(folder, 'rules.yaml');
  writeFileSync(file, stringify({ groups: [{ name: 'dashboard', rules }] }));
  const { status, stderr } = spawnSync('promtool', ['check', 'rules', file], { encoding: 'utf8' });
  equal(status, 0, stderr);
});

test('promtool accepts the metrics of a real node', { skip }, async (t) => {
  const cluster = await startCluster();
  t.after(() => cluster.stop());
  const client = connect(cluster.endpoint);
  await client.send({ topic: 'orders', body: 'one' }).finally(() => client.close());
  for (const path of ['/metrics', '/metrics/detailed']) {
    const input = await (await fetch(cluster.nodes[0]!.url + path)).text();
    match(input, /^rocketmq_messages_in_total\{.*topic="orders"/m);
    match(input, /^mqraft_event_loop_delay_seconds\{quantile="0.99"\}/m);
    const lint = spawnSync('promtool', ['check', 'metrics'], { input, encoding: 'utf8' });
    equal(lint.status, 0, lint.stderr);
  }
});
