/** The excuses of the law and the exceptions of the guarantees are one list. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { test } from 'node:test';
import { type Citation, EXCUSES, LOSSES, NOT_OWED } from './excuses.ts';

const PROMISES = 'One broker group';
const CHOSEN_LOSSES = 'Losses that an operator chooses';

const ONLY_WAITS = 'The law sets no deadline for it, and asks that it ends after the faults';
const IS_FAULT = 'The law counts its cause as a fault, during which a try may fail';

/** The exceptions that no excuse cites: words of the row, and why the law needs none. */
const WITHOUT_EXCUSE: Readonly<Record<string, string>> = {
  'A bundle with parts in several': 'Each part has the excuses of any message, and no others',
  'the disk is full': IS_FAULT,
  'a send with a key': `${IS_FAULT}, or finds the open transaction`,
  'a node does not know that its users are current': IS_FAULT,
  'later sends have overtaken it': 'The leader asks for that long only during a fault',
  'may be a lite consumer': ONLY_WAITS,
  'a consumer would be harmed': 'A command that is refused promises nothing',
  'a broadcasting member that has reconnected': ONLY_WAITS,
  'its name server is not ready': 'Producers begin after the nodes have registered',
  'a new broadcasting member': 'No run has that many members',
  '`--accept-skips`': 'The law allows no skip, also after this option',
  '`restore --accept-gap`': 'No run lasts a day',
  '`resume --consumers-back`': 'A run gives this option only when all consumers are back',
};

interface Row {
  readonly section: string;
  /** Without the addresses of its links. */
  readonly text: string;
  readonly pages: readonly string[];
}

const LINK = /\[([^\]]+)\]\(([^)#]+)[^)]*\)/g;
const CITATIONS: readonly (readonly [string, Citation])[] = Object.entries(EXCUSES);
const ROWS = rowsOf('docs/guarantees.md');

/** A row is a promise with its heading, an item of the two lists that follow, or a line of a table. */
function rowsOf(path: string): readonly Row[] {
  const [, , promises = '', several = '', disaster = '', exceptions = ''] = partsOf(
    readFileSync(path, 'utf8'),
    '## ',
  );
  const rows = (part: string, texts: readonly string[]) =>
    texts.map((text) => ({
      section: part.slice(0, part.indexOf('\n')),
      text: text.replaceAll(LINK, '$1'),
      pages: Array.from(text.matchAll(LINK), ([, , page]) => `docs/${page}`),
    }));
  return [
    ...rows(promises, partsOf(promises, '### ').slice(1)),
    ...[several, disaster].flatMap((part) => rows(part, partsOf(part, '- ').slice(1))),
    // A table begins with its titles and a rule.
    ...partsOf(exceptions, '### ').flatMap((part) => rows(part, partsOf(part, '|').slice(3))),
  ];
}

function partsOf(text: string, lineStart: string): readonly string[] {
  return text.split(`\n${lineStart}`);
}

function rowWith(words: string): Row {
  const rows = ROWS.filter(({ text }) => text.includes(words));
  equal(rows.length, 1, `${rows.length} rows of the guarantees say "${words}"`);
  return rows[0]!;
}

test('each excuse cites one row of the guarantees, and its detail is on a page that the row links', () => {
  for (const [name, { detail, row }] of CITATIONS) {
    const { pages } = rowWith(row);
    if (detail === undefined) continue;
    const isSaid = pages.some((page) => readFileSync(page, 'utf8').includes(detail));
    ok(isSaid, `${name}: none of ${pages} says "${detail}"`);
  }
});

test('a message is lost only by the choice of an operator, and is not owed only by the words of a promise', () => {
  const sectionsOf = (table: Record<string, Citation>) => [
    ...new Set(Object.values(table).map(({ row }) => rowWith(row).section)),
  ];
  deepEqual([sectionsOf(LOSSES), sectionsOf(NOT_OWED)], [[CHOSEN_LOSSES], [PROMISES]]);
});

test('each exception has an excuse, or a reason why the law needs none, and never both', () => {
  const cited = new Set(CITATIONS.map(([, { row }]) => rowWith(row)));
  const listed = new Set(Object.keys(WITHOUT_EXCUSE).map(rowWith));
  const wrong = ROWS.filter(
    (row) => row.section !== PROMISES && cited.has(row) === listed.has(row),
  );
  deepEqual(
    wrong.map(({ text }) => text),
    [],
  );
});

test('some check names each excuse', () => {
  const sources = readdirSync('test/law', { encoding: 'utf8', recursive: true })
    .filter((path) => path.endsWith('.ts') && !/(\.test|excuses)\.ts$/.test(path))
    .map((path) => readFileSync(`test/law/${path}`, 'utf8'));
  const isNamed = (name: string) => sources.some((source) => source.includes(`'${name}'`));
  deepEqual(
    Object.keys(EXCUSES).filter((name) => !isNamed(name)),
    [],
  );
});

test('the Chinese guarantees have the same rows, with the same links', () => {
  const linksOf = (rows: readonly Row[]) => rows.map(({ pages }) => pages.toSorted());
  deepEqual(linksOf(rowsOf('docs/guarantees.zh-CN.md')), linksOf(ROWS));
});
