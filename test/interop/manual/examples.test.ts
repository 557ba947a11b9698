/** The Node programs of the documentation do what their page says, against real brokers. */
import { equal } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { runExample } from '../helpers/example.ts';
import { TestCluster } from '../helpers/test-cluster.ts';

const EXAMPLES = fileURLToPath(new URL('../../../../docs/examples/node/', import.meta.url));

/** What each writes, in this order. */
const WRITTEN: Readonly<Record<string, readonly string[]>> = {
  'at-a-given-time.mjs': ['received in 2 s'],
  'urgent-first.mjs': ['9 level 9', '5 level 5', '1 level 1', '0 all is well'],
  'lite-topics.mjs': ['session-7 hello', 'session-7 bye'],
  'in-order.mjs': ['alice open', 'alice deposit 5', 'alice withdraw 3'],
};

suite('Node programs of the documentation', { timeout: 280_000 }, () => {
  let cluster: TestCluster;
  before(async () => {
    cluster = await TestCluster.start();
  });
  after(() => cluster.close());

  for (const [file, lines] of Object.entries(WRITTEN)) {
    test(file, async () => {
      const text = readFileSync(join(EXAMPLES, file), 'utf8');
      equal(
        readFileSync('docs/messages.md', 'utf8').includes(`(examples/node/${file})`),
        true,
        'the page links to it',
      );
      await runExample(text.replace('127.0.0.1:8081', cluster.nodes[0]!.grpc), lines);
    });
  }
});
