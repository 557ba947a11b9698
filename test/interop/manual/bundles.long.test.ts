/** The programs and commands of docs/bundles.md, against a real broker that creates no topic by itself. */
import { deepEqual, equal, match, rejects } from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { connect, type MessagingClient } from '../../../src/bin/library.ts';
import { aWorkingDirectory, CommandProcess, mqRaft } from '../helpers/dev-process.ts';
import { runExample, startExample } from '../helpers/example.ts';
import { exampleProgram } from '../helpers/foreign-programs.ts';
import { testWith } from '../helpers/foreign-scenes.ts';
import { type Owner, owning } from '../helpers/owner.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const TOPICS = ['debits', 'credits', 'audit'];
const PAYMENT = [['-10 EUR'], ['10 EUR'], ['ann pays bob']];
const LINE_TIMEOUT_MS = 90_000;

async function open(owner: Owner) {
  const cluster = await TestCluster.start({ nodeCount: 1, autoCreateTopics: false });
  owner.after(() => cluster.close());
  const [directory, { grpc }] = [aWorkingDirectory(owner), cluster.nodes[0]!];
  const run = (line: string) =>
    mqRaft(owner, directory, ...line.split(' '), '--namesrv', cluster.nameServer);
  for (const topic of TOPICS) await run(`topic create ${topic}`);
  const mq = connect(grpc);
  owner.after(() => mq.close());
  return { cluster, directory, grpc, mq, run };
}

/** By topic, what has come since the last call. */
function newBodies(mq: MessagingClient): Promise<string[][]> {
  const bodiesIn = async (topic: string): Promise<string[]> => {
    const messages = await mq.receive({ topic, group: 'reader', waitMs: 0 });
    await Promise.all(messages.map((message) => message.ack()));
    const bodies = messages.map(({ body }) => body.toString());
    return bodies.length === 0 ? [] : [...bodies, ...(await bodiesIn(topic))].sort();
  };
  return Promise.all(TOPICS.map(bodiesIn));
}

for (const name of ['BundleGrpc', 'BundleClassic']) {
  testWith(await exampleProgram(name), `${name} stores its payment`, ({ command }) =>
    owning(async (owner) => {
      const { cluster, directory, grpc, mq } = await open(owner);
      const address = name === 'BundleGrpc' ? grpc : cluster.nameServer;
      await new CommandProcess(owner, directory, [address], command).written(
        'stdout',
        /^stored /m,
        LINE_TIMEOUT_MS,
      );
      deepEqual(await newBodies(mq), PAYMENT);
    }),
  );
}

test("RocketMQ's Node.js client, the package's client and the command line send bundles", () =>
  owning(async (owner) => {
    const { directory, grpc, mq, run } = await open(owner);
    const program = readFileSync('docs/examples/node/bundle.mjs', 'utf8');
    await runExample(program.replace('127.0.0.1:8081', grpc), ['stored \\w+']);
    deepEqual(await newBodies(mq), PAYMENT);

    const parts = (body: string) => TOPICS.map((topic) => ({ topic, body, messageGroup: 'ann' }));
    const refused = mq.sendAll([...parts('no'), { topic: 'nowhere', body: 'no' }]);
    await Promise.all([
      mq.sendAll(parts('1')),
      rejects(refused, /BUNDLE_PART 4/),
      mq.sendAll(parts('2')),
    ]);
    await run('topic create %BUNDLE%shop');
    await mq.transaction(parts('no'), async () => false, { topic: '%BUNDLE%shop' });
    await mq.transaction(parts('3'), async () => true, { topic: '%BUNDLE%shop' });
    deepEqual(await newBodies(mq), Array(3).fill(['1', '2', '3']));

    await run('topic create %BUNDLE%once --once 1d');
    writeFileSync(join(directory, 'p.jsonl'), '{"body": "d"}\n{"topic": "audit", "body": "a"}\n');
    const line =
      'send debits @p.jsonl --each json --atomic --bundle-topic %BUNDLE%once --bundle-key p';
    const { messageId } = JSON.parse((await run(`${line} -o json`)).stdout);
    match((await run(line)).stdout, /duplicate.*\na bundle of 2 messages/);
    deepEqual(await newBodies(mq), [['d'], [], ['a']]);
    const { stdout } = await run(`message trace ${messageId}0002 --topic audit`);
    match(stdout, new RegExp(`part 2 of 2 of bundle ${messageId}`));
  }));

const STEPS = ['computing', 'published', 'sending', 'on its way', 'stored'];

/** Each run computes other results, and the process dies at the step. */
function pipelineProgram(grpc: string, step: string): string {
  return `import { connect } from 'mq-raft';
const mq = connect('${grpc}');
const at = (step) => step === '${step}' && process.kill(process.pid, 'SIGKILL');
const sendAll = mq.sendAll.bind(mq);
mq.sendAll = async (...bundle) => {
  at('sending');
  setTimeout(() => at('on its way'), 3);
  return sendAll(...bundle).finally(() => at('stored') || at('on its way'));
};
mq.pipeline({ topic: 'payments', group: 'booking' }, async (payment, publish) => {
  const body = payment.body + ' by ' + process.pid;
  at('computing');
  publish({ topic: 'audit', body });
  at('published');
  return [{ topic: 'debits', body, messageGroup: 'ann' }, { topic: 'credits', body }];
});`;
}

test('a pipeline that is killed at every step stores one whole set for each input', () =>
  owning(async (owner) => {
    const { grpc, mq, run } = await open(owner);
    for (const line of ['payments', '%BUNDLE%booking --once 1d']) await run(`topic create ${line}`);
    const inputs = STEPS.map((_, at) => `p${at}`);
    for (const [at, step] of STEPS.entries()) {
      await mq.send({ topic: 'payments', body: inputs[at]! });
      await startExample(owner, pipelineProgram(grpc, step)).end();
      // It spares the wait for the invisible time, and repeats the finished inputs too.
      const reset = await run('group reset-offset booking --topic payments --to earliest --yes');
      equal(reset.code, 0, reset.stderr);
    }
    startExample(owner, pipelineProgram(grpc, 'never'));
    await waitFor('every acknowledgement', async () => {
      const { groups } = JSON.parse((await run('account payments -o json')).stdout);
      return groups[0].acknowledged === inputs.length || null;
    });
    const [debits = [], ...others] = await newBodies(mq);
    deepEqual(
      debits.map((body) => body.split(' ')[0]),
      inputs,
    );
    deepEqual(others, [debits, debits]);
  }));
