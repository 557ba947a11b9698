/** A few runs with every feature keep the law. The long tests beside this one reach every situation and find planted bugs. */
import { deepEqual, equal, notEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { runScript } from './run.ts';
import { Sample, SHORT } from './sample.ts';
import { allFeatures, scriptOf } from './script.ts';
import { withSites } from './sites/disaster.ts';

test('the law holds with one broker group, with several, and when a site is lost', async (t) => {
  const sample = new Sample();
  await sample.run(1, { only: allFeatures(false), pace: 2 });
  await sample.run(2, { only: allFeatures(true), pace: 2 });
  await sample.run(3, { only: withSites(allFeatures(false)), pace: 2 });
  t.diagnostic(`\n${sample.expectStrict()}`);
});

test('a run is a function of its script, also after it was saved', async () => {
  const script = scriptOf(6, { only: allFeatures(false), calmMs: 15_000 });
  const first = await runScript(script);
  const second = await runScript(JSON.parse(JSON.stringify(script)));
  deepEqual([second.digest, second.eventCount], [first.digest, first.eventCount]);
  equal(second.logDigest, first.logDigest);
});

test('a feature acts at the same times, whichever others a run has', () => {
  const actsOf = (only: readonly string[]) =>
    scriptOf(1, { ...SHORT, only }).acts.filter(({ feature }) => feature === 'grpc sends');
  notEqual(actsOf(['grpc sends']).length, 0);
  deepEqual(actsOf(allFeatures(true)), actsOf(['grpc sends']));
});
