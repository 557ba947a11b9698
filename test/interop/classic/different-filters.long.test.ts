/** A rolling deployment of the official classic Java client, in which the new version wants one more tag. */
import { deepEqual, match } from 'node:assert/strict';
import { suite } from 'node:test';
import { classicJavaProgram } from '../helpers/foreign-programs.ts';
import { testWith } from '../helpers/foreign-scenes.ts';
import { owning } from '../helpers/owner.ts';
import { SituationsScene } from '../helpers/situations-scene.ts';
import { PATIENCE_MS } from '../helpers/small-log.ts';
import { waitFor } from '../helpers/test-cluster.ts';

const [TOPIC, GROUP] = ['payments', 'billing'];
/** The first letter of a body is its tag: P for paid, R for refunded. */
const BODIES = Array.from({ length: 40 }, (_, at) => [`P${at}`, `R${at}`, `X${at}`]).flat();

suite('members with different filters', { timeout: 200_000 }, async () => {
  const classic = await classicJavaProgram('5.5.0', 'ClassicSituations');
  testWith(classic, 'all 40 refunds reach the member that wants them', (program) =>
    owning(async (owner) => {
      const scene = await SituationsScene.start(owner, program);
      await scene.step('create', TOPIC, 4);
      await scene.step('join', TOPIC, GROUP, 'old', 'P');
      await scene.step('sendTagged', TOPIC, 'P');
      await scene.got('old', 1);
      await scene.step('join', TOPIC, GROUP, 'new', 'P||R');
      await scene.step('sendTagged', TOPIC, ...BODIES);
      const wanted = ['P', ...BODIES.filter((body) => !body.startsWith('X'))].sort();
      const distinct = async () => {
        const got = new Set([...(await scene.bodies('old', 0)), ...(await scene.bodies('new', 0))]);
        return got.size >= wanted.length ? [...got].sort() : null;
      };
      deepEqual(await waitFor('all wanted messages', distinct, PATIENCE_MS), wanted);
      match(await scene.mqRaft('group', 'describe', GROUP), /subscriptions to payments differ/);
      await scene.client.ended();
    }),
  );
});
