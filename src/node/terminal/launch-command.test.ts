import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import { startedAs } from './launch-command.ts';

const PATH = '/usr/bin:/usr/local/bin';

// biome-ignore format: a table
const cases = [
  // what                         script                                 variables                       typed
  ['installed for the machine',   '/usr/local/bin/mq-raft',              { PATH },                       'mq-raft'],
  ['by npx, in a project',        '/home/a/app/node_modules/.bin/mq-raft', { PATH, npm_command: 'exec' }, 'npx --no-install mq-raft'],
  ['by a script of a project',    '/home/a/app/node_modules/.bin/mq-raft', { PATH },                      'npx --no-install mq-raft'],
  ['by npm start, in a checkout', '/home/a/app/dist/src/bin/mq-raft.js', { PATH, npm_command: 'start' }, 'node dist/src/bin/mq-raft.js'],
  ['from another folder',         '/opt/mq-raft/dist/src/bin/mq-raft.js', { PATH },                      'node /opt/mq-raft/dist/src/bin/mq-raft.js'],
  ['a link that is not on PATH',  '/home/a/app/my tools/mq-raft',        {},                             "node 'my tools/mq-raft'"],
] as const;

for (const [what, script, variables, typed] of cases) {
  test(`hints name the program as it was started: ${what}`, () => {
    equal(startedAs(script, '/home/a/app', variables), typed);
  });
}
