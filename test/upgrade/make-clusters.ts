/**
 * Makes the frozen clusters that a release lacks, each with the program of that release. None is ever made anew.
 *
 *     node dist/test/upgrade/make-clusters.js
 */
import { existsSync } from 'node:fs';
import { writeFixture } from '../compat/fixtures.ts';
import { RELEASES } from '../compat/releases.ts';
import { LONG_BODY_TIMEOUT_MS, owning } from '../interop/helpers/owner.ts';
import { releasedProgram } from './released-program.ts';
import { openStage, scenesOf } from './scenes/all-scenes.ts';

for (const release of RELEASES) {
  for (const scene of scenesOf(release)) {
    if (existsSync(`test/compat/${release.commit}/${scene.fixtureName}.json.gz`)) continue;
    console.log(`${release.version}: ${scene.title}`);
    await owning(async (owner) => {
      const stage = await openStage(owner, scene, release, releasedProgram(release).binFolder);
      stage.cluster.nowMs = Date.UTC(2026, 0, 5, 4);
      const answers = await scene.make(stage);
      writeFixture(release, scene.fixtureName, await stage.cluster.freeze(answers));
    }, LONG_BODY_TIMEOUT_MS);
  }
}
