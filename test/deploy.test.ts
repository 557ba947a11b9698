/** What deploy/ gives the servers is what they take, and the page about it says what their ends mean. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { parse } from 'yaml';
import { EXIT_CODE } from '../src/base/errors.ts';
import { exitCodeMeaning } from '../src/cli/invocation/exit-codes.ts';
import { BROKER_SETTINGS, brokerProblems } from '../src/config/broker-settings.ts';
import { settleServer } from '../src/node/process/server-settings.ts';

const PAGE = 'docs/operations/deploy.md';
/** Codes that need an operator. 76 does not: repair happens at the next start. */
const FINAL = Object.values(EXIT_CODE).filter((code) => ![70, 74, 75, 76, 79].includes(code));
const read = (path: string): string => readFileSync(path, 'utf8');

test('the page has each exit code of the servers', () => {
  const rows = Object.values(EXIT_CODE)
    .sort((a, b) => a - b)
    .map(
      (code) => `| ${code} | ${exitCodeMeaning(code)} | ${FINAL.includes(code) ? 'no' : 'yes'} |`,
    );
  ok(read(PAGE).includes(rows.join('\n')), `it should have:\n${rows.join('\n')}`);
});

test('systemd leaves a broker alone where no start helps', () => {
  const wanted = [...FINAL].sort((a, b) => a - b).join(' ');
  const unit = read('deploy/systemd/mq-raft-broker.service');
  equal(/^RestartPreventExitStatus=(.*)$/m.exec(unit)?.[1], wanted);
});

type Variables = Readonly<Record<string, string>>;

function assertStarts(what: string, args: readonly string[], variables: Variables): void {
  const start = settleServer(BROKER_SETTINGS, args, variables);
  ok(start.kind === 'settled', `${what}: ${JSON.stringify(start)}`);
  deepEqual(brokerProblems(start.values), [], what);
  ok(start.origins.get('access-mode')?.kind !== 'default', `${what} chooses no access mode`);
}

/** Compose stops with the text if the variable is not set. */
const REQUIRED = /^\$\{MQ_RAFT_BROKER_ACCESS_MODE:\?.+\}$/;

test('the brokers of the compose file have settings that they take', () => {
  const { services } = parse(read('deploy/compose.yaml'), { merge: true }) as {
    readonly services: Readonly<
      Record<string, { readonly command: readonly string[]; readonly environment?: Variables }>
    >;
  };
  const brokers = Object.entries(services).filter(
    ([name]) => name.startsWith('n') && name.length === 2,
  );
  equal(brokers.length, 3);
  for (const [name, { command, environment = {} }] of brokers) {
    equal(command[0], 'mq-raft-broker');
    ok(REQUIRED.test(environment['MQ_RAFT_BROKER_ACCESS_MODE'] ?? ''), 'the operator chooses');
    const given = Object.entries(environment).map(([key, value]) => {
      return [key, value.replace(/\$\{MQ_RAFT_HOST:-(.*)\}/, '$1').replace(REQUIRED, 'off')];
    });
    assertStarts(name, command.slice(1), Object.fromEntries(given));
  }
});

test('compose builds the image once, and no service pulls one of that name', () => {
  const { services } = parse(read('deploy/compose.yaml'), { merge: true });
  const all = Object.values<{ build?: object; pull_policy: string }>(services);
  deepEqual(
    all.map(({ build, pull_policy }) => [build !== undefined, pull_policy]),
    [[true, 'build'], ...all.slice(1).map(() => [false, 'never'])],
  );
});
