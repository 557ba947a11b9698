/**
 * Makes the fixtures of a release with the program of that release. They are never made anew: what that program
 * wrote is what every later one must read. This script fits the modules of 677c6ccc; its version in each release made
 * the fixtures of the release before.
 *
 *   npm run test:prepare
 *   node test/compat/make-fixtures.mjs node_modules/.cache/mq-raft/677c6ccc/dist 677c6ccc [PART...]
 */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { declaredFields } from '../../dist/test/compat/declared-fields.js';
import { filesIn, hex, payloadText, samplesOf, writeFixture } from '../../dist/test/compat/fixtures.js';
import { frozenForms } from '../../dist/test/compat/frozen-forms.js';
import { appendSample } from '../../dist/test/compat/sample-entry.js';
import { valuesOf } from '../../dist/test/compat/sample-values.js';

const [dist, commit] = [resolve(process.argv[2]), process.argv[3]];
const load = (path) => import(join(dist, path));
const { COMMANDS } = await load('src/store/state/features/commands.js');
const { BROKER_CALLS } = await load('src/protocol/requests/broker-requests.js');
const { ADMIN_CALLS } = await load('src/protocol/admin/admin.js');

/** Client ids and audit records name the machine. */
const NEUTRAL_HOST = [
  '--import',
  `data:text/javascript,import os from 'node:os'; import module from 'node:module';
  os.hostname = () => 'golden'; module.syncBuiltinESMExports();`,
];

const CLUSTER_FILE = `cluster: payments
data-dir: /srv/mq-raft
key-generation: 2
machines:
  e1: { region: east, zone: east-1 }
  e2: { region: east, zone: east-2 }
  e3: { region: east, zone: east-3 }
  fd00::6: { region: west, zone: west-1 }
name-servers: [e1, "e2:9877", "fd00::6"]
broker-groups:
  broker-a:
    count: 2
    shared-name: mq.example.com
    voters: { a1: e1, a2: e2, a3: e3 }
    standbys: { a4: "fd00::6" }
  west@more-a:
    voters: { m1: "e1:11912", m2: "e2:11912", m3: "e3:11912" }
    sites: { leader-zones: [east-2], standby-lag-max: 50 }
sites: { survives: zone, leader-zones: [east-1, east-2], commit-in-two: zone, standby-lag-max: 1000 }
settings:
  retention-hours: 7d
  classic-repeats: drop
  keep-unconsumed: true
  time-zone: Europe/Paris
  archive: s3://books/payments
  delay-levels: 1s 5m 2h
  oidc-issuer: https://sso.example.com/realms/staff
  oidc-users: mq-admins=admin
  once-ignored-properties: requestId,x-app-*
archiver: e3
topics:
  payments: { once: 7d }
`;

const rowsOf = (store) =>
  [...store.range('\x01', '\xff')].map(({ key, value }) => [hex(Buffer.from(key, 'latin1')), hex(value)]);

const write = (name, value) => writeFixture({ commit }, name, value);

async function makeForms() {
  const { TABLE_FORMS } = await load('src/store/state/features/table-forms.js');
  const declarations = {
    commands: COMMANDS.all.map(({ format }) => format),
    tables: TABLE_FORMS,
    brokerRequests: BROKER_CALLS.requests, adminRequests: ADMIN_CALLS.requests,
  };
  write('forms', frozenForms(declarations, COMMANDS.levelMax));
}

const sampleOf = ({ kind, fields }) => ({ kind, ...valuesOf(declaredFields(fields)) });

/** Some answers keep their fields in one property, whose name only their codec knows. */
function replyOf(form) {
  const { kind, ...fields } = sampleOf(form);
  let name = null;
  const get = (_, asked) => {
    name = asked;
    return fields;
  };
  if (String(form.levelOf).includes('[name]')) form.levelOf(new Proxy({}, { get }));
  return { kind: 'answer', response: name === null ? { kind, ...fields } : { kind, [name]: fields } };
}

/** Each kind of command, request and answer, with a value in every field. */
function makeRecords() {
  const values = { commands: COMMANDS.all.map(({ format }) => sampleOf(format)) };
  const requests = {};
  for (const [service, codec, envelope] of [
    ['broker', BROKER_CALLS, { leaderTerm: 7, retried: true, group: 'broker-b' }],
    ['admin', ADMIN_CALLS, { stale: true, options: samplesOf({ commit: '677c6ccc' }).values().adminCalls[0].options }],
  ]) {
    const calls = codec.requests.map((form) => ({ remainingMs: 2_000, hops: 1, ...envelope, request: sampleOf(form) }));
    const answers = new Set(codec.requests.flatMap((form) => form.answers));
    const replies = [...answers].map((form) => replyOf(form));
    Object.assign(values, { [`${service}Calls`]: calls, [`${service}Replies`]: replies });
    requests[`${service}Calls`] = calls.map((call) => hex(codec.encodeCall(call)));
    requests[`${service}Replies`] = replies.map((reply) => hex(codec.encodeReply(reply)));
  }
  write('values', values);
  write('commands', values.commands.map((command) => hex(COMMANDS.encode(command))));
  write('requests', requests);
}

