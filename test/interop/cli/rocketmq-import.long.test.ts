/** A shop moves from a real RocketMQ while it sends and consumes; the import is killed in the middle. */
import { deepEqual, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { aWorkingDirectory, CommandProcess, mqRaft } from '../helpers/dev-process.ts';
import { ForeignClient } from '../helpers/foreign-client.ts';
import { classicJavaProgram, rocketMqServer } from '../helpers/foreign-programs.ts';
import { LONG_BODY_TIMEOUT_MS, owning } from '../helpers/owner.ts';
import { startRocketMq } from '../helpers/rocketmq-process.ts';
import { TestCluster } from '../helpers/test-cluster.ts';

const TOPIC = 'orders';
const STEP_MS = 90_000;
/** Threads of a consumer: what they work on when it is shut down, it leaves unsaid, and gets again. */
const CONSUMER_THREADS = 20;

const client = await classicJavaProgram('4.9.8');

for (const version of ['4.9.7', '5.5.0']) {
  const server = await rocketMqServer(version);
  const missing = [server, client].find((each) => typeof each === 'string');
  const name = `a shop moves from RocketMQ ${version}, and no message is lost`;
  if (typeof server === 'string' || typeof client === 'string') {
    test(name, { skip: missing as string });
    continue;
  }
  test(name, () =>
    owning(async (owner) => {
      const old = await startRocketMq(owner, server);
      const cluster = await TestCluster.start();
      owner.after(() => cluster.close());
      const cwd = aWorkingDirectory(owner);
      const words = ['import', old, '--namesrv', cluster.nameServer];
      const options = { mode: 'load', security: 'plaintext', topic: TOPIC } as const;
      const before = new ForeignClient(owner, client, { ...options, endpoints: old });
      await before.until('messages there', () => before.received.length > 200, STEP_MS);

      const killed = new CommandProcess(owner, cwd, words);
      await killed.written('stdout', /1 consumer at RocketMQ/, STEP_MS);
      const seen = before.sent.size;
      await before.until('more messages', () => before.sent.size > seen + 500, STEP_MS);
      killed.kill('SIGKILL');
      await before.until('more messages', () => before.sent.size > seen + 1_000, STEP_MS);
      const following = new CommandProcess(owner, cwd, words);
      await following.written('stdout', /1 consumer at RocketMQ/, STEP_MS);
      await before.ended();
      await following.written('stdout', /orders-push +may start here/, STEP_MS);

      const after = new ForeignClient(owner, client, { ...options, endpoints: cluster.nameServer });
      await after.until('sends here', () => after.sent.size > 200, STEP_MS);
      await after.stopSending();
      const got = () =>
        new Set([...before.received, ...after.received].map((each) => each.messageId));
      const sent = new Map([...before.sent, ...after.sent]);
      const missingIds = () => {
        const all = got();
        return [...sent.keys()].filter((id) => !all.has(id));
      };
      await after.until('everything', () => missingIds().length === 0, STEP_MS);
      await after.ended();
      const there = new Set(before.received.map((each) => each.messageId));
      const twice = after.received.filter(({ messageId }) => there.has(messageId));
      ok(twice.length <= CONSUMER_THREADS, `${twice.length} came twice`);
      const here = after.received.map(({ messageId }) => messageId);
      deepEqual(new Set(here).size, here.length);
      const last = await mqRaft(owner, cwd, ...words, '--once');
      match(last.stdout, /nothing is left at RocketMQ/);
    }, LONG_BODY_TIMEOUT_MS),
  );
}
