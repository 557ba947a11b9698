/** Command blocks for developers. They build and write files, so each runs in a copy of the checkout. */
import { match } from 'node:assert/strict';
import { resolve } from 'node:path';
import { test } from 'node:test';
import { blocksRunBy, localShell, pageTests, runBlock } from '../../docs/run-blocks.ts';
import { releasedProgram, whyNoReleasedProgram } from '../../upgrade/released-program.ts';
import { whyNoContainers } from '../helpers/containers.ts';
import { aWorkingDirectory } from '../helpers/dev-process.ts';
import { LONG_BODY_TIMEOUT_MS, type Owner, owning } from '../helpers/owner.ts';
import { Site } from '../helpers/site.ts';

/** The copy keeps one test file, so that `npm test` there does not start this test again. */
const KEPT_TEST = 'src/raft/leader.test.ts';
/** Searches that take minutes or hours are shortened. */
const SHORTENED: readonly (readonly [RegExp, string])[] = [
  [/\s+# .*/, ''],
  [/--minutes \d+/, '--minutes 0.02'],
  // Without it the clock draws the seeds, and a failure here could not be repeated.
  [/run sim(:stack|:law)? -- (?=--minutes)/, '$&--from 1 '],
  [/--seconds \d+/, '--seconds 5'],
  [/--nemesis all/, '--nemesis kill'],
  [/(?<=canary-table.js)$/, ' C4'],
  [/jepsen:grid -- /, '$&--cells 1 '],
  [/jepsen:canaries$/, '$& -- stale-read --planted'],
];

async function copyCheckout(
  owner: Owner,
  to: string,
  copyModules: 'cp -aH' | 'ln -sr',
): Promise<void> {
  await localShell(owner, '.', { TO: to })(`set -e
    git ls-files --cached --others --exclude-standard | grep -v '[.]test[.]ts$' | xargs cp --parents -t "$TO" ${KEPT_TEST}
    ${copyModules} node_modules "$TO"`);
}

pageTests(import.meta.url)('README.md', whyNoContainers(), async (owner, runNext) => {
  // The cluster uses the default ports.
  const site = await Site.open(owner);
  await copyCheckout(owner, site.cwd, 'cp -aH');
  Object.assign(site.variables, { HOME: aWorkingDirectory(owner), npm_config_offline: 'true' });
  const output = await runNext(async (line) => {
    if (!line.includes('npm start')) return site.run(1, line);
    await site.start(1, line).written('stdout', /127\.0\.0\.1:8081/, LONG_BODY_TIMEOUT_MS);
    return '';
  });
  match(output, /: passed in/);
  const mqRaft = (words: string) => site.run(1, `node dist/src/bin/mq-raft.js ${words}`);
  await mqRaft('topic create orders');
  match(await mqRaft('send orders hello'), /SEND_OK/);
  match(await mqRaft('consume orders --group demo --max 1'), /hello +\(acked\)/);
});

for (const page of [
  'docs/TESTING.md',
  'docs/fault-report.md',
  'docs/testing/fault-suite.md',
  'docs/testing/planted-bugs.md',
  'docs/testing/simulators.md',
]) {
  for (const [at, block] of blocksRunBy(import.meta.url, page).entries()) {
    const isUpgrade = block.body.includes('$OLDER');
    const skip =
      (block.body.includes('jepsen') && whyNoContainers()) || (isUpgrade && whyNoReleasedProgram());
    test(`the commands of ${page} work, block ${at + 1}`, { skip }, () =>
      owning(async (owner) => {
        const cwd = aWorkingDirectory(owner);
        await copyCheckout(owner, cwd, 'ln -sr');
        const shell = localShell(owner, cwd, {
          HOME: aWorkingDirectory(owner),
          npm_config_offline: 'true',
          OLDER: isUpgrade ? resolve(releasedProgram().binFolder, '../../..') : '',
        });
        // The README's block builds from scratch; these reuse the current build.
        await shell(`cp -a "${resolve('dist')}" .`);
        const shorten = (line: string) =>
          SHORTENED.reduce((text, [long, short]) => text.replace(long, short), line);
        await runBlock((line, exit) => shell(shorten(line), exit), page, block);
      }, LONG_BODY_TIMEOUT_MS),
    );
  }
}
