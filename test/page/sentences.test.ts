/** The server gives the page no sentence without a reason code. */
import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { codesEn, codesZh } from '../../src/page/words/codes.ts';
import { CHECK_IDS } from '../../src/protocol/admin/admin-plan.ts';
import { BROKER_ERROR_CODES } from '../../src/protocol/broker-error.ts';
import { serverSentences, textsIn } from './server-sentences.ts';

/** Commands, keys, markers, and lines for the log. */
const NOT_SHOWN = [
  'account {}',
  'losses {}',
  'outlook {}',
  'Error deserializing request',
  'no step of a change of members: {}',
  'Cannot list network interfaces: only loopback counts as this machine',
  'Cannot write the audit trail: {}',
  'Other machines can reach this node: see docs/access.md',
  'Refused a request',
  'Would refuse a request if access-mode were enforce',
  'Received an operator request',
  'site switch-over --to ',
  'replace {} {}',
  'transfer {}',
  'cert revoke {}',
  'features finalize {}',
  'cluster require',
  'resume --keep-messages',
  'site lift',
  'site locate {} {}',
  'site set {}',
  'site locate',
  'user: {}',
  'users: super',
  'whole reset of {} in {}',
  'application/json; charset=utf-8',
  'topic {}',
  'operations {}',
  'heads {}',
  'disk full',
  // The subject of a finding, which is made of names.
  '{} in {}',
  '{} and {} more',
  'nobody has this secret',
  '{} by {}',
  // Its reason has the value `fromGroup`.
  'Broker group {}: {}',
  'given up',
  'token issued',
  'does not implement the method /mqraft.NameServer',
];

test('every sentence that can reach the page is a declared phrase', () => {
  const undeclared = [...serverSentences()].filter(([text]) => !NOT_SHOWN.includes(text));
  deepEqual(undeclared, [], 'declare them in src/protocol/phrases/, and make them with `worded`');
});

test('every check and every refusal has a name', () => {
  const lacking = (codes: readonly string[], names: object) => codes.filter((id) => !(id in names));
  deepEqual(lacking(CHECK_IDS, codesEn.checks), []);
  deepEqual(lacking(CHECK_IDS, codesZh.checks), []);
  deepEqual(lacking(BROKER_ERROR_CODES, codesZh.errors), []);
});

test('the reader of the source finds joined and nested texts, and no comments', () => {
  const source = "// it's not\nf(/'/, `a $[b ? 'c' : `d $[e]`] ` + 'f')".replace(
    /\[(.*)\]/,
    '{$1}',
  );
  deepEqual(textsIn(source.replace('[e]', '{e}')), ['c', 'd {}', 'a {} f']);
});
