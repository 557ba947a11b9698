import { deepEqual, doesNotMatch, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { topicSettingsOf } from '../../src/broker/group/core/metadata/topic-settings.ts';
import { parseDefinitions } from '../../src/cli/definitions/parse.ts';
import { lossOf, planOf } from '../../src/cli/definitions/plan.ts';
import { runAt } from './broker-terminal.ts';
import { openGroups } from './groups-fixture.ts';
import { HOUR_MS, openScene } from './keeping-scene.ts';

const CHANGE = { kind: 'topicChange', topic: 'pay', mayCreate: true, messageTypes: [] } as const;

test('the commands set, show and export a declared setting, and a deletion drops it', async (t) => {
  const scene = await openScene(t);
  const said = async (line: string) => {
    const { stdout, stderr } = await runAt(scene, ...line.split(' '));
    return stdout + stderr;
  };
  match(await said('topic create pay --once 7d'), /stores each ONCE_KEY once within 7 days/);
  match(await said('topic set pay --once 0 --dry-run'), /after {2}requires no ONCE_KEY/);
  match(await said('topic set pay --once 5ms'), /"once" must be from 1000 to/);
  match(await said('topic describe pay'), /once\swithin 7 days/);
  equal(JSON.parse(await said('topic set pay --once 1h -o json')).topic.onceMs, `${HOUR_MS}`);
  match(await said('definitions export --only topics'), /once: 1h/);
  await said('topic delete pay --yes');
  doesNotMatch(await said('topic create pay'), /ONCE_KEY/);
});

test('definitions that shorten the period name the loss', () => {
  const withPeriod = (once: string) =>
    parseDefinitions('f', `topics: [{ name: pay, once: ${once} }]`);
  const lossesOf = (once: string) =>
    planOf(withPeriod(once), new Map([['a', withPeriod('7d')]]), {}).steps.map(lossOf);
  deepEqual(['168h', '8d', 'none'].map(lossesOf), [[], [null], ['older ONCE_KEY values']]);
});

test('the catalogue brings a declared setting to every broker group', async (t) => {
  const { b, clock, groups } = await openGroups(t, { joinsCatalogue: true });
  await clock.advanceSettling(6_000);
  for (const onceMs of [HOUR_MS, 0]) {
    await b.call({ ...CHANGE, onceMs });
    await clock.advanceSettling(6_000);
    const values = groups.all.map(
      ({ replica }) => topicSettingsOf(replica.state, 'pay').onceMs ?? 0,
    );
    deepEqual(values, [onceMs, onceMs, onceMs]);
  }
});
