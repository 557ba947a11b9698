import { deepEqual, equal, notEqual, throws } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { cellOf, tableOf, withSection } from './markdown.ts';
import { sectionsOf } from './peers/tables.ts';

const SECTION = {
  page: 'page.md',
  heading: '## Speed',
  table: tableOf([
    ['', 'ms'],
    ['new', '2.0'],
  ]),
  caption: 'Measured on a new machine.',
};

test('withSection() replaces the table and the caption below its heading, and nothing else', () => {
  const pageWith = (middle: string) =>
    `| before |\n\n## Speed\n\nText.\n\n${middle}\n\nMore text.\n\n| after |\n`;
  equal(
    withSection(pageWith('| old |\n|---|\n\nMeasured on an old machine.'), SECTION),
    pageWith('| | ms |\n|---|---:|\n| new | 2.0 |\n\nMeasured on a new machine.'),
  );
});

test('withSection() refuses a page without the heading or its table', () => {
  throws(() => withSection('| old |\n', SECTION), /no table below "## Speed"/);
  throws(() => withSection('## Speed\n\n## Size\n\n| old |\n', SECTION), /no table below/);
});

test('withSection() adds a caption where there is none', () => {
  equal(
    withSection('## Speed\n\n| old |\n\nText.\n', SECTION),
    `## Speed\n\n${SECTION.table}\n\n${SECTION.caption}\n\nText.\n`,
  );
});

test('cellOf() keeps three digits and at most one decimal', () => {
  deepEqual([undefined, 0.84, 9.96, 247.4, 17_149].map(cellOf), ['', '0.8', '10', '247', '17,100']);
});

test('the manual has a place for each table of the comparison', () => {
  const plan = { roundCount: 1, seconds: 1, warmUpCount: 1, pacedPerSecond: 1 };
  for (const section of sectionsOf(new Map(), plan)) {
    const text = readFileSync(section.page, 'utf8');
    notEqual(withSection(text, section), text);
  }
});
