/** A cluster that enforces access control, and official clients with right, wrong and missing credentials. */

import { equal, match, rejects } from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import type { Credentials } from '../../../src/protocol/security/signature.ts';
import { AccessScene, APP, REFUSED, WRONG } from '../helpers/access-scene.ts';
import { ForeignClient } from '../helpers/foreign-client.ts';
import {
  classicJavaProgram,
  type ForeignProgram,
  javaProgram,
  mqadmin,
  outputOf,
  pythonProgram,
} from '../helpers/foreign-programs.ts';
import { makesTheTour, meetsTheOtherPort, Starts, testWith } from '../helpers/foreign-scenes.ts';
import { owning } from '../helpers/owner.ts';
import { writeCertificates } from '../helpers/secured-sender.ts';

const REFUSED_TIMEOUT_MS = 30_000;
/** The clock of the client is eight hours off, as servers see it: clients write their local time. */
const TIME_ZONE = 'TZ=Asia/Shanghai';

const python = await pythonProgram();
const programs = [await javaProgram('5.2.2'), python];
const classic = await classicJavaProgram('5.5.0');
const tool = await mqadmin('5.5.0');

function asUser(program: ForeignProgram, credentials: Credentials | null): ForeignProgram {
  if (credentials === null) return program;
  const { user, secret } = credentials;
  const variables = [`ACCESS_KEY=${user}`, `SECRET_KEY=${secret}`, TIME_ZONE];
  return { ...program, command: ['env', ...variables, ...program.command] };
}

function toolAs(
  program: ForeignProgram,
  { directory }: AccessScene,
  credentials: Credentials | null,
): ForeignProgram {
  if (credentials === null) return program;
  mkdirSync(join(directory, 'conf'), { recursive: true });
  writeFileSync(
    join(directory, 'conf/tools.yml'),
    `accessKey: ${credentials.user}\nsecretKey: ${credentials.secret}\n`,
  );
  return { ...program, command: ['env', `ROCKETMQ_HOME=${directory}`, ...program.command] };
}

suite('official clients of a cluster that enforces', { timeout: 500_000 }, () => {
  let scene: AccessScene;
  const starts = new Starts();

  before(async () => {
    scene = await AccessScene.start(3, ['tour*', 'meet*']);
  });

  after(() => scene?.close());

  async function isRefused(
    program: ForeignProgram,
    endpoints: string,
    words = REFUSED,
  ): Promise<void> {
    await owning(async (owner) => {
      const options = { mode: 'tour', endpoints, security: 'plaintext', topic: 'tour' } as const;
      const client = new ForeignClient(owner, program, options);
      const isIn = () => client.sent.size + client.received.length > 0;
      await rejects(client.until('to be let in', isIn, REFUSED_TIMEOUT_MS), words);
      equal(isIn(), false);
    });
  }

  /** Python's push consumer writes the broker's answer only to its log. */
  async function isRefusedInLog(program: ForeignProgram, endpoints: string): Promise<void> {
    const home = mkdtempSync(join(scene.directory, 'home-'));
    await isRefused(
      { ...program, command: ['env', `HOME=${home}`, ...program.command] },
      endpoints,
      /initial settings/,
    );
    const logs = join(home, 'logs/rocketmq_python');
    match(
      readdirSync(logs)
        .map((name) => readFileSync(join(logs, name), 'utf8'))
        .join(),
      REFUSED,
    );
  }

  for (const program of programs) {
    const check = program === python ? isRefusedInLog : isRefused;
    testWith(program, 'sends and consumes with its secret', (each) =>
      makesTheTour(scene.cluster, asUser(each, APP), 'plaintext', starts),
    );
    for (const [how, credentials] of WRONG) {
      testWith(program, `is refused in words with ${how}`, (each) =>
        check(asUser(each, credentials), scene.cluster.nodes[0]!.grpc),
      );
    }
  }

  testWith(classic, 'sends and consumes with its secret, in the classic protocol', (each) =>
    meetsTheOtherPort(scene.cluster, asUser(each, APP), 'plaintext', starts),
  );
  for (const [how, credentials] of WRONG) {
    testWith(classic, `is refused in words with ${how}, in the classic protocol`, (each) =>
      isRefused(asUser(each, credentials), scene.cluster.nameServer),
    );
  }

  test('Node.js sends with its secret, and is refused without', async () => {
    match(await scene.sends(APP, 'tour-node'), /^[0-9A-F]{34}$/);
    for (const [, credentials] of WRONG) {
      await rejects(scene.sends(credentials, 'tour-node'), REFUSED);
    }
  });

  testWith(tool, 'mqadmin makes users and rules, with the secret of a super user', async (each) => {
    const admin = { user: 'admin', secret: 'secret of the admin' };
    await scene.addUser(admin, '--super');
    const { cluster } = scene;
    for (const [, credentials] of WRONG)
      match(await outputOf(toolAs(each, scene, credentials), 'listUser -c test', cluster), REFUSED);
    match(
      await outputOf(toolAs(each, scene, APP), 'listUser -c test', cluster),
      /not a super user/,
    );
    const signed = toolAs(each, scene, admin);
    const ask = (words: string) => outputOf(signed, words, cluster);
    match(await ask('createUser -c test -u web -p 12345678 -t Normal'), /success/);
    match(await ask('updateUser -c test -u web -s disable'), /success/);
    match(await ask('getUser -c test -u web'), /web .*Normal +disable/);
    match(await ask('listUser -c test'), /app .*Normal +enable/);
    match(await ask('createAcl -c test -s User:web -r Topic:web* -a Pub,Sub -d Allow'), /success/);
    match(await ask('updateAcl -c test -s User:web -r Topic:web* -a Pub -d Deny'), /success/);
    match(await ask('getAcl -c test -s User:web'), /User:web +Custom +Topic:web\* +\[Pub\].* Deny/);
    match(await ask('listAcl -c test'), /User:app/);
    match(await ask('deleteAcl -c test -s User:web'), /success/);
    match(
      await scene.mqRaft('acl', 'list', '--user', 'web'),
      /^user web, disabled has no permissions yet$/m,
    );
    match(await ask('deleteUser -c test -u web'), /success/);
  });
});

