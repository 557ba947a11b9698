/** What `check` says about the cluster key. */
import { equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { NodeId } from '../../src/base/units.ts';
import { keyCheck } from '../../src/broker/group/admin/plan/key-check.ts';
import { checkReportText } from '../../src/cli/cluster/doctor-output.ts';
import { type KeyFileReport, NOTHING_REQUIRED } from '../../src/protocol/requests/security.ts';
import { aHealth } from '../cli/memory-group.ts';

const DAY_MS = 24 * 3_600_000;
const OLD = { id: 'aaaaaaaa', generation: 1 };
const NEW = { id: 'bbbbbbbb', generation: 2, madeAtMs: 60 * DAY_MS };

/** The output on day 100, for one member with each of these files. */
function printed(...files: readonly KeyFileReport[]): string {
  const healths = files.map((keyFile, at) => {
    const own = { settings: NOTHING_REQUIRED, required: null, keyId: '', plainTo: [], keyFile };
    const security = { ...own, hasCertificate: false, isNodeCertificate: false };
    return aHealth(NodeId(`n${at + 1}`), { security });
  });
  const check = keyCheck(healths, 100 * DAY_MS);
  const report = { checks: check ? [check] : [], consumerChecks: [], members: [] };
  return checkReportText(report, report.checks, 200, (text) => text);
}

test('the age is shown although the check passes: by the date of the key, or else of its oldest file', () => {
  match(printed({ keys: [NEW], writtenAtMs: 99 * DAY_MS }), /generation 2, age in days: 40\n/);
  const bare = [90, 10].map((day) => ({ keys: [OLD], writtenAtMs: day * DAY_MS }));
  match(printed(...bare), /generation 1, age in days: 90 or more\n/);
  equal(keyCheck([aHealth(NodeId('n1'))], 0), null);
});

test('an unfinished rotation and a refused file are warnings', () => {
  const done = { keys: [NEW], writtenAtMs: 0 };
  match(printed(done, { ...done, keys: [NEW, OLD] }), /review +clusterKey of n2.*key rotate/s);
  match(printed({ ...done, problem: 'it is cut off' }), /review +clusterKey of n1.*cut off/s);
});
