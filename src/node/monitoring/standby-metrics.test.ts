import { deepEqual } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { n } from '../../../test/admin/admin-group.ts';
import { openStandbyScene } from '../../../test/admin/standby-scene.ts';
import { outgoing } from '../../../test/broker/broker-fixture.ts';
import { MetricsText } from './metrics-text.ts';
import { writeStandbys } from './standby-metrics.ts';

const ALERTS = new URL('../../../../deploy/monitoring/alerts.yaml', import.meta.url);

test('the leader has a series for each standby, and every metric that the alerts on standbys read', async () => {
  const { admins, brokers, close, cutRegions, group, serve } = await openStandbyScene([n(4), n(5)]);
  await admins.wait({ kind: 'setSites', standbyLagMaxMessages: 9 });
  cutRegions([n(5)]);
  await serve({ kind: 'send', messages: [outgoing({ messageId: 'a' })], clientId: 'c' });
  await group.pass(3_200);
  const text = new MetricsText();
  writeStandbys(text, false, brokers.get((await group.leader()).nodeId)!.standbyReport());
  const samples = text.toString().match(/^mqraft.*/gm) ?? [];
  deepEqual(
    samples.map((line) => line.replace(/\.\d+$/, '')),
    [
      'mqraft_standby 0',
      'mqraft_standby_connected{peer="n4",region="west"} 1',
      'mqraft_standby_connected{peer="n5",region="west"} 0',
      'mqraft_standby_lag_messages{peer="n4",region="west"} 0',
      'mqraft_standby_lag_messages{peer="n5",region="west"} 1',
      'mqraft_standby_lag_seconds{peer="n4",region="west"} 0',
      'mqraft_standby_lag_seconds{peer="n5",region="west"} 3',
      'mqraft_standby_lag_max_messages 9',
    ],
  );
  const namesIn = (all: string) => new Set(all.match(/mqraft_standby_\w+/g));
  deepEqual(namesIn(readFileSync(ALERTS, 'utf8')), namesIn(samples.join()));
  await close();
});
