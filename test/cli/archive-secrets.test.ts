/** What root does on a machine destroys no secret, and leaves no file that the archiver cannot read. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import {
  chownSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { archiverInstallScript } from '../../src/cli/production/archiver-machine.ts';
import { machineFiles } from '../../src/cli/production/machines.ts';
import { BROKER_SETTINGS } from '../../src/config/broker-settings.ts';
import { NodeDisk } from '../../src/io/node/disk/node-disk.ts';
import { directoryStore } from '../../src/io/object-store.ts';

const SERVER = {
  name: 'ns',
  host: 'h',
  broker: null,
  nameServer: { name: 'ns', address: 'h:9876' },
};
const INSTALLATIONS = [
  [
    'an archiver',
    archiverInstallScript('h', 's3://records'),
    ['access.key', 'archive.key', 'archive-signing.key', 's3.env'],
  ],
  ['a server', machineFiles(SERVER)['install.sh'] ?? '', ['access.key', 'n1.pem', 'ns.pem']],
] as const;
const USER_ID = 4321;

function aFolder(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'mq-raft-secrets-'));
  t.after(() => rmSync(folder, { recursive: true }));
  return folder;
}

for (const [whose, script, secrets] of INSTALLATIONS) {
  test(`the install script of ${whose} refuses before it would replace a different secret`, (t) => {
    const folder = aFolder(t);
    const etc = join(folder, 'etc');
    mkdirSync(etc);
    // What follows the guards would change this machine.
    const [guards = '', rest] = script.split('\nid mq-raft');
    ok(rest !== undefined);
    const local = guards.replace(/^etc=.*/m, `etc=${etc}`).replace(/-v mq-raft\S*/, '-v sh');
    writeFileSync(join(folder, 'install.sh'), local);
    const run = () => spawnSync('sh', [join(folder, 'install.sh')], { encoding: 'utf8' });
    const runWith = (changed: string) => {
      for (const name of secrets) writeFileSync(join(etc, name), name === changed ? 'new' : 'old');
      return run();
    };
    for (const name of secrets) writeFileSync(join(folder, name), 'old');
    equal(run().status, 0);
    for (const name of secrets) match(runWith(name).stderr, /^install\.sh: /, name);
    equal(runWith('').status, 0);
  });
}

test('broker.yaml, which an install line replaces, has no secret but the token that can be issued again', () => {
  const secrets = Object.entries(BROKER_SETTINGS.table).filter(([, line]) => 'isSecret' in line);
  deepEqual(
    secrets.map(([key]) => key),
    ['token'],
  );
});

test('what root writes into an archive goes to its owner', {
  skip: process.geteuid?.() !== 0 && 'needs root',
}, async (t) => {
  const folder = aFolder(t);
  const [archive, other] = [join(folder, 'archive'), join(folder, 'other')];
  mkdirSync(archive);
  chownSync(archive, USER_ID, USER_ID);
  writeFileSync(other, 'of root');
  symlinkSync(other, join(archive, 'head.new'));
  const store = directoryStore(new NodeDisk({ inheritsOwner: true }), archive);
  for (const name of ['a/b/record', 'head']) await store.put(name, Buffer.from('x'));
  const owners = ['a', 'a/b', 'a/b/record', 'head'].map(
    (name) => statSync(join(archive, name)).uid,
  );
  deepEqual(new Set(owners), new Set([USER_ID]));
  deepEqual([statSync(other).uid, readFileSync(other, 'utf8')], [0, 'of root']);
});
