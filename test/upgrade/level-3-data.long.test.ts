/**
 * What a release stored with the features of level 3 means the same under this build: two broker groups, a moved topic,
 * standbys, a failover and the account. The release's own command line makes it, and says what the answers must be.
 */
import { deepEqual, equal, match } from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { FEATURE_LEVEL_MAX } from '../../src/store/state/features/feature-levels.ts';
import { knownPart } from '../compat/fixtures.ts';
import { LAST_RELEASE, RELEASES } from '../compat/releases.ts';
import { jsonLines } from '../interop/helpers/dev-process.ts';
import { LONG_BODY_TIMEOUT_MS, owning } from '../interop/helpers/owner.ts';
import { waitFor } from '../interop/helpers/test-cluster.ts';
import { TwoRegions } from '../interop/helpers/two-regions.ts';
import { releasedProgram, whyNoReleasedProgram } from './released-program.ts';

const QUESTIONS = ['message peek payments', 'account payments', 'account payments --losses'];
/** Says when an answer was read. */
const MOMENT = /"(readAt|logIndex)":"[^"]*"/g;

for (const release of RELEASES.filter(({ level }) => level >= 3)) {
  const options = { skip: whyNoReleasedProgram(release) };
  test(
    `data of feature level 3, stored by ${release.version}, works after the upgrade`,
    options,
    () =>
      owning(async (owner) => {
        const launcher = [
          process.execPath,
          join(releasedProgram(release).binFolder, 'mq-raft.js'),
        ] as const;
        const cluster = await TwoRegions.start(owner, {
          groupCount: 2,
          nodeCount: 1,
          standbyCount: 1,
          launcher,
        });
        const run = async (line: string): Promise<string> => {
          const { code, stdout, stderr } = await cluster.run(
            ...line.split(' '),
            '--timeout',
            '30s',
          );
          equal(code, 0, `${line}: ${stdout}${stderr}`);
          return stdout;
        };
        const bodiesOf = async (line: string) =>
          jsonLines<{ body: string }>(await run(`${line} -o json`)).map(({ body }) => body);
        const answers = async () => {
          const all = [];
          for (const question of QUESTIONS)
            all.push(jsonLines((await run(`${question} -o json`)).replace(MOMENT, '"$1":0')));
          return all;
        };
        /** Starts this build on what the release has left. */
        const upgrade = async (): Promise<void> => {
          const before = await answers();
          cluster.launcher = undefined;
          await cluster.restart();
          deepEqual(knownPart(await answers(), before), before);
        };

        await waitFor('the copy', async () => /follows/.test(await run('catalogue show')) || null);
        await run('topic create payments --fixed --queues 1');
        await run('topic move payments --to broker-a');
        for (const body of ['consumed', 'skipped'])
          await run(`send payments ${body} --message-group alice`);
        deepEqual(await bodiesOf('consume payments --group billing --max 1'), ['consumed']);
        await run('group reset-offset billing --topic payments --to latest');
        await run('send payments unmoved --message-group alice');
        await run('topic move payments --to broker-b');
        await run('send payments moved --message-group alice');
        // Only the last release can go on after this build.
        if (release === LAST_RELEASE) {
          await upgrade();
          cluster.launcher = launcher;
          await cluster.restart();
        }
        const lost = cluster.nodesIn('main');
        await cluster.kill(lost);
        await waitFor('the standbys to notice', async () => {
          const plan = await cluster.run('site', 'fail-over', '--to', 'standby', '--dry-run');
          return plan.code === 0 || null;
        });
        match(await run('site fail-over --to standby --confirm fenced'), /serves/);
        await run('send payments failed-over --message-group alice');
        await upgrade();

        await run(`cluster features --finalize ${FEATURE_LEVEL_MAX} --yes`);
        await run('topic move payments --to broker-a');
        await run('send payments upgraded --message-group alice');
        deepEqual(await bodiesOf('consume payments --group billing --max 4'), [
          'unmoved',
          'moved',
          'failed-over',
          'upgraded',
        ]);
        match(await run('account payments'), /balance/i);
      }, LONG_BODY_TIMEOUT_MS),
  );
}
