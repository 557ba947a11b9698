/** The table of mqadmin commands, against mq-raft and against RocketMQ itself. */
import { deepEqual, equal } from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { aWorkingDirectory, mqRaft } from '../helpers/dev-process.ts';
import { ForeignClient } from '../helpers/foreign-client.ts';
import {
  classicJavaProgram,
  type ForeignProgram,
  rocketMqServer,
} from '../helpers/foreign-programs.ts';
import { testWith } from '../helpers/foreign-scenes.ts';
import { ADMIN_FILES, ADMIN_ROWS, type AdminRow, MOVED_ROWS } from '../helpers/mqadmin-commands.ts';
import { LONG_BODY_TIMEOUT_MS, type Owner, owning } from '../helpers/owner.ts';
import { startRocketMq } from '../helpers/rocketmq-process.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const OWN_PROGRAM = 'mq-raft ';
const COMMAND_TIMEOUT_MS = 60_000;
/** These commands show state that clients and brokers report periodically, at worst every 30 s. */
const POLLED = /^(clusterList$|topicRoute|consumerProgress|producerConnection)/;
const POLL_COUNT_MAX = 40;
const POLL_PAUSE_MS = 1_000;
/** Commands and options that version 4 lacks or cannot run here, and the rows that depend on them. */
const ONLY_IN_5 =
  /^update\w+List|^haStatus|^exportConfigs|^topicStatus.* -c|^topicRoute -t listed| audit\b/;

const OURS = ADMIN_ROWS.map(([command, theirs, ours]): AdminRow => [command, ours ?? theirs]);
const OURS_IN_4 = OURS.filter(([command]) => !ONLY_IN_5.test(command)).map(
  ([command, expected]): AdminRow => [
    command.replace('queryMsgById -t orders', 'queryMsgById'),
    expected,
  ],
);
const shell = await classicJavaProgram('5.5.0', 'AdminShell');
const server = await rocketMqServer('5.5.0');

testWith(shell, 'mqadmin 5.5.0 against mq-raft', (program) => runAgainstCluster(program, OURS));

testWith(
  await classicJavaProgram('4.9.8', 'AdminShell'),
  'mqadmin 4.9.8 against mq-raft',
  (program) => runAgainstCluster(program, OURS_IN_4),
);

testWith(typeof server === 'string' ? server : shell, 'mqadmin 5.5.0 against RocketMQ', (program) =>
  owning(async (owner) => {
    if (typeof server === 'string') throw new Error(server);
    await runRows(owner, program, await startRocketMq(owner, server), ADMIN_ROWS);
  }, LONG_BODY_TIMEOUT_MS),
);

testWith(shell, 'mqadmin 5.5.0 on a fixed topic that has moved', (program) =>
  owning(async (owner) => {
    const a = await TestCluster.start({ nodeCount: 1 });
    owner.after(() => a.close());
    const { nameServer } = a;
    const b = await TestCluster.start({ nodeCount: 1, groupId: 'broker-b', nameServer });
    owner.after(() => b.close());
    const show = () => mqRaftOutput(owner, 'catalogue show', nameServer);
    const hasCopy = async () => /follows/.test((await show()).stdout) || null;
    await waitFor('the copy of the catalogue', hasCopy);
    await runRows(owner, program, nameServer, MOVED_ROWS);
  }, LONG_BODY_TIMEOUT_MS),
);

test('the page about mqadmin names every command of the table', () => {
  const page = readFileSync('docs/protocol/mqadmin.md', 'utf8');
  const names = ADMIN_ROWS.map(([command]) => command.split(' ')[0]);
  deepEqual(
    names.filter((name) => !page.includes(`\`${name}\``)),
    ['start', 'stop'],
  );
});

function runAgainstCluster(program: ForeignProgram, rows: readonly AdminRow[]): Promise<void> {
  return owning(async (owner) => {
    const cluster = await TestCluster.start();
    owner.after(() => cluster.close());
    await runRows(owner, program, cluster.nameServer, rows);
  }, LONG_BODY_TIMEOUT_MS);
}

async function runRows(
  owner: Owner,
  program: ForeignProgram,
  endpoints: string,
  rows: readonly AdminRow[],
): Promise<void> {
  const folder = aWorkingDirectory(owner);
  for (const [name, json] of Object.entries(ADMIN_FILES))
    writeFileSync(join(folder, name), JSON.stringify(json));
  const options = { mode: 'admin', endpoints, security: 'plaintext', topic: 'orders' } as const;
  // Version 4 does not start without this file.
  mkdirSync(join(folder, 'conf'));
  writeFileSync(join(folder, 'conf/logback_tools.xml'), '<configuration/>');
  const [java, ...args] = program.command;
  const flags = ['-XX:TieredStopAtLevel=1', `-Drocketmq.home.dir=${folder}`];
  const admin = new ForeignClient(
    owner,
    { ...program, command: [java, ...flags, ...args] },
    options,
  );
  const values: Record<string, string> = { folder };
  const mismatches: string[] = [];
  for (const [template, expected] of rows) {
    const command = template.replace(/\$(\w+)/g, (_, name: string) => {
      if (values[name] === undefined) throw new Error(`No ${name} after: ${mismatches.join('\n')}`);
      return values[name];
    });
    if (command.startsWith(OWN_PROGRAM)) {
      const end = await mqRaftOutput(owner, command.slice(OWN_PROGRAM.length), endpoints);
      equal(end.code, 0, end.stderr);
      continue;
    }
    let output = await outputOf(admin, command);
    for (
      let left = POLLED.test(command) ? POLL_COUNT_MAX : 0;
      left > 0 && !expected.test(output);
      left--
    ) {
      await delay(POLL_PAUSE_MS);
      output = await outputOf(admin, command);
    }
    const found = expected.exec(output);
    if (found === null) mismatches.push(`${command}: expected ${expected}, got\n${output}`);
    Object.assign(values, found?.groups);
  }
  deepEqual(mismatches, []);
}

function mqRaftOutput(owner: Owner, line: string, nameServer: string) {
  const common = ['--namesrv', nameServer, '--timeout', '30s'];
  return mqRaft(owner, aWorkingDirectory(owner), ...line.split(' '), ...common);
}

/** Without the frames of stack traces. */
async function outputOf(admin: ForeignClient, command: string): Promise<string> {
  admin.tell(command);
  await admin.until(command, () => admin.said.includes('done'), COMMAND_TIMEOUT_MS);
  const lines = admin.said.splice(0).filter((line) => line !== 'done' && !line.startsWith(' at '));
  return lines.join('\n').trim();
}
