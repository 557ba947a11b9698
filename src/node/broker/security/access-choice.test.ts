import { doesNotReject, ok, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { MemoryDisk } from '../../../../test/memory/memory-disk.ts';
import { BROKER_SETTINGS } from '../../../config/broker-settings.ts';
import { settle } from '../../../config/resolve-settings.ts';
import { NOTHING_REQUIRED, type Security } from '../../../protocol/requests/security.ts';
import { brokerOptionsOf } from '../broker-options.ts';
import { requireAccessChoice } from './access-choice.ts';
import { noteRequirement } from './requirement-note.ts';

async function start(given: Readonly<Record<string, string>>, disk = new MemoryDisk()) {
  const flags = { 'node-id': 'n1', dir: '/d', ...given };
  const settled = settle(BROKER_SETTINGS, { flags, variables: {}, file: null });
  ok(settled.kind === 'settled');
  await requireAccessChoice(disk, brokerOptionsOf(settled.values, settled.origins));
}

for (const port of ['grpc', 'raft', 'remoting', 'http']) {
  test(`a new broker opens its ${port} port to other machines only with an access mode`, async () => {
    const open = { [port]: '0.0.0.0:7000' };
    await rejects(start(open), /0\.0\.0\.0:7000.* access-mode .*enforce: .*local-admin: .*off: /);
    await doesNotReject(start({ ...open, 'access-mode': 'off' }));
  });
}

test('a broker on loopback needs no access mode', () => doesNotReject(start({})));

test('a broker that has run before needs one too, unless its broker group requires a mode', async () => {
  const disk = new MemoryDisk();
  await disk.writeFile('/d/superblock', new Uint8Array(1));
  const restart = () => start({ raft: '0.0.0.0:7000' }, disk);
  const require = (values: Partial<Security>) =>
    noteRequirement(disk, '/d', { ...NOTHING_REQUIRED, ...values, version: 1 });
  await rejects(restart(), /Before 0\.7\.0 the default was off/);
  await require({ tlsMode: 'required' });
  await rejects(restart());
  await require({ accessMode: 'local-admin' });
  await doesNotReject(restart());
});
