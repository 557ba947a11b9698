import { deepEqual } from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { nodeFlagsOf } from '../../../test/interop/helpers/launcher-flags.ts';
import { BROKER_NODE_FLAGS } from './broker-flags.ts';

const LAUNCHER = fileURLToPath(new URL('../../bin/broker.js', import.meta.url));

test('mq-raft-broker becomes Node.js with the flags, and keeps its process and its arguments', (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'mq-raft flags-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const [command, probe] = [join(folder, 'mq-raft-broker'), join(folder, 'probe.cjs')];
  symlinkSync(LAUNCHER, command);
  symlinkSync(process.execPath, join(folder, 'node'));
  const shown = 'JSON.stringify([process.execArgv, process.ppid, process.argv.slice(2)])';
  writeFileSync(probe, `require('node:fs').writeSync(1, ${shown}); process.exit();`);
  const env = { PATH: folder, NODE_OPTIONS: `--require "${probe}"` };
  const args = ['a b', '', '$HOME'];
  const seen: unknown = JSON.parse(String(execFileSync(command, args, { env })));
  deepEqual(seen, [BROKER_NODE_FLAGS, process.pid, args]);
});

test('test clusters and benchmarks launch brokers with the same flags', () => {
  deepEqual(nodeFlagsOf(LAUNCHER), BROKER_NODE_FLAGS);
});
