/** The Java client never lowers the offset in a broadcasting member's file, so one of a deleted topic comes back at each start. */
import { aWorkingDirectory } from '../helpers/dev-process.ts';
import { classicJavaProgram } from '../helpers/foreign-programs.ts';
import { testWith } from '../helpers/foreign-scenes.ts';
import { LONG_BODY_TIMEOUT_MS, owning } from '../helpers/owner.ts';
import { SituationsScene } from '../helpers/situations-scene.ts';
import { waitFor } from '../helpers/test-cluster.ts';

const [TOPIC, GROUP] = ['orders', 'caches'];
/** A member that was moved pauses for up to 10 s, and then waits for its next rebalance, which comes every 20 s. */
const DELIVERY_TIMEOUT_MS = 90_000;

const java = await classicJavaProgram('5.5.0', 'ClassicSituations');

for (const isRunning of [true, false]) {
  testWith(
    java,
    `a ${isRunning ? 'running' : 'stopped'} broadcasting member gets all of a re-created topic, also after a restart`,
    (program) =>
      owning(async (owner) => {
        const scene = await SituationsScene.start(owner, program);
        const offsetDirectory = aWorkingDirectory(owner);
        const start = () => scene.step('broadcast', TOPIC, GROUP, offsetDirectory);
        const stop = () => scene.step('stop', TOPIC, GROUP);
        const send = async (word: string, count: number) => {
          const bodies = Array.from({ length: count }, (_, at) => `${word}-${at}`);
          for (const body of bodies) await scene.step('send', TOPIC, body);
          return bodies;
        };
        const got = (bodies: readonly string[]) => {
          const hasAll = async () => {
            const all = await scene.bodies(GROUP, 0);
            return bodies.every((body) => all.includes(body)) || null;
          };
          return waitFor(`${bodies}`, hasAll, DELIVERY_TIMEOUT_MS);
        };

        await scene.step('create', TOPIC, 1);
        await start();
        let oldCount = 0;
        await waitFor('the first pull', async () => {
          await send(`first-${oldCount++}`, 1);
          return (await scene.bodies(GROUP, 0)).length > 0 || null;
        });
        await got(await send('old', 5));
        if (!isRunning) await stop();

        await scene.mqRaft('topic', 'delete', TOPIC, '--yes');
        await scene.step('create', TOPIC, 1);
        const early = await send('early', 2);
        if (!isRunning) await start();
        await got(early);
        await stop();

        // The new topic grows past the offset in the file.
        const late = await send('late', oldCount + 5);
        await start();
        await got(late);
      }, LONG_BODY_TIMEOUT_MS),
  );
}
