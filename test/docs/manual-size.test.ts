/** The users' manual stays short enough to be read. */
import { equal, ok } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { USERS_PAGES } from './pages.ts';

const MANUAL_WORDS_MAX = 60_000;

/** The changelog is no part of it: it grows with each release, and a reader needs only the releases after their own. */
const MANUAL = USERS_PAGES.filter((page) => page !== 'CHANGELOG.md' && !page.endsWith('.zh-CN.md'));

const HTML_COMMENT = /<!--[\s\S]*?-->/g;
/** The bar between two cells, or the line under the head of a table. */
const TABLE_RULE = /^\|[-:|]*$/;

/** Whitespace-separated words, without HTML comments and table rules. Commands and their output count. */
function wordCountOf(page: string): number {
  const words = page.replaceAll(HTML_COMMENT, ' ').match(/\S+/g) ?? [];
  return words.filter((word) => !TABLE_RULE.test(word)).length;
}

test('HTML comments and table rules are no words', () => {
  equal(wordCountOf('One <!-- not\nthis -->\n\n| two | three |\n|---|---:|\n| `4` | a\\|b |\n'), 5);
});

test(`the English pages of the users' manual have at most ${MANUAL_WORDS_MAX} words`, () => {
  const total = MANUAL.reduce((sum, page) => sum + wordCountOf(readFileSync(page, 'utf8')), 0);
  ok(
    total <= MANUAL_WORDS_MAX,
    `They have ${total}. Say each fact once, or move it to docs/internals/`,
  );
});
