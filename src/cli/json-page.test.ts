import { deepEqual, ok } from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';

const page = readFileSync('docs/cli-json.md', 'utf8');

test('docs/cli-json.md names every object that a command prints', () => {
  const sources = readdirSync('src/cli', { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts') && !name.endsWith('.test.ts'))
    .map((name) => readFileSync(join('src/cli', name), 'utf8'));
  const kinds = sources.flatMap((text) =>
    [...text.matchAll(/jsonLine\(\{\s*kind: '(\w+)'/g)].map(([, kind]) => kind ?? ''),
  );
  ok(kinds.length > 20, 'the pattern finds them');
  deepEqual(
    [...new Set(kinds)].filter((kind) => !page.includes(`\`${kind}\``)),
    [],
  );
});
