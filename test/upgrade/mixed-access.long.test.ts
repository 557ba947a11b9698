/** A group of this build and the last release enforces access control, whichever of the two leads. */
import { deepEqual, doesNotMatch, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { LAST_RELEASE } from '../compat/releases.ts';
import { AccessScene, APP, REFUSED } from '../interop/helpers/access-scene.ts';
import { jsonLines } from '../interop/helpers/dev-process.ts';
import { owning } from '../interop/helpers/owner.ts';
import { waitFor } from '../interop/helpers/test-cluster.ts';
import { releasedProgram, THIS_BUILD, whyNoReleasedProgram } from './released-program.ts';

const ADMIN = { user: 'admin', secret: 'secret of the super user' };
const [OLD, NEW] = ['n1', 'n2'];
const PORTS = ['grpc', 'remoting'] as const;

interface StatusLine {
  readonly groups: readonly { readonly nodes: readonly { readonly state: string }[] }[];
}

const options = { skip: whyNoReleasedProgram(LAST_RELEASE), timeout: 240_000 };

test('users are served and revoked under a leader of either version', options, async () => {
  await owning(async (owner) => {
    const { binFolder } = releasedProgram(LAST_RELEASE);
    const binFolderOf = (name: string) => (name === OLD ? binFolder : THIS_BUILD);
    // Otherwise the new founders take their own level if the old one starts last.
    const level = ['--feature-level', `${LAST_RELEASE.level}`];
    const scene = await AccessScene.start(3, ['*'], () => level, { binFolderOf });
    owner.after(() => scene.close());
    const { cluster } = scene;
    await scene.addUser(ADMIN, '--super');
    await scene.mqRaft('topic', 'create', 'orders');
    const run = async (...words: readonly string[]): Promise<string> => {
      const where = ['--namesrv', cluster.nameServer, '--timeout', '30s'];
      const { code, stderr, stdout } = await scene
        .commandOf(owner, ADMIN, ...words, ...where)
        .end();
      equal(code, 0, stderr);
      return stdout;
    };
    for (const leader of [OLD, NEW]) {
      await cluster.converged();
      await run('transfer', leader);
      const guest = { user: `guest-${leader}`, secret: 'secret of a guest' };
      await scene.addUser(guest, '--super');
      await cluster.converged();
      for (const { nodeId, http } of cluster.nodes) {
        const isReady = async () => (await fetch(`http://${http}/readyz`)).ok || null;
        await waitFor(`${nodeId} to be ready`, isReady);
        for (const port of PORTS) equal(await scene.sendAt(nodeId, port, guest, 'orders'), null);
      }
      await run('user', 'delete', guest.user);
      await cluster.converged();
      for (const { nodeId } of cluster.nodes) {
        for (const port of PORTS)
          match((await scene.sendAt(nodeId, port, guest, 'orders')) ?? 'stored', REFUSED);
      }
      ok(await scene.sends(APP, 'orders'));
      await run('consume', 'orders', '--group', 'billing', '--max', '7');
      await run('topic', 'create', 'scratch');
      await run('group', 'create', 'scratch');
      await run('topic', 'purge', 'scratch', '--yes');
      for (const noun of ['group', 'topic']) await run(noun, 'delete', 'scratch', '--yes');
      doesNotMatch((await run('topic', 'list')) + (await run('group', 'list')), /scratch/);
      const [status] = jsonLines<StatusLine>(await run('status', '-o', 'json'));
      deepEqual(
        status?.groups.flatMap(({ nodes }) => nodes.map(({ state }) => state)),
        ['ready', 'ready', 'ready'],
      );
    }
  });
});
