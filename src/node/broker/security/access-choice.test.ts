import { doesNotReject, ok, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { BROKER_SETTINGS } from '../../../config/broker-settings.ts';
import { settle } from '../../../config/resolve-settings.ts';
import { brokerOptionsOf } from '../broker-options.ts';
import { requireAccessChoice } from './access-choice.ts';

async function start(given: Readonly<Record<string, string>>, files: readonly string[] = []) {
  const flags = { 'node-id': 'n1', dir: '/d', ...given };
  const settled = settle(BROKER_SETTINGS, { flags, variables: {}, file: null });
  ok(settled.kind === 'settled');
  const disk = { sizeOf: async (path: string) => (files.includes(path) ? 1 : null) };
  await requireAccessChoice(disk, brokerOptionsOf(settled.values, settled.origins));
}

for (const port of ['grpc', 'raft', 'remoting', 'http']) {
  test(`a new broker opens its ${port} port to other machines only with an access mode`, async () => {
    const open = { [port]: '0.0.0.0:7000' };
    await rejects(start(open), /0\.0\.0\.0:7000.* access-mode .*enforce: .*local-admin: .*off: /);
    await doesNotReject(start({ ...open, 'access-mode': 'off' }));
  });
}

test('a broker on loopback, or one that has run before, needs no access mode', async () => {
  await doesNotReject(start({}));
  await doesNotReject(start({ raft: '0.0.0.0:7000' }, ['/d/superblock']));
});
