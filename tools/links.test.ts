/** Everything that a page refers to exists: links, headings, files, commands and options. */
import { deepEqual, ok } from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { commandProblems, isSelfContained } from '../test/docs/command-check.ts';
import { commandBlocksOf, PAGES } from '../test/docs/pages.ts';

const proseOf = (page: string): string =>
  readFileSync(page, 'utf8').replaceAll(/^```[\s\S]*?^```/gm, '');

/** As GitHub makes them. */
function anchorsOf(page: string): ReadonlySet<string> {
  const headings = [...proseOf(page).matchAll(/^#+ (.*)$/gm)].map(([, heading = '']) => heading);
  return new Set(
    headings.map((heading) =>
      heading
        .replaceAll(/\[([^\]]*)\]\([^)]*\)/g, '$1')
        .toLowerCase()
        .replaceAll(/[^\p{L}\p{N}_\- ]/gu, '')
        .replaceAll(' ', '-'),
    ),
  );
}

function isDead(page: string, link: string): boolean {
  const [path = '', anchor] = link.split('#');
  const target = path === '' ? page : join(dirname(page), path);
  if (!existsSync(target)) return true;
  return anchor !== undefined && target.endsWith('.md') && !anchorsOf(target).has(anchor);
}

const links = PAGES.flatMap((page) =>
  [...proseOf(page).matchAll(/\]\(([^)\s]+)\)/g)].map(([, link = '']) => ({ page, link })),
).filter(({ link }) => !/^[a-z]+:/.test(link));

test('links between pages lead somewhere', () => {
  ok(links.length > 50);
  deepEqual(
    links
      .filter(({ page, link }) => isDead(page, link))
      .map(({ page, link }) => `${page}: ${link}`),
    [],
  );
});

test('the pages of the package link only to what it has, and its image is built from all of that', () => {
  const { files } = JSON.parse(readFileSync('package.json', 'utf8')) as { files: string[] };
  const isPacked = (path: string) =>
    [...files, 'LICENSE'].some((each) => path === each || path.startsWith(`${each}/`));
  const targetOf = (page: string, link: string) => join(dirname(page), link.replace(/#.*/, ''));
  deepEqual(
    links.filter(
      ({ page, link }) =>
        isPacked(page) && !link.startsWith('#') && !isPacked(targetOf(page, link)),
    ),
    [],
  );
  const context = readFileSync('deploy/Dockerfile.dockerignore', 'utf8').split('\n');
  deepEqual(
    files.filter((each) => !each.startsWith('!') && !context.includes(`!${each}`)),
    ['dist/src'],
  );
});

test('files, commands and options named in the text exist', async () => {
  const problems: string[] = [];
  for (const page of PAGES) {
    for (const [, code = ''] of proseOf(page).matchAll(/`([^`]+)`/g)) {
      const isPath = /^(src|test|tools|deploy)\/[\w./-]+$/.test(code);
      if (isPath && !existsSync(code)) problems.push(`${page}: no file ${code}`);
      // Running text abbreviates commands, so only unknown names count.
      const unknown = (await commandProblems(code)).filter((problem) =>
        /unknown \w+ '?[a-z-]/.test(problem),
      );
      problems.push(...unknown.map((problem) => `${page}: ${code}: ${problem}`));
    }
  }
  ok(problems.length === 0, problems.join('\n'));
});

/** Their commands need a container engine, Kubernetes or a running systemd. */
const MAY_STAY_UNRUN = ['docs/operations/deploy.md'];

const MARKER_HELP = `
An unmarked block is run against a fresh local cluster (npm run test:only -- page-commands), so it may
only use mq-raft, relative paths and no addresses. Otherwise add it to a page-commands-* test, and put this above it:
  <!-- run by: PATH OF THE TEST -->
Marked commands must still parse: use example values, not placeholders. See docs/TESTING.md.`;

test('every command block parses, and is either runnable or marked', async () => {
  const problems: string[] = [];
  for (const page of PAGES) {
    for (const { line, commands, marker } of commandBlocksOf(readFileSync(page, 'utf8'))) {
      const report = (problem: string): void => void problems.push(`${page}:${line}: ${problem}`);
      if (marker?.kind === 'run by' && !readFileSync(marker.text, 'utf8').includes(page))
        report(`${marker.text} does not name this page`);
      if (marker?.kind === 'not run' && !MAY_STAY_UNRUN.includes(page)) report('no test runs it');
      const outside = commands.find(({ text }) => !isSelfContained(text));
      if (marker === null && outside !== undefined) report(`needs a marker: ${outside.text}`);
      for (const { text } of commands) {
        for (const problem of await commandProblems(text)) report(`${text}: ${problem}`);
      }
    }
  }
  ok(problems.length === 0, [...problems, MARKER_HELP].join('\n'));
});
