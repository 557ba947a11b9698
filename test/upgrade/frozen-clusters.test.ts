/** What each release stored means the same under this build, and goes on. make-clusters.ts made it. */
import { test } from 'node:test';
import { fixture } from '../compat/fixtures.ts';
import { RELEASES } from '../compat/releases.ts';
import { owning } from '../interop/helpers/owner.ts';
import type { ClusterFixture } from './frozen-cluster.ts';
import { THIS_BUILD } from './released-program.ts';
import { openStage, scenesOf } from './scenes/all-scenes.ts';

for (const release of RELEASES) {
  for (const scene of scenesOf(release)) {
    test(`a stopped cluster of ${release.version} goes on: ${scene.title}`, (t) =>
      owning(async (owner) => {
        const stage = await openStage(owner, scene, release, THIS_BUILD);
        const { cluster } = stage;
        const frozen = fixture<ClusterFixture>(release, scene.fixtureName);
        cluster.thaw(frozen);
        await cluster.start(...(scene.groups ?? ['broker-a']));
        for (const [question, answer] of Object.entries(frozen.answers))
          await t.test(`${question} says the same`, () => cluster.saysTheSame(question, answer));
        await scene.check(t, stage, frozen.answers);
      }));
  }
}
