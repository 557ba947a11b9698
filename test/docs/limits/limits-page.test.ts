/** The two pages of limits are generated from the constants, and a new limit must be listed there or declared internal. */
import { deepEqual, equal } from 'node:assert/strict';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { BROKER_SETTINGS } from '../../../src/config/broker-settings.ts';
import { CLIENT_SECTIONS } from './client-limits.ts';
import { listed } from './constants.ts';
import { INTERNAL } from './internal.ts';
import { OPERATOR_SECTIONS } from './operator-limits.ts';
import { innerPageOf, usersPageOf, usersRowsOf } from './page.ts';

const SECTIONS = [...CLIENT_SECTIONS, ...OPERATOR_SECTIONS];
/** The layers that answer clients and operators. */
const FACING = /^(broker|namesrv|protocol)\//;

/** Every bound of a file of limits, and in other files the bounds that a message quotes. */
function boundsIn(file: string, text: string): readonly string[] {
  // A folder of limits counts as one file.
  const place = file.replace(/(?<=\/limits\/).*/, '');
  const isOfLimits = /limits(\.ts|\/)$/.test(place);
  const isQuoted = (name: string) => new RegExp(`\\$\\{[^}]*\\b${name}\\b`).test(text);
  const plain = [...text.matchAll(/^(?:export )?const (\w+_(?:MAX|MIN))\b/gm)]
    .map(([, name = '']) => name)
    .filter((name) => isOfLimits || isQuoted(name));
  const members = [
    ...text.matchAll(/^(?:export )?const ([A-Z_]+)\b[^=\n]*= \{(.*\}|[\s\S]*?^\})/gm),
  ]
    .filter(([, object = '']) => isOfLimits || object.endsWith('LIMITS'))
    .flatMap(([, object = '', body = '']) => {
      // Each member of the shares of a port is a bound with several values.
      const member = object.endsWith('SHARES') ? /^ {2}(\w+): \{/gm : /\b(\w+(?:Max|Min)):/g;
      return [...body.matchAll(member)].map(([, name]) => `${object}.${name}`);
    });
  return [...plain, ...members].map((name) => `${place} ${name}`);
}

const bounds = readdirSync('src', { recursive: true, encoding: 'utf8' })
  .filter((file) => FACING.test(file) && /(?<!\.test)\.ts$/.test(file))
  .flatMap((file) => boundsIn(file, readFileSync(`src/${file}`, 'utf8')));
const internal = Object.entries(INTERNAL).flatMap(([file, names]) =>
  names.split(/\s+/).map((name) => `${file} ${name}`),
);
const covers = (entry: string, bound: string) => bound === entry || bound.startsWith(`${entry}.`);

for (const [path, pageOf] of [
  ['docs/limits.md', usersPageOf],
  ['docs/internals/limits.md', innerPageOf],
] as const) {
  test(`${path} says what the constants say`, () => {
    const page = pageOf(SECTIONS);
    if (process.env['UPDATE'] === '1') writeFileSync(path, page);
    equal(readFileSync(path, 'utf8'), page, 'UPDATE=1 writes it again');
  });
}

test('every bound is on a page, or declared internal', () => {
  const isKnown = (bound: string) =>
    listed.has(bound) ||
    listed.has(`${bound}.userMax`) ||
    internal.some((entry) => covers(entry, bound));
  deepEqual(
    bounds.filter((bound) => !isKnown(bound)),
    [],
    'In test/docs/limits/, give each a row if a user can meet it, or else add it to internal.ts',
  );
});

test('every setting that is a maximum is on the page, and the page names only settings', () => {
  const named = SECTIONS.flatMap(usersRowsOf).flatMap(([, , , setting]) => setting ?? []);
  const keys = Object.keys(BROKER_SETTINGS.table);
  deepEqual(
    keys.filter((key) => key.endsWith('-max') && !named.includes(key)),
    [],
  );
  deepEqual(
    named.filter((key) => !keys.includes(key)),
    [],
  );
});

test('the search finds a planted limit in each form', () => {
  const text = [
    'export const A_MAX = 1;',
    'const B_MAX = 2;',
    'const NEW_LIMITS = {\n  cMax: 3,\n  periodMs: 4,\n} as const;',
    'const OTHER = { dMin: 5 };',
    `throw new Error(\`The most is \${B_MAX}\`);`,
  ].join('\n');
  const namesIn = (file: string) => boundsIn(file, text).map((bound) => bound.split(' ')[1]);
  deepEqual(namesIn('limits.ts'), ['A_MAX', 'B_MAX', 'NEW_LIMITS.cMax', 'OTHER.dMin']);
  deepEqual(namesIn('send.ts'), ['B_MAX', 'NEW_LIMITS.cMax']);
});
