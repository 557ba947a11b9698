/** The model shares no code with the broker. */
import { deepEqual, ok } from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { test } from 'node:test';

const FOLDER = 'test/law/model';

test('the model imports nothing from outside its folder', () => {
  const names = readdirSync(FOLDER).filter((name) => !name.endsWith('.test.ts'));
  const imported = names.flatMap((name) =>
    Array.from(
      readFileSync(`${FOLDER}/${name}`, 'utf8').matchAll(/from '(.+)'/g),
      ([, path]) => path,
    ),
  );
  ok(imported.length > 0);
  deepEqual(
    imported.filter((path) => path?.startsWith('./') !== true),
    [],
  );
});
