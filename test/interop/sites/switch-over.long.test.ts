/** Two broker groups change regions while the official clients of both protocols work under access control. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { APP } from '../helpers/access-scene.ts';
import {
  checkOffsets,
  checkOrder,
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
import { TwoRegions } from '../helpers/two-regions.ts';

/** One standby for each group keeps the number of processes low. */
const TO_STANDBY = 'site switch-over --to standby --allow belowThree --allow lessTolerance --yes';

const programs = await keyedPrograms();
const skip = typeof programs === 'string' && programs;

test(
  'clients follow a switch-over, one that is killed, and the loss of the old region',
  { skip },
  () =>
    owning(async (owner) => {
      ok(typeof programs !== 'string');
      const regions = await TwoRegions.start(owner, {
        groupCount: 2,
        standbyCount: 1,
        isSecured: true,
      });
      const run = async (line: string): Promise<string> => {
        const { code, stdout, stderr } = await regions.run(...line.split(' '), '--timeout', '30s');
        equal(code, 0, `${line}: ${stdout}${stderr}`);
        return stdout;
      };
      const leaders = () =>
        waitFor('a leader in each group', async (): Promise<readonly string[] | null> => {
          const { code, stdout } = await regions.run('status', '-o', 'json');
          if (code !== 0) return null;
          return JSON.parse(stdout).groups.map(({ leader }: { leader: string }) => leader);
        });
      writeFileSync(join(regions.cwd, 'secret'), APP.secret);
      await waitFor(
        'the catalogue',
        async () => /follows/.test((await regions.run('catalogue', 'show')).stdout) || null,
      );
      await run(`user add ${APP.user} --secret-file secret`);
      for (const resource of ['--topic', '--group'])
        await run(`acl allow --user ${APP.user} ${resource} ${KEYED_NAMES} --action pub,sub`);
      for (const topic of Object.values(KEYED_TOPICS))
        await run(`topic create ${topic} --fixed --queues 8`);
      const { nodes, namesrv } = regions.dev.line;
      const clients = await startKeyedClients(owner, programs, {
        // As a DNS name would do after the old region is gone.
        grpc: regions.nodesIn('standby').map(({ grpc }) => grpc),
        classic: namesrv.map(({ address }) => address),
      });
      const failureCounts = () => clients.map(({ client }) => client.failures.length);
      const atStart = failureCounts();

      await run(TO_STANDBY);
      ok((await leaders()).every((id) => id.startsWith('s')));
      await run('site switch-over --to main --yes');
      await untilMoreConsumed(clients);
      deepEqual(failureCounts(), atStart, 'a switch-over fails no send');
      for (const { client } of clients) {
        const deliveries = client.received.map(
          ({ way, messageId, attempt }) => `${way} ${messageId} ${attempt}`,
        );
        equal(new Set(deliveries).size, deliveries.length, 'nothing is repeated');
      }

      const second = (await leaders())[1];
      const killed = regions.begin(...TO_STANDBY.split(' '));
      await killed.written('stdout', /done: /);
      killed.kill('SIGKILL');
      await regions.kill(nodes.filter(({ id }) => id === second));
      await waitFor('the resumed switch-over', async () => {
        const { code } = await regions.run(...TO_STANDBY.split(' '));
        return code === 0 || null;
      });
      ok((await leaders()).every((id) => id.startsWith('s')));
      await regions.kill(regions.nodesIn('main'));
      await untilMoreConsumed(clients);

      for (const { topic, client } of clients) {
        await client.stopSending();
        await client.until('every message', () => hasReceivedAll(client), KEYED_CATCH_UP_MS);
        checkOrder(client);
        const { queues } = JSON.parse(await run(`topic describe ${topic} -o json`)).topic;
        const offsets = queues.map(({ nextOffset }: { nextOffset: string }) => Number(nextOffset));
        const offsetSum = offsets.reduce((a: number, b: number) => a + b);
        checkOffsets({ topic, client }, offsetSum, 2);
      }
    }, LONG_BODY_TIMEOUT_MS),
);
