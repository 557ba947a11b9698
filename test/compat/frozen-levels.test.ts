/** The feature levels of the newest release gain nothing, and its fixtures cover all that they have. */

import { deepEqual, notDeepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { VERSION } from '../../src/node/process/version.ts';
import { ADMIN_CALLS } from '../../src/protocol/admin/admin.ts';
import { BROKER_CALLS } from '../../src/protocol/requests/broker-requests.ts';
import { field, list, oneOf, text, variant } from '../../src/protocol/wire/record-fields.ts';
import { COMMANDS } from '../../src/store/state/features/commands.ts';
import { FEATURE_LEVELS } from '../../src/store/state/features/feature-levels.ts';
import { TABLE_FORMS } from '../../src/store/state/features/table-forms.ts';
import { tableOf } from '../../src/store/state/kv/key-codec.ts';
import { TestLog } from '../store/command-log.ts';
import { fixture, type StateFixture, samplesOf } from './fixtures.ts';
import { type Declarations, frozenForms } from './frozen-forms.ts';
import { RELEASES } from './releases.ts';
import { RETIRED_KINDS } from './retired-requests.ts';

const newest = RELEASES.at(-1)!;
const today: Declarations = {
  commands: COMMANDS.all.map(({ format }) => format),
  tables: TABLE_FORMS,
  brokerRequests: BROKER_CALLS.requests,
  adminRequests: ADMIN_CALLS.requests,
};
const isReleased = ({ since }: { readonly since: number }): boolean => since <= newest.level;

test('each feature level belongs to a release, or is the only one of this version', () => {
  const levels = FEATURE_LEVELS.map(({ level, version }) => [level, version]);
  const released = RELEASES.map(({ level, version }) => [level, version]);
  const own = levels.length > released.length ? [[newest.level + 1, VERSION]] : [];
  deepEqual(levels, [...released, ...own]);
});

test(`commands, fields, tables and requests up to level ${newest.level} are those of ${newest.version}`, () => {
  const released = fixture<readonly string[]>(newest, 'forms');
  const forms = frozenForms(today, newest.level);
  const added = forms.filter((line) => !released.includes(line));
  const isRetired = (line: string) =>
    RETIRED_KINDS.some((kind) => line.startsWith(`broker request ${kind}:`));
  const removed = released.filter((line) => !forms.includes(line) && !isRetired(line));
  const advice = `A released level is frozen: declare what is new with \`since: ${newest.level + 1}\``;
  const found = JSON.stringify({ added, removed }, null, 2);
  deepEqual([...added, ...removed], [], `${advice}. ${found}`);
});

test('frozenForms() notices an addition to a released level, and none to a later one', () => {
  const [topic, note] = [field(1, text), (since: number) => field(2, text, { since })];
  const old = { kind: 'old', number: 1, since: 1 };
  const fields = { topic, items: field(3, list({ topic })), deed: oneOf({ a: variant(5, {}) }) };
  const before = { ...today, commands: [{ ...old, fields }] };
  const withFields = (more: object) => ({ commands: [{ ...old, fields: { ...fields, ...more } }] });
  const added = (since: number) => ({ kind: 'added', number: 99, since, fields: {} });
  const additions: readonly ((since: number) => Partial<Declarations>)[] = [
    (since) => ({ commands: [...before.commands, added(since)] }),
    (since) => withFields({ note: note(since) }),
    (since) => withFields({ items: field(3, list({ topic, note: note(since) })) }),
    (since) => withFields({ deed: oneOf({ a: variant(5, {}), b: variant(6, {}, { since }) }) }),
    (since) => ({ tables: [...TABLE_FORMS, { ...TABLE_FORMS[0]!, prefix: '?', since }] }),
    (since) => ({ brokerRequests: [...today.brokerRequests, added(since)] }),
  ];
  const want = frozenForms(before, 2);
  for (const addition of additions) {
    notDeepEqual(frozenForms({ ...before, ...addition(1) }, 2), want);
    notDeepEqual(frozenForms({ ...before, ...addition(2) }, 2), want);
    deepEqual(frozenForms({ ...before, ...addition(3) }, 2), want);
  }
});

test('no released table is empty in the fixtures', () => {
  const { rows } = fixture<StateFixture>(newest, 'state');
  const prefixes = new Set(
    rows.map(([key]) => tableOf(Buffer.from(key, 'hex').toString('latin1'))),
  );
  const empty = TABLE_FORMS.filter(isReleased).filter(({ prefix }) => !prefixes.has(prefix));
  deepEqual(
    empty.map(({ name }) => name),
    [],
  );
});

test('each released command is in the fixtures, as a record and applied in the log', () => {
  const { values, entries } = samplesOf(newest);
  const log = new TestLog();
  const applied = new Set<string>();
  for (const sample of entries) {
    const content = sample(log);
    const commands = 'membership' in content ? [] : content.filter((record) => 'kind' in record);
    for (const { kind } of commands) applied.add(kind);
    log.append(...commands);
  }
  const want = new Set(today.commands.filter(isReleased).map(({ kind }) => kind));
  deepEqual(applied, want);
  deepEqual(new Set(values().commands.map(({ kind }) => kind)), want);
});
