/** Priorities and lite topics with the official Java and Python clients. */
import { deepEqual } from 'node:assert/strict';
import { fileURLToPath } from 'node:url';
import { ForeignClient } from '../helpers/foreign-client.ts';
import { javaLauncher, pythonProgram } from '../helpers/foreign-programs.ts';
import { testWith } from '../helpers/foreign-scenes.ts';
import { owning } from '../helpers/owner.ts';
import { TestCluster } from '../helpers/test-cluster.ts';

const CLIENT = fileURLToPath(
  new URL('../../../../test/interop/programs/java/KindsClient.java', import.meta.url),
);
const TIMEOUT_MS = 90_000;

const java = await javaLauncher('5.2.2');
const program =
  typeof java === 'string' ? java : { ...java, command: [...java.command, CLIENT] as const };

for (const [language, prepared] of Object.entries({
  Java: program,
  Python: await pythonProgram(),
})) {
  testWith(
    prepared,
    `${language}: the highest priority comes first, and lite topics reach their subscriber`,
    async (client) => {
      await owning(async (owner) => {
        const cluster = await TestCluster.start();
        owner.after(() => cluster.close());
        const where = { endpoints: cluster.nodes[0]!.grpc, security: 'plaintext' } as const;
        const running = new ForeignClient(owner, client, {
          mode: 'kinds',
          ...where,
          topic: 'kinds',
        });
        const bodiesOf = (way: string) =>
          running.received.filter((line) => line.way === way).map(({ body }) => body);
        await running.until('the last send', () => running.hasStopped, TIMEOUT_MS);
        deepEqual(bodiesOf('simple'), ['level 9', 'level 5', 'level 1', 'none']);
        await running.until('both messages', () => bodiesOf('push').length >= 2, TIMEOUT_MS);
        await running.ended();
        deepEqual(bodiesOf('push'), ['session-7 hello', 'session-7 bye']);
      });
    },
  );
}
