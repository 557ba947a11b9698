import { deepEqual, doesNotMatch, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { parseTar } from 'nanotar';
import { answered, failed, reportOf } from '../../../test/cli/memory-environment.ts';
import { MemoryGroup } from '../../../test/cli/memory-group.ts';

const KEY = 'PLANTED-0123456789abcdef0123456789abcdef';

function leaderless() {
  const group = new MemoryGroup({ changes: [] });
  group.hasLeader = false;
  group.terminal.cluster.answer = ({ kind }, address) => {
    if (kind === 'status') return reportOf(address);
    if (kind !== 'diagnostics' || address.startsWith('n3')) return failed('timeout', 'no answer');
    return answered({
      kind,
      files: [{ name: '../log', text: `started\nread ${KEY}\n{"token":"PLANTED"}` }],
    });
  };
  return group.terminal;
}

test('a bundle has what could be collected, names the rest, and has no planted secret', async () => {
  const terminal = leaderless();
  terminal.files.set('/key', KEY);
  terminal.variables['MQ_RAFT_BROKER_TOKEN'] = 'PLANTED-variable';
  terminal.inputs.set('tools.yml', [
    Buffer.from('\ufeffzone: a\nsecretKey: PLANTED\n# PLANTED-variable', 'utf16le'),
  ]);
  equal(
    await terminal.run(
      'support-bundle',
      'b.tgz',
      '--credentials',
      '/key',
      '--include',
      'tools.yml',
      '-o',
      'json',
    ),
    8,
  );
  const tar = gunzipSync(Buffer.from(terminal.files.get('b.tgz') ?? '', 'latin1'));
  doesNotMatch(tar.toString(), /PLANTED|\.\.\//);
  match(tar.toString(), /started.*zone: a/s);
  const { files, missing } = JSON.parse(terminal.stdout.text);
  deepEqual(
    parseTar(new Uint8Array(tar)).map(({ name }) => name.replace(/^.*?\//, '')),
    files,
  );
  match(JSON.stringify(missing), /\/n3".*topics\.json/);
  equal(await terminal.run('support-bundle', 'b.tgz'), 4);
});

test('nothing is written for a dry run, or when a file cannot be redacted', async () => {
  const terminal = leaderless();
  for (const contents of [`${KEY}\n`, 'binary\0 data']) {
    terminal.inputs.set('file', [Buffer.from(contents)]);
    equal(await terminal.run('support-bundle', '--include', 'file'), 2);
  }
  equal(await terminal.run('support-bundle', '--dry-run'), 8);
  match(terminal.stdout.text, /^would write .*^ {2}status\.json$/ms);
  equal(terminal.files.size, 0);
});
