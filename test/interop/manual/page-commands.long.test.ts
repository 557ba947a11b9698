/** Runs the unmarked command blocks of each page, in order, against a fresh `mq-raft dev` cluster. */
import { ok } from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { test } from 'node:test';
import { isSelfContained } from '../../docs/command-check.ts';
import { commandBlocksOf, PAGES } from '../../docs/pages.ts';
import { localShell, runBlock, type Shell } from '../../docs/run-blocks.ts';
import {
  aBasePort,
  aWorkingDirectory,
  CommandProcess,
  DevProcess,
} from '../helpers/dev-process.ts';
import { LONG_BODY_TIMEOUT_MS, type Owner, owning } from '../helpers/owner.ts';

async function aShell(owner: Owner): Promise<Shell> {
  const cwd = aWorkingDirectory(owner);
  // Commands about users need a cluster key.
  const key = join(aWorkingDirectory(owner), 'access.key');
  writeFileSync(key, 'k'.repeat(64), { mode: 0o600 });
  const program = resolve('dist/src/bin/mq-raft.js');
  const withKey = [
    'env',
    `MQ_RAFT_BROKER_ACCESS_KEY_FILE=${key}`,
    process.execPath,
    program,
  ] as const;
  const args = ['dev', '--json', '--base-port', String(await aBasePort())];
  const dev = await DevProcess.of(owner, new CommandProcess(owner, cwd, args, withKey));
  const shell = localShell(owner, cwd, { LEADER_PID: String(dev.leader.pid) });
  return (line, exit) => {
    ok(isSelfContained(line), `${line} needs a marker (docs/TESTING.md)`);
    return shell(line, exit);
  };
}

for (const page of PAGES) {
  const blocks = commandBlocksOf(readFileSync(page, 'utf8')).filter(
    ({ marker }) => marker === null,
  );
  if (blocks.length === 0) continue;
  test(`the commands of ${page} work`, async () => {
    await owning(async (owner) => {
      const shell = await aShell(owner);
      for (const block of blocks) await runBlock(shell, page, block);
    }, LONG_BODY_TIMEOUT_MS);
  });
}
