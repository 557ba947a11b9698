/** The pages of formats say what the declarations say; `UPDATE=1` writes their tables again. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { withSharedStructures } from '../../../../test/docs/shared-structures.ts';
import { ADMIN_CALLS } from '../../../protocol/admin/admin.ts';
import { BROKER_CALLS } from '../../../protocol/requests/broker-requests.ts';
import type { AnyMessage, RequestForm } from '../../../protocol/requests/define-request.ts';
import type { Fields } from '../../../protocol/wire/record-fields.ts';
import { COMMANDS } from './commands.ts';
import { FEATURE_LEVELS } from './feature-levels.ts';
import { TABLE_FORMS, TABLES } from './table-forms.ts';

interface Generated {
  readonly page: string;
  readonly name: string;
  readonly lines: readonly string[];
}

function fieldsOf(fields: Fields, from: number): string {
  const texts = Object.entries(fields).map(([name, { number, type, since }]) => {
    return `${number} ${name} ${type.name}${since > from ? ` (since ${since})` : ''}`;
  });
  return texts.join('; ');
}

const commands: Generated = {
  page: 'docs/format/records.md',
  name: 'commands',
  lines: [
    '| Number | Command | Since | What it does | Fields |',
    '|---|---|---|---|---|',
    ...COMMANDS.all.map(({ format, summary }) => {
      const { number, kind, since, fields } = format;
      return `| ${number} | \`${kind}\` | ${since} | ${summary} | ${fieldsOf(fields, since)} |`;
    }),
  ],
};

function requestsOf(
  name: string,
  requests: readonly RequestForm<AnyMessage, AnyMessage>[],
): Generated {
  const forms = [...requests].sort((a, b) => a.number - b.number);
  const answers = [...new Set(forms.flatMap((form) => form.answers))];
  return {
    page: 'docs/format/requests.md',
    name,
    lines: [
      '| Number | Request | Since | Fields | Answer |',
      '|---|---|---|---|---|',
      ...forms.map(({ number, kind, since, fields, answers: own }) => {
        const kinds = own.map((form) => `\`${form.kind}\``).join(', ');
        return `| ${number} | \`${kind}\` | ${since} | ${fieldsOf(fields, since)} | ${kinds} |`;
      }),
      '',
      '| Number | Answer | Fields |',
      '|---|---|---|',
      ...answers
        .sort((a, b) => a.number - b.number)
        .map(({ number, kind, fields }) => `| ${number} | \`${kind}\` | ${fieldsOf(fields, 1)} |`),
    ],
  };
}

const SNAPSHOT_WORDS = { state: 'yes', part: 'in part', derived: 'no' } as const;

const tables: Generated = {
  page: 'docs/format/derived-state.md',
  name: 'tables',
  lines: [
    '| Table | Since | Key after the prefix | Value | Snapshot | Digest |',
    '|---|---|---|---|---|---|',
    ...TABLE_FORMS.map(({ prefix, name, since, key, value, snapshot, isCompared }) => {
      const ways = `${SNAPSHOT_WORDS[snapshot]} | ${isCompared ? 'yes' : 'no'}`;
      return `| \`${prefix}\` ${name} | ${since} | ${key} | ${value} | ${ways} |`;
    }),
  ],
};

const levels: Generated = {
  page: 'docs/internals/features.md',
  name: 'feature levels',
  lines: [
    '| Level | Since version | Brings |',
    '|---|---|---|',
    ...FEATURE_LEVELS.map(({ level, version, brings }) => `| ${level} | ${version} | ${brings} |`),
  ],
};

function requestTables(): readonly Generated[] {
  const whole = [
    requestsOf('requests to a broker', BROKER_CALLS.requests),
    requestsOf('requests of administration', ADMIN_CALLS.requests),
  ];
  const { texts, structures } = withSharedStructures(whole.map(({ lines }) => lines.join('\n')));
  const rows = [...structures].map(([name, fields]) => `| *${name}* | ${fields} |`).sort();
  const lines = ['| Name | Fields |', '|---|---|', ...rows];
  return [
    ...whole.map((each, at) => ({ ...each, lines: texts[at]!.split('\n') })),
    { page: 'docs/format/requests.md', name: 'shared structures', lines },
  ];
}

const PAGES = [commands, tables, levels, ...requestTables()];

for (const { page, name, lines } of PAGES) {
  test(`${page} has the table of ${name}`, () => {
    const text = readFileSync(page, 'utf8');
    const [begin, end] = [`<!-- generated: ${name} -->\n`, '<!-- end -->'];
    const from = text.indexOf(begin) + begin.length;
    const to = text.indexOf(end, from);
    assert.ok(from >= begin.length && to >= from, `${begin.trim()} and ${end} are in the page`);
    const wanted = `${text.slice(0, from)}${lines.join('\n')}\n${text.slice(to)}`;
    if (process.env['UPDATE'] === '1') writeFileSync(page, wanted);
    assert.equal(readFileSync(page, 'utf8'), wanted, 'UPDATE=1 writes it again');
  });
}

test('levels have no gaps, and everything is since one that exists', () => {
  assert.deepEqual(
    FEATURE_LEVELS.map(({ level }) => level),
    FEATURE_LEVELS.map((_, i) => i + 1),
  );
  for (const { since } of [...TABLES.all, ...COMMANDS.all.map(({ format }) => format)]) {
    assert.ok(since >= 1 && since <= FEATURE_LEVELS.length);
  }
});
