/** The package of the client alone, installed into a project outside the checkout. */
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readdirSync, statSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { startCluster } from '../../../src/bin/testing.ts';
import { createSelfSigned } from '../../../src/io/x509.ts';
import { aWorkingDirectory } from '../helpers/dev-process.ts';
import { owning } from '../helpers/owner.ts';

const run = promisify(execFile);
const INSTALLED_BYTES_MAX = 10_000_000;

const CA = createSelfSigned({ hosts: ['127.0.0.1'], validFromMs: 0, validToMs: 1_000 }).cert;

const PROGRAM = `
async function main() {
  await connect(process.argv[2], { ca: ${JSON.stringify(String(CA))} }).close();
  const mq = connect(process.argv[2]);
  await mq.send({ topic: process.argv[3], body: 'hello' });
  for await (const message of mq.messages({ topic: process.argv[3], group: 'g' })) {
    await message.ack();
    const refused = await mq.send({ topic: 'no blanks', body: 'x' }).catch((error) => error);
    console.log(String(message.body), refused instanceof MessagingError);
    break;
  }
  await mq.close();
}
main();`;

const TYPED = `import { connect, type StandardSchema } from 'mq-raft-client';
declare const schema: StandardSchema<{ cents: number }>;
const topic = { name: 'payments', schema };
const mq = connect('127.0.0.1:8081').on('error', (error) => error.reason === 'busy');
mq.consume({ topic: [topic], group: 'g' }, ({ value }) => value.cents.toFixed());
void mq.send({ topic: 'plain', body: 'text' });
void mq.send({ topic, body: { cents: 1 } });
`;

test(
  'the client alone is small, has no native code, and serves both kinds of module',
  { timeout: 280_000 },
  () =>
    owning(async (owner) => {
      const cwd = aWorkingDirectory(owner);
      const write = (name: string, text: string) => writeFileSync(join(cwd, name), text);
      const tarball = (await run(process.execPath, ['tools/pack-client.mjs', cwd])).stdout.trim();
      write('package.json', '{}');
      await run('npm', ['install', '--offline', '--no-audit', `./${tarball}`], { cwd });
      const files = readdirSync(join(cwd, 'node_modules'), { recursive: true, encoding: 'utf8' });
      const sizeBytes = files.reduce(
        (sum, file) => sum + statSync(join(cwd, 'node_modules', file)).size,
        0,
      );
      ok(sizeBytes < INSTALLED_BYTES_MAX, `${sizeBytes} bytes`);
      deepEqual(
        files.filter((file) => /\.(node|wasm)$/.test(file)),
        [],
      );

      const cluster = await startCluster();
      owner.after(() => cluster.stop());
      write('esm.mjs', `import { connect, MessagingError } from 'mq-raft-client';${PROGRAM}`);
      write('cjs.cjs', `const { connect, MessagingError } = require('mq-raft-client');${PROGRAM}`);
      for (const file of ['esm.mjs', 'cjs.cjs']) {
        const { stderr, stdout } = await run(
          process.execPath,
          [file, cluster.endpoint, file.slice(0, 3)],
          { cwd },
        );
        equal(stdout + stderr, 'hello true\n');
      }

      const options = ['--noEmit', '--strict', '--module', 'nodenext', '--types', 'node'];
      const tsc = [
        resolve('node_modules/typescript/bin/tsc'),
        ...options,
        '--typeRoots',
        resolve('node_modules/@types'),
      ];
      for (const file of ['typed.mts', 'typed.cts']) write(file, TYPED);
      await run(process.execPath, [...tsc, 'typed.mts', 'typed.cts'], { cwd });
      write('wrong.mts', TYPED.replace('cents: 1', "cents: '1'"));
      await rejects(run(process.execPath, [...tsc, 'wrong.mts'], { cwd }), ({ stdout }) => {
        match(stdout, /'string' is not assignable to type 'number'/);
        return true;
      });
    }),
);
