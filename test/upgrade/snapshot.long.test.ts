/** A node that is behind during an upgrade gets its snapshot from peers that run the other version. */
import { deepEqual } from 'node:assert/strict';
import { suite, test } from 'node:test';
import { LAST_RELEASE } from '../compat/releases.ts';
import { sentMore } from '../interop/helpers/official-client.ts';
import { owning } from '../interop/helpers/owner.ts';
import {
  caughtUp,
  everythingIsThere,
  KEEPS_LITTLE,
  leaveBehind,
  startSmallLog,
} from '../interop/helpers/small-log.ts';
import { releasedProgram, THIS_BUILD, whyNoReleasedProgram } from './released-program.ts';

const skip = whyNoReleasedProgram(LAST_RELEASE);
const brokerArgs = [
  ...(KEEPS_LITTLE.brokerArgs ?? []),
  '--feature-level',
  String(LAST_RELEASE.level),
];

suite('a snapshot between versions', { skip, timeout: 290_000 }, () => {
  for (const direction of ['from', 'to']) {
    test(`${direction} ${LAST_RELEASE.version}`, () =>
      owning(async (owner) => {
        const programs = [releasedProgram(LAST_RELEASE).binFolder, THIS_BUILD];
        const [sender, receiver] = direction === 'from' ? programs : programs.toReversed();
        let away: string | null = null;
        const binFolderOf = (nodeId: string) => (nodeId === away ? receiver! : sender!);
        const group = await startSmallLog(owner, 'mixed-snapshot', { binFolderOf, brokerArgs });
        await sentMore(group.load, 200);
        away = group.followers[0]!;
        await leaveBehind(group, [away]);
        await group.cluster.startNode(away);
        await caughtUp(group, away);
        await sentMore(group.load, 100);
        await everythingIsThere(owner, group);
        deepEqual(group.load.failures, []);
      }));
  }
});
