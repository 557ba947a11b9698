/** The account agrees with the official clients of both protocols, under access control and after a killed leader. */
import { deepEqual, equal, ok, rejects } from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { ACCOUNT_TERMS } from '../../../src/protocol/requests/account.ts';
import { AccessScene, APP } from '../helpers/access-scene.ts';
import {
  hasReceivedAll,
  KEYED_CATCH_UP_MS,
  KEYED_NAMES,
  KEYED_TOPICS,
  keyedPrograms,
  startKeyedClients,
  untilMoreConsumed,
} from '../helpers/keyed-clients.ts';
import { LONG_BODY_TIMEOUT_MS, owning } from '../helpers/owner.ts';
import { waitFor } from '../helpers/test-cluster.ts';

type Figures = Readonly<Record<'stored' | (typeof ACCOUNT_TERMS)[number], number>>;

interface Account {
  readonly stored: number;
  readonly balanced: boolean;
  readonly groups: readonly (Figures & { readonly group: string })[];
}

const programs = await keyedPrograms();

/** With the application's own credentials. @throws if the exit code is not 0 */
async function accountAsApp(scene: AccessScene, ...args: readonly string[]): Promise<Account> {
  const path = join(scene.directory, 'app.credentials');
  writeFileSync(path, `accessKey: ${APP.user}\nsecretKey: ${APP.secret}\n`, {
    mode: 0o600,
  });
  const reach = ['--namesrv', scene.cluster.nameServer, '--timeout', '30s', '--credentials', path];
  const words = ['dist/src/bin/mq-raft.js', 'account', ...args, '-o', 'json', ...reach];
  return JSON.parse((await promisify(execFile)(process.execPath, words)).stdout);
}

test(
  'the account ends balanced, with the figures that the clients counted',
  { skip: typeof programs === 'string' && programs },
  (t) =>
    owning(async (owner) => {
      ok(typeof programs !== 'string');
      const scene = await AccessScene.start(3, [KEYED_NAMES]);
      owner.after(() => scene.close());
      const { cluster } = scene;
      for (const topic of Object.values(KEYED_TOPICS)) {
        await scene.mqRaft('topic', 'create', topic, '--keep-unconsumed');
      }
      const addresses = {
        grpc: cluster.nodes.map(({ grpc }) => grpc),
        classic: [cluster.nameServer],
      };
      const clients = await startKeyedClients(owner, programs, addresses);
      const accountOf = async (topic: string): Promise<Account> =>
        JSON.parse(await scene.mqRaft('account', topic, '-o', 'json'));
      await untilMoreConsumed(clients);

      const leader = await cluster.leader();
      await cluster.kill(leader);
      await cluster.leader();
      await cluster.startNode(leader);
      await untilMoreConsumed(clients);
      for (const { topic } of clients) ok((await accountOf(topic)).balanced, 'while they work');
      for (const { client } of clients) await client.stopSending();

      for (const { client, topic } of clients) {
        await client.until('every message', () => hasReceivedAll(client), KEYED_CATCH_UP_MS);
        const settled = async () => {
          const found = await accountOf(topic);
          return found.groups.every((each) => each.waiting + each.inFlight === 0) ? found : null;
        };
        const { groups, stored } = await waitFor(
          'the last acknowledgements',
          settled,
          KEYED_CATCH_UP_MS,
        );
        const { failures, received, sent } = client;
        t.diagnostic(`${topic}: ${sent.size} sent, ${failures.length} given up, ${stored} stored`);
        ok(stored >= sent.size && stored <= sent.size + failures.length);
        equal(groups.length, new Set(received.map(({ way }) => way)).size);
        for (const figures of groups) {
          const way = figures.group.endsWith('-simple') ? 'simple' : 'push';
          const ids = received.filter((line) => line.way === way).map(({ messageId }) => messageId);
          // A send that was given up may be stored. The classic application repeats it with the same id.
          const copyCount = topic === KEYED_TOPICS.classic ? failures.length : 0;
          const idCount = new Set(ids).size;
          ok(stored >= idCount && stored <= Math.min(ids.length, idCount + copyCount));
          const others = Object.fromEntries(ACCOUNT_TERMS.map((term) => [term, 0]));
          const want = { ...others, stored, acknowledged: stored, balanced: true };
          deepEqual(figures, { ...figures, ...want });
          deepEqual((await accountAsApp(scene, topic, '--group', figures.group)).groups, [figures]);
        }
        await rejects(accountAsApp(scene, topic), { code: 4 });
        deepEqual(
          JSON.parse(await scene.mqRaft('account', topic, '--losses', '-o', 'json')).losses,
          [],
        );
      }
    }, LONG_BODY_TIMEOUT_MS),
);
