/** When each test file runs: in `npm test`, in the gate, or when the search draws it (docs/TESTING.md#ci). */
import { DEAR_FILES } from './dear-files.ts';
import {
  isLongOnly,
  isLongTest,
  isOnSimulatedTime,
  startsClusters,
  type TestFile,
} from './test-files.ts';

export const RECOMMENDED_NODE = '24';
export const NEWEST_NODE = '26';

/** The one test of `npm test` that starts a real cluster. */
const REAL_FAILOVER = 'dist/test/interop/failover/failover.test.js';

/** Short tests that start no cluster, but need more than Node and npm, or more CPU time than `npm test` has for them. */
const AFTER_NPM_TEST: readonly string[] = [
  'dist/test/helm-chart.',
  'dist/test/monitoring.',
  'dist/tools/release-check/main.',
  'dist/tools/test-runner/landing.',
  'dist/tools/test-runner/main.',
  ...DEAR_FILES,
];

/** Long tests of the gate. Each must match a file: a renamed test must not leave the gate unnoticed. */
export const LONG_IN_GATE: readonly string[] = [
  'dist/test/interop/deployment/install.long.',
  'dist/test/upgrade/directory-lock.long.',
  'dist/test/upgrade/level-3-data.long.',
  'dist/test/upgrade/mixed-access.long.',
  'dist/test/upgrade/old-rot.long.',
  'dist/test/upgrade/rolling-upgrade.test.',
  'dist/test/upgrade/snapshot.long.',
  'dist/test/upgrade/sql-filter.long.',
  'dist/test/upgrade/two-groups-catalogue.long.',
  'dist/test/upgrade/way-back.long.',
  'dist/test/law/planted.long.',
  'dist/test/law/account/planted.long.',
  'dist/test/law/sites/sites.long.',
  'dist/test/law/keeping.long.',
  'dist/test/law/access.long.',
  'dist/test/law/settings.long.',
  'dist/test/law/reach.long.',
  'dist/test/interop/storage/power-cut.long.',
  'dist/test/interop/messages/odd-values.long.',
  'dist/test/interop/costs/costs.long.',
  'dist/test/jepsen-like/smoke.long.',
];

/** The short tests that depend most on the runtime. */
const ON_NEWEST_NODE: readonly string[] = [
  'dist/src/bin/',
  'dist/src/client/',
  'dist/src/io/',
  'dist/src/node/',
  'dist/src/rpc/',
  'dist/src/broker/front/',
  'dist/test/handle-guard.',
  REAL_FAILOVER,
];

export function isInNpmTest(file: TestFile): boolean {
  if (file.path === REAL_FAILOVER) return true;
  if (isLongOnly(file) || startsClusters(file)) return false;
  return !AFTER_NPM_TEST.some((prefix) => file.path.startsWith(prefix));
}

export interface GateGroup {
  readonly files: readonly TestFile[];
  readonly extent: 'short' | 'long';
  /** A major version. null: the one that runs `npm test`. */
  readonly node: string | null;
}

/** What the gate runs after `npm test`. */
export function gateOf(files: readonly TestFile[]): readonly GateGroup[] {
  const long = longTestsOfGate(files.filter(isLongTest));
  const short = files.filter(
    (file) => !isLongOnly(file) && !isInNpmTest(file) && !long.includes(file),
  );
  const onNewest = files
    .filter((file) => !isLongOnly(file) && !isOnSimulatedTime(file))
    .filter(({ path }) => ON_NEWEST_NODE.some((prefix) => path.startsWith(prefix)));
  const failover = files.filter(({ path }) => path === REAL_FAILOVER);
  const isInMemory = (file: TestFile) => !startsClusters(file);
  return [
    // The longest start first.
    { files: long.filter(isInMemory), extent: 'long', node: null },
    { files: short.filter(isInMemory), extent: 'short', node: null },
    {
      files: [...failover, ...short.filter(startsClusters)],
      extent: 'short',
      node: RECOMMENDED_NODE,
    },
    { files: long.filter(startsClusters), extent: 'long', node: RECOMMENDED_NODE },
    { files: onNewest, extent: 'short', node: NEWEST_NODE },
  ];
}

export function longTestsOfGate(longTests: readonly TestFile[]): readonly TestFile[] {
  return LONG_IN_GATE.flatMap((prefix) => {
    const named = longTests.filter(({ path }) => path.startsWith(prefix));
    if (named.length === 0) throw new Error(`No long test starts with ${prefix}`);
    return named;
  });
}
