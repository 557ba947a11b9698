/** The responses of mq-raft to compat/remoting-script.ts, against those recorded from RocketMQ 5.5.0. */
import { deepEqual, notEqual } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { RECORDING, runScript } from '../../compat/remoting-script.ts';
import { owning } from '../helpers/owner.ts';
import { TestCluster } from '../helpers/test-cluster.ts';

/** By step: the part of RocketMQ's line that differs, and ours. docs/internals/conformance.md gives the reasons. */
const DIFFERENCES: Readonly<Record<string, readonly [theirs: string | RegExp, ours: string]>> = {
  'missing field': ['1', '29'],
  'send back an unknown offset': ['1', '29'],
  'commit an unknown transaction': ['1', '29'],
  'largest offset of an unknown topic': ['0 offset=0', '17'],
  'send to a read-only topic': ['0', '16'],
  'send to an unknown queue': ['29', '0'],
  // The last two are in sysFlag.
  'bytes of a compressed record': ['00000301', '00000001'],
  'pull after the commit': [',TRAN_MSG=true 8', ',TRAN_MSG=true 0'],
};

test('the classic ports respond as RocketMQ does, except for the known differences', () =>
  owning(async (owner) => {
    const expected: Record<string, string> = JSON.parse(readFileSync(RECORDING, 'utf8'));
    for (const [step, [theirs, ours]] of Object.entries(DIFFERENCES)) {
      const recorded = expected[step] ?? '';
      expected[step] = recorded.replace(theirs, ours);
      notEqual(expected[step], recorded, `"${step}" is listed as a difference`);
    }
    const cluster = await TestCluster.start({ nodeCount: 1 });
    owner.after(() => cluster.close());
    deepEqual(await runScript(cluster.nameServer), expected);
  }));
