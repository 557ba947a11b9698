import { deepEqual, doesNotMatch, equal, match, throws } from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { ManualClock } from '../../../test/memory/manual-clock.ts';
import { fileKeyOf, KEY_REREAD_MS, keyFileText } from '../../protocol/security/key-file.ts';
import { KeyWatcher, readKeyFile } from './key-watcher.ts';

/** `openssl rand -base64 64` writes two lines. */
const OLD = fileKeyOf(`${'o'.repeat(64)}\n${'o'.repeat(24)}`, 1);
const NEW = fileKeyOf('n'.repeat(64), 2, 1_000);

function watch(t: TestContext) {
  const directory = mkdtempSync(join(tmpdir(), 'mq-raft-key-'));
  t.after(() => rmSync(directory, { recursive: true }));
  const [path, clock, errors] = [join(directory, 'access.key'), new ManualClock(), [] as unknown[]];
  writeFileSync(path, `${OLD.text}\n`);
  const logger = { info: () => {}, error: (fields: unknown) => void errors.push(fields) };
  const watcher = new KeyWatcher(path, clock, logger);
  const put = async (text: string | null) => {
    if (text === null) rmSync(path);
    else writeFileSync(path, text);
    await clock.advance(3 * KEY_REREAD_MS);
    return watcher.report().keys.map(({ id }) => id);
  };
  return { path, watcher, errors, put };
}

test('each file of a rotation is taken without a restart', async (t) => {
  const { errors, put, watcher } = watch(t);
  for (const keys of [[OLD, NEW], [NEW, OLD], [NEW]]) {
    deepEqual(
      await put(keyFileText(keys)),
      keys.map(({ id }) => id),
    );
  }
  deepEqual(
    [watcher.report().keys, errors],
    [[{ id: NEW.id, generation: 2, madeAtMs: 1_000 }], []],
  );
});

test('a file that is missing, cut off or without the key in use changes nothing, and is reported once', async (t) => {
  const { errors, put, watcher } = watch(t);
  for (const [text, problem] of [
    [null, /Cannot read the cluster key/],
    ['', /has 0 characters/],
    [keyFileText([OLD, NEW]).slice(0, -20), /is not the whole list/],
    [keyFileText([NEW]), /lacks the key in use/],
  ] as const) {
    deepEqual(await put(text), [OLD.id]);
    match(watcher.report().problem ?? '', problem);
  }
  equal(errors.length, 4);
  doesNotMatch(JSON.stringify(errors), /oooo|nnnn/);
  await put(`${OLD.text}\n`);
  equal(watcher.report().problem, undefined);
});

test('a server does not start with a list that no rotation writes', (t) => {
  const { path } = watch(t);
  const key = NEW.text;
  for (const clusterKeys of [
    [],
    null,
    [null],
    [{ generation: 0, key }],
    [{ generation: 2, key, madeAt: 'today' }],
    [{ generation: 2, key: 'short' }],
    [2, 2].map((generation) => ({ generation, key })),
    [1, 2, 3].map((generation) => ({ generation, key })),
  ]) {
    writeFileSync(path, JSON.stringify({ clusterKeys }));
    throws(() => readKeyFile(path), { reason: 'badConfiguration' });
  }
});
