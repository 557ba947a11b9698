import { ok } from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { commandsPage } from './commands-page.ts';

const PATH = 'docs/commands.md';

test('docs/commands.md lists every command', async () => {
  const page = await commandsPage();
  if (process.env['UPDATE'] === '1') writeFileSync(PATH, page);
  ok(
    readFileSync(PATH, 'utf8') === page,
    `${PATH} is out of date: UPDATE=1 node --test dist/test/docs/commands-page.test.js`,
  );
});