for (const minutes of [-7, 7]) {
  suite(`a broker whose clock is ${minutes} minutes off, and that asks for certificates`, {
    timeout: 500_000,
  }, () => {
    let scene: AccessScene;
    const starts = new Starts();

    before(async () => {
      const { NODE_OPTIONS: options = '' } = process.env;
      const preload = new URL(`../helpers/shifted-clock.js?${minutes * 60_000}`, import.meta.url);
      process.env['NODE_OPTIONS'] = `${options} --import ${preload}`;
      try {
        scene = await AccessScene.start(1, ['tour*', 'meet*'], (directory) => [
          ...writeCertificates(directory).flags,
          '--tls-client-auth',
          'optional',
        ]);
      } finally {
        process.env['NODE_OPTIONS'] = options;
      }
      const { expiresAt } = JSON.parse(
        await scene.mqRaft('user', 'token', APP.user, '--valid-for', '1s', '-o', 'json'),
      );
      equal(
        Math.round((Date.parse(expiresAt) - Date.now()) / (minutes * 60_000)),
        1,
        'the clock is shifted',
      );
    });

    after(() => scene?.close());

    for (const program of programs) {
      // Java uses TLS by default, Python plain text.
      const security = program === python ? 'plaintext' : 'tls';
      testWith(program, 'sends and consumes', (each) =>
        makesTheTour(scene.cluster, asUser(each, APP), security, starts),
      );
    }
    testWith(classic, 'sends and consumes in the classic protocol', (each) =>
      meetsTheOtherPort(scene.cluster, asUser(each, APP), 'tls', starts),
    );
    test('Node.js sends', async () => {
      match(await scene.sends(APP, 'tour-node'), /^[0-9A-F]{34}$/);
    });
    testWith(tool, 'mqadmin lists users', async (each) => {
      await scene.mqRaft('user', 'set', APP.user, '--super');
      match(
        await outputOf(toolAs(each, scene, APP), 'listUser -c test', scene.cluster),
        /app .*Super/,
      );
    });
  });
}