/** A log with all that can happen, and the rows, digests and snapshot that it comes to. */
async function makeState() {
  const { TestLog } = await load('test/store/command-log.js');
  const { bytesOf } = await load('test/store/rows.js');
  const { openDerivedState } = await load('src/store/state/open-derived-state.js');
  const { MemoryKvStore } = await load('test/memory/memory-kv-store.js');
  const { encodeMembership } = await load('src/protocol/log/membership-codec.js');
  const samples = samplesOf({ commit });
  const log = new TestLog();
  const kv = new MemoryKvStore();
  const state = await openDerivedState({ kv, durableIndexMax: 0, onEvent: console.error, ...samples.stateOptions });
  const entries = [];
  for (const sample of samples.entries) {
    const entry = appendSample(log, sample, encodeMembership);
    const applied = state.apply(entry);
    const payload = payloadText(entry.payload);
    const results = payload.startsWith('sha256:') ? null : applied;
    entries.push({ payloadOffset: entry.payloadOffset, payload, results, digest: state.digest() });
  }
  const snapshot = await bytesOf(await state.takeSnapshot());
  await state.close();
  write('state', { entries, rows: rowsOf(kv), snapshot: snapshot.map(hex) });
}

/** The directory of a node whose log has lost its beginning to retention, and a backup of it. */
async function makeDirectory() {
  const home = mkdtempSync(join(tmpdir(), 'mq-raft-fixtures-'));
  const [directory, backup] = [join(home, 'n1'), join(home, 'backup')];
  const raft = '127.0.0.1:28912';
  const keyFile = join(home, 'access.key');
  writeFileSync(keyFile, '00112233445566778899aabbccddeeff'.repeat(2), { mode: 0o600 });
  const flags = {
    'node-id': 'n1', 'cluster-id': 'golden', 'group-id': 'g1', members: `n1=${raft}`,
    dir: directory, grpc: '127.0.0.1:28081', raft, http: '127.0.0.1:28910',
    'segment-size-bytes': 65_536, 'retention-bytes': 100_000, 'stop-grace-seconds': 0,
    remoting: 'off', region: 'east', zone: 'east-1', 'access-mode': 'observe', 'access-key-file': keyFile,
  };
  const given = Object.entries(flags).flatMap(([name, value]) => [`--${name}`, `${value}`]);
  const broker = spawn('node', [...NEUTRAL_HOST, join(dist, 'src/bin/broker.js'), ...given], {
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  const ended = new Promise((resolve) => broker.once('exit', resolve));
  const run = (...words) =>
    execFileSync('node', [...NEUTRAL_HOST, join(dist, 'src/bin/mq-raft.js'), '--endpoints', raft, '--timeout', '60s', ...words]);
  try {
    await once(broker.stdout, 'data');
    // A new group raises its feature level in its first moments.
    await pause(5_000);
    run('topic', 'create', 'orders', '--queues', '2');
    run('topic', 'create', 'gone');
    run('send', 'gone', 'bye', '--count', '2');
    run('consume', 'gone', '--group', 'g', '--until-empty');
    run('topic', 'create', 'reminders', '--queues', '1', '--type', 'delay');
    run('group', 'create', 'billing', '--attempts', '5', '--backoff', '10s..10m');
    run('user', 'add', 'app');
    run('acl', 'allow', '--user', 'app', '--topic', 'orders', '--action', 'pub,sub');
    run('quota', 'set', '--topic', 'reminders', '--send-messages', '500');
    run('send', 'orders', '--count', '300', '--size', '1000');
    run('consume', 'orders', '--group', 'g', '--until-empty');
    run('send', 'orders', 'late', '--key', 'K', '--tag', 'T', '--count', '3');
    run('consume', 'orders', '--group', 'g', '--max', '1');
    // Retention looks every ten seconds. By size it deletes no message that waits, so the delayed ones come later.
    await pause(25_000);
    run('send', 'orders', 'last', '--key', 'K', '--count', '3');
    run('send', 'reminders', 'call back', '--deliver', '30d', '--count', '30');
    run('topic', 'create', 'accounts', '--queues', '1', '--type', 'fifo');
    run('send', 'accounts', 'step', '--message-group', 'alice', '--count', '3');
    run('consume', 'accounts', '--group', 'billing', '--max', '1');
    run('topic', 'create', 'alarms', '--queues', '1');
    run('send', 'alarms', 'fire', '--priority', '9');
    run('backup', backup);
    // The backup took a snapshot. These rows can only be derived from the log.
    run('send', 'reminders', 'call again', '--deliver', '31d', '--count', '30');
    run('consume', 'accounts', '--group', 'billing', '--max', '1');
  } finally {
    broker.kill('SIGTERM');
    await ended;
  }
  write('directory', filesIn(directory));
  write('backup', filesIn(backup));
  rmSync(home, { recursive: true });
}

/** A file with every key, as the release writes it, and what the release reads in it. */
async function makeClusterFile() {
  const { parseClusterFile } = await load('src/cli/cluster/file/parse.js');
  const { clusterFileText } = await load('src/cli/cluster/file/file-text.js');
  const written = clusterFileText(parseClusterFile(CLUSTER_FILE).file, 'data-dir: /srv/mq-raft\n');
  write('cluster-files', [CLUSTER_FILE, written].map((text) => ({ text, file: parseClusterFile(text).file })));
}

const makers = { forms: makeForms, records: makeRecords, state: makeState, directory: makeDirectory, clusterFile: makeClusterFile };
const parts = process.argv.slice(4);
for (const part of parts.length > 0 ? parts : Object.keys(makers)) await makers[part]();
