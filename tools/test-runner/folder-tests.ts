/** Which long tests a change to a folder calls for. */
import { dirname } from 'node:path';
import { sourceOf } from './jobs.ts';
import type { TestFile } from './test-files.ts';

const LAW = 'test/law/';
const STACK = 'test/stack/';
const FAULTS = 'test/jepsen-like/';
const interop = (...names: readonly string[]) => names.map((name) => `test/interop/${name}/`);

/** A folder, with all below it that has no row of its own -> the starts of the paths of its long tests. */
export const TESTS_OF_FOLDER: Readonly<Record<string, readonly string[]>> = {
  'src/base': [LAW, STACK],
  'src/bin': interop('cli', 'deployment'),
  'src/broker': [LAW, 'test/broker/', ...interop('messages')],
  'src/broker/cluster': [LAW, ...interop('broker-groups', 'failover')],
  'src/broker/front': [LAW, ...interop('clients', 'failover', 'messages')],
  'src/broker/front/access': interop('security'),
  'src/broker/front/classic': [LAW, ...interop('classic')],
  'src/broker/front/http': interop('deployment'),
  'src/broker/group/admin': ['test/admin/', STACK, ...interop('membership', 'sites')],
  'src/broker/group/messaging/archive': ['test/replica/archive', ...interop('recovery')],
  'src/broker/group/topology/catalogue': [LAW, ...interop('broker-groups')],
  'src/broker/group/admin/fail-over': [LAW, ...interop('sites')],
  'src/broker/group/topology/moves': [LAW, `${FAULTS}moves`, ...interop('broker-groups')],
  'src/broker/group/recovery/reconcile': [LAW, `${FAULTS}sites`, ...interop('sites')],
  'src/cli': ['test/transcript/', ...interop('cli', 'manual')],
  'src/client': ['src/client/', ...interop('clients', 'failover')],
  'src/config': interop('cli', 'deployment'),
  'src/io': interop('storage', 'security'),
  'src/namesrv': [LAW, ...interop('classic', 'failover')],
  'src/node': interop('deployment', 'failover', 'security', 'storage'),
  'src/page': ['test/interop/deployment/page'],
  'src/protocol': [LAW, ...interop('classic', 'clients', 'messages')],
  'src/raft': ['test/sim/', STACK, FAULTS],
  'src/replica': ['src/replica/', 'test/replica/', STACK, ...interop('membership', 'storage')],
  'src/rpc': interop('failover', 'security'),
  'src/store': ['src/store/', STACK, ...interop('recovery', 'storage')],
  'src/store/state': ['src/store/state/', LAW, 'test/broker/', ...interop('messages')],
};

/** A folder of tests calls for its own long tests, or else for those of the nearest folder above it. */
export function testsOfFolder(folder: string, longTests: readonly TestFile[]): readonly TestFile[] {
  if (!folder.includes('/')) return [];
  const starts = TESTS_OF_FOLDER[folder] ?? (folder.startsWith('test/') ? [`${folder}/`] : []);
  const tests = longTests.filter((file) =>
    starts.some((start) => sourceOf(file).startsWith(start)),
  );
  return tests.length > 0 ? tests : testsOfFolder(dirname(folder), longTests);
}
