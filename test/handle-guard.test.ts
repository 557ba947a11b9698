import { equal, match } from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';

const guard = new URL('./handle-guard.js', import.meta.url).href;
const root = mkdtempSync(join(tmpdir(), 'mq-raft-guard-'));
after(() => rmSync(root, { recursive: true }));

const OPEN = `(await import('node:fs/promises')).open(${JSON.stringify(root)})`;
const LEAK = `await (async () => void (await ${OPEN}))(); await new Promise(setImmediate);`;
/** Node 26 throws after the collection, which must not end the process before the kill. */
const COLLECT_AND_DIE = `process.on('uncaughtException', () => {});
  gc();
  const report = new URL(process.env.NODE_OPTIONS.slice('--import='.length)).searchParams.get('report');
  const { existsSync } = await import('node:fs');
  setInterval(() => existsSync(report) && process.kill(process.pid, 'SIGKILL'), 1);`;

function written(name: string, text: string): string {
  const path = join(root, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
  return path;
}

/** A test that starts a program and looks neither at its output nor at its exit code. */
function starting(name: string, text: string): string {
  const args = JSON.stringify(['--expose-gc', written(name, text)]);
  return `(await import('node:child_process')).spawnSync(process.execPath, ${args}, { timeout: 60_000 });`;
}

const cases = [
  { name: 'a test that drops a handle', fails: true, text: LEAK },
  {
    name: 'a test whose program drops a handle',
    fails: true,
    text: starting('node_modules/mq-raft/exits.mjs', `${LEAK} process.exit();`),
  },
  {
    name: 'a test whose program has a handle collected and is then killed',
    fails: true,
    text: starting('node_modules/mq-raft/killed.mjs', `${LEAK} ${COLLECT_AND_DIE}`),
  },
  {
    name: 'a test whose released program drops a handle',
    fails: false,
    text: starting('node_modules/.cache/mq-raft/old/dist/broker.mjs', LEAK),
  },
  {
    name: 'a test that closes one handle and still owns another at its end',
    fails: false,
    text: `await (await ${OPEN}).close(); globalThis.kept = await ${OPEN}; await new Promise(setImmediate);`,
  },
];

for (const [at, { name, fails, text }] of cases.entries()) {
  test(`${name} ${fails ? 'fails' : 'passes'}`, () => {
    const file = written(`${at}.mjs`, `(await import('node:test')).test(() => {}); ${text}`);
    const args = ['--import', guard, '--test', file];
    const { status, stdout, stderr } = spawnSync(process.execPath, args, {
      env: {},
      encoding: 'utf8',
    });
    equal(status, fails ? 1 : 0, stdout + stderr);
    if (fails)
      match(stdout + stderr, /Leaked file handle: \S+mq-raft-guard-\w+ was dropped open by/);
  });
}
