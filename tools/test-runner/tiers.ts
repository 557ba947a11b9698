/** When each test file runs: in `npm test`, in the gate, or when the search draws it (docs/TESTING.md#ci). */
import { DEAR_FILES } from './dear-files.ts';
import {
  isLongOnly,
  isLongTest,
  isOnSimulatedTime,
  startsClusters,
  type TestFile,
} from './test-files.ts';

export const RECOMMENDED_NODE = '26';
export const OLDEST_NODE = '20';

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
  'dist/test/upgrade/rolling-upgrade.test.',
  'dist/test/interop/costs/costs.long.',
];

/** Long tests that the search never draws: they download and boot a whole system. */
const RELEASE_ONLY: readonly string[] = [
  'dist/test/interop/deployment/kubelet',
  'dist/test/interop/deployment/systemd.long.',
];

export interface ChangeRule {
  /** The starts of paths in the repository. */
  readonly changes: readonly string[];
  /** Each must match a file, as above. */
  readonly tests: readonly string[];
}

/** The search runs these long tests before any other, in this order, if one of those paths has changed. */
export const LONG_AFTER_CHANGES: readonly ChangeRule[] = [
  {
    // Packaging and dependencies.
    changes: [
      'package',
      'tsconfig',
      'deploy/Dockerfile',
      'deploy/warm',
      'docs/examples/node/',
      'src/bin/',
      'test/interop/deployment/install.',
      ...['bill', 'build', 'bundle', 'compile', 'declarations', 'embed', 'prepare'].map(
        (name) => `tools/${name}`,
      ),
    ],
    tests: ['dist/test/interop/deployment/install.long.'],
  },
  {
    changes: [
      'src/client/messaging/',
      'src/node/library/',
      'tools/declarations',
      'tools/pack-client',
    ],
    tests: ['dist/test/interop/deployment/client-package.long.'],
  },
  {
    // Formats and requests.
    changes: [
      'src/io/node/lock/',
      'src/protocol/',
      'src/replica/',
      'src/store/',
      'test/compat/',
      'test/upgrade/',
    ],
    tests: [
      'dist/test/upgrade/directory-lock.long.',
      'dist/test/upgrade/mixed-access.long.',
      'dist/test/upgrade/way-back.long.',
      'dist/test/upgrade/two-groups-catalogue.long.',
      'dist/test/upgrade/old-rot.long.',
      'dist/test/upgrade/snapshot.long.',
      'dist/test/upgrade/level-3-data.long.',
      'dist/test/upgrade/killed-migration.long.',
      'dist/test/upgrade/stored-data.long.',
    ],
  },
  {
    // Consensus and the log. The short forms of these tests are in the gate.
    changes: ['src/io/node/disk/', 'src/raft/', 'src/replica/', 'src/store/log/'],
    tests: ['dist/test/interop/storage/power-cut.long.', 'dist/test/jepsen-like/smoke.long.'],
  },
];

/** The short tests that depend most on the runtime. */
const ON_OLDEST_NODE: readonly string[] = [
  'dist/src/bin/',
  'dist/src/client/',
  'dist/src/io/',
  'dist/src/node/',
  'dist/src/rpc/',
  'dist/src/broker/front/',
  'dist/test/handle-guard.',
  REAL_FAILOVER,
];

export function isReleaseOnly({ path }: TestFile): boolean {
  return RELEASE_ONLY.some((prefix) => path.startsWith(prefix));
}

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
  const onOldest = files
    .filter((file) => !isLongOnly(file) && !isOnSimulatedTime(file))
    .filter(({ path }) => ON_OLDEST_NODE.some((prefix) => path.startsWith(prefix)));
  const failover = files.filter(({ path }) => path === REAL_FAILOVER);
  // Tests on a clock of their own depend little on the runtime, and are slowest on the oldest.
  const isOnRecommended = (file: TestFile) =>
    startsClusters(file) || isOnSimulatedTime(file) || file.path.startsWith('dist/test/broker/');
  return [
    { files: long, extent: 'long', node: RECOMMENDED_NODE },
    {
      files: [...failover, ...short.filter(isOnRecommended)],
      extent: 'short',
      node: RECOMMENDED_NODE,
    },
    { files: short.filter((file) => !isOnRecommended(file)), extent: 'short', node: null },
    { files: onOldest, extent: 'short', node: OLDEST_NODE },
  ];
}

export function longTestsOfGate(longTests: readonly TestFile[]): readonly TestFile[] {
  return named(LONG_IN_GATE, longTests);
}

export function longTestsAfter(
  changedPaths: readonly string[],
  longTests: readonly TestFile[],
): readonly TestFile[] {
  const hasChanged = (start: string) => changedPaths.some((path) => path.startsWith(start));
  return LONG_AFTER_CHANGES.flatMap(({ changes, tests }) => {
    const files = named(tests, longTests);
    return changes.some(hasChanged) ? files : [];
  });
}

function named(prefixes: readonly string[], longTests: readonly TestFile[]): readonly TestFile[] {
  return prefixes.flatMap((prefix) => {
    const files = longTests.filter(({ path }) => path.startsWith(prefix));
    if (files.length === 0) throw new Error(`No long test starts with ${prefix}`);
    return files;
  });
}
