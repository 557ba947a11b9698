/** The commands that read an archive, on the log of a real broker. test/interop/recovery/archive.long.test.ts has `run` and `replay`. */

import { deepEqual, equal, match, ok, throws } from 'node:assert/strict';
import { createHash, createPublicKey, generateKeyPairSync } from 'node:crypto';
import { test } from 'node:test';
import { ArchiveScene, SIGNING_KEY } from '../../../test/broker/archive-scene.ts';
import { GROUP, openBroker, TOPIC } from '../../../test/broker/broker-fixture.ts';
import { terminalAt } from '../../../test/broker/broker-terminal.ts';
import { MemoryTerminal, reportOf } from '../../../test/cli/memory-environment.ts';
import { directoryStore } from '../../io/object-store.ts';
import { manifestStemOf } from '../../store/archive/format/records.ts';
import { sha256Of, signedBytesOf } from '../../store/archive/format/seal.ts';
import { archiveUrlOf } from './access.ts';
import { keptFromMsOf } from './prune-and-rotate.ts';

const KEY = 'k'.repeat(44);
const PLANTED = 'PLAINTEXT';
const RESTORE = ['restore', '/a', '--to', '/new', '--node', 'm1=h:1'];

/** Archives three messages: one is consumed, one is a dead letter, one waits. A fourth is sent later, and then the topic is purged. */
async function anArchive(isEncrypted = false, url = '/a') {
  const terminal = new MemoryTerminal((_, address) => reportOf(address));
  const broker = await openBroker();
  const store = directoryStore(terminal.writable, '/a');
  const scene = new ArchiveScene(
    store,
    isEncrypted ? createHash('sha256').update(KEY).digest() : null,
    url,
  );
  const step = async (): Promise<string> => {
    await broker.clock.advanceSettling(1_000);
    await scene.capture(broker);
    const time = new Date(broker.clock.wallMs()).toISOString();
    await broker.clock.advanceSettling(1_000);
    return time;
  };
  await step();
  const message = (id: string) => ({
    messageId: id,
    keys: [`${PLANTED}-${id}`, 'all'],
    body: Buffer.from(`${PLANTED} ${id}`),
  });
  await broker.send(message('M1'), message('M2'), message('M3'));
  await step();
  const received = await broker.receive({ batchSize: 3 });
  const handleOf = (id: string) => received.find(({ messageId }) => messageId === id)!.handle;
  await broker.ack(handleOf('M1'));
  await broker.serve(
    { kind: 'deadLetter', group: GROUP, topic: TOPIC, handle: handleOf('M2'), messageId: 'M2' },
    'deadLettered',
  );
  const beforeFourth = await step();
  await broker.send(message('M4'));
  const { plans } = await broker.serve(
    { kind: 'topicPurgePlan', topic: TOPIC },
    'topicPurgePlanned',
  );
  await broker.serve(
    { kind: 'topicPurge', topic: TOPIC, beforeOffset: plans[0]!.beforeOffset, withDelayed: false },
    'topicPurged',
  );
  await step();
  const pem = (key: typeof SIGNING_KEY) =>
    String(key.export({ type: key.type === 'private' ? 'pkcs8' : 'spki', format: 'pem' }));
  terminal.files
    .set('/signing.key', pem(SIGNING_KEY))
    .set('/signing.pub', pem(createPublicKey(SIGNING_KEY)));
  terminal.files.set('/other.pub', pem(generateKeyPairSync('ed25519').publicKey));
  terminal.files.set('/key', `\ufeff${KEY}\r\n`).set('/new.key', 'n'.repeat(44));
  const run = async (exit: number, ...args: readonly string[]) => {
    const [out, err] = [terminal.stdout.text.length, terminal.stderr.text.length];
    const code = await terminal.run(...args);
    const [stdout, stderr] = [terminal.stdout.text.slice(out), terminal.stderr.text.slice(err)];
    equal(code, exit, stdout + stderr);
    return {
      text: stdout + stderr,
      lines: () =>
        stdout
          .trim()
          .split('\n')
          .map((line) => JSON.parse(line)),
    };
  };
  const names = () =>
    terminal.writable.paths
      .filter((path) => path.startsWith('/a/'))
      .map((path) => path.slice(3))
      .sort();
  return { beforeFourth, names, run, store, terminal };
}

test('find shows what became of a message, by id and by key', async () => {
  const { run } = await anArchive();
  const eventsOf = async (term: string) =>
    (await run(0, 'archive', 'find', '/a', term, '-o', 'json'))
      .lines()
      .map(({ events }) => events.map(({ event }: { event: string }) => event).join(' '));
  deepEqual(await eventsOf('M1'), ['sent stored delivered acknowledged purged']);
  deepEqual(await eventsOf(`${PLANTED}-M2`), ['sent stored delivered dead purged']);
  equal((await eventsOf('all')).length, 4);
  match(
    (await run(0, 'archive', 'find', '/a', 'all', '--max', '1')).text,
    /body {2}PLAINTEXT M.*More messages match/s,
  );
  await run(3, 'archive', 'find', '/a', 'M9');
  await run(3, 'archive', 'find', '/a', 'M1', '--topic', 'other');
});

test('ranges that meet export each message once', async () => {
  const { beforeFourth, run } = await anArchive();
  const idsOf = async (...range: readonly string[]) =>
    (await run(0, 'archive', 'export', '/a', TOPIC, ...range, '-o', 'json'))
      .lines()
      .map(({ messageId }) => messageId)
      .sort();
  deepEqual(
    [await idsOf('--to', beforeFourth), await idsOf('--from', beforeFourth)],
    [['M1', 'M2', 'M3'], ['M4']],
  );
  match(
    (await run(4, 'archive', 'export', '/a', TOPIC, '--to', '2100-01-01')).text,
    /it ends at \d{4}-/,
  );
  match(
    (await run(0, 'archive', 'replay', '/a', TOPIC, '--into', 'x', '--dry-run')).text,
    /would send 4 messages/,
  );
});

test('restore takes a time or an index, and pauses the timers', async () => {
  const { beforeFourth, run } = await anArchive();
  const planOf = async (...until: readonly string[]) =>
    (await run(0, ...RESTORE, ...until, '--dry-run', '-o', 'json')).lines()[0];
  const { backup, paused } = await planOf('--until', beforeFourth);
  deepEqual(
    [backup.messageCount, paused.length, (await planOf()).backup.messageCount],
    ['4', 2, '5'],
  );
  equal((await planOf('--until', backup.lastIndex)).backup.messageCount, '4');
  match((await run(4, ...RESTORE, '--until', '2001-01-01')).text, /cannot restore/);
  await run(2, ...RESTORE, '--node-id', 'm1', '--cluster-id', 'new');
  await run(0, ...RESTORE, '--until', beforeFourth);
});

test('verify names any object that is changed, missing or out of place', async () => {
  const { names, run, store } = await anArchive(true);
  const verify = (exit: number) =>
    run(exit, 'archive', 'verify', '/a', '--public-key', '/signing.pub', '-o', 'json');
  await verify(0);
  const last = names().findLast((name) => name.startsWith('manifests/'));
  for (const name of names()) {
    const bytes = (await store.get(name))!;
    await store.put(
      name,
      bytes.map((byte, at) => (at === bytes.length >> 1 ? byte ^ 1 : byte)),
    );
    ok((await verify(8)).text.includes(name), `${name} is changed`);
    await store.remove(name);
    const isEnd = name === last || name === 'ARCHIVE.json';
    if (!isEnd)
      ok(
        (await verify(8)).text.includes(name.startsWith('keys/') ? 'keys/' : name),
        `${name} is missing`,
      );
    await store.put(name, bytes);
    const elsewhere = `manifests/g9/c/2026-01-01/${name.split('/').at(-1)}`;
    await store.put(elsewhere, bytes);
    ok((await verify(8)).text.includes(elsewhere), `${name} is copied`);
    await store.remove(elsewhere);
  }
  match(
    (await run(4, 'archive', 'verify', '/a', '--public-key', '/other.pub')).text,
    /signed with another key/,
  );
});

test('records of another archive with the same signing key are named, and not restored', async () => {
  const [own, other] = [await anArchive(), await anArchive(false, '/test')];
  for (const name of other.names().filter((each) => each !== 'ARCHIVE.json'))
    await own.store.put(name, (await other.store.get(name))!);
  const { problems } = (await own.run(8, 'archive', 'verify', '/a', '-o', 'json')).lines()[0];
  const foreign = other.names().filter((name) => name.startsWith('manifests/'));
  deepEqual(problems.map((each: string) => each.split(' ')[0]).sort(), foreign);
  match(problems[0], /it belongs to the archive/);
  for (const name of own.names().filter((each) => each.startsWith('manifests/')))
    if (!foreign.includes(name)) await own.store.remove(name);
  match((await own.run(4, ...RESTORE)).text, /holds no entries/);
});

test('records of 0.4.0 are judged by their cluster, or reported as unproven', async () => {
  const { names, run, store } = await anArchive();
  const putUnlabelled = (stem: string, record: object) => {
    const bytes = signedBytesOf({ ...record, archive: undefined, place: undefined }, SIGNING_KEY);
    return store.put(`${stem}-${sha256Of(bytes)}.json`, bytes);
  };
  const verify = async (exit: number) => (await run(exit, 'archive', 'verify', '/a')).text;
  await putUnlabelled('prunes/1970-01-01', { kind: 'prune', atMs: 0, firstDay: 0, firstNames: {} });
  match(await verify(0), /0\.4\.0 did not name the archive in 1 record/);
  const last = names().findLast((name) => name.startsWith('manifests/'))!;
  const manifest = JSON.parse(String(Buffer.from((await store.get(last))!)).split('\n')[0]!);
  // Two clusters can have the same name.
  await putUnlabelled(manifestStemOf(manifest), manifest);
  match(await verify(0), /0\.4\.0 did not name the archive in 2 records/);
  const foreign = { ...manifest, clusterId: 'another' };
  await putUnlabelled(manifestStemOf(foreign), foreign);
  match(await verify(8), /it belongs to the cluster another/);
  const day = { kind: 'day', day: 1, previous: null, isBalanced: true, objects: [] };
  await putUnlabelled('days/1970-01-02', day);
  match(await verify(8), /days\/1970-01-02-\w+\.json is out of place/);
});

test('an earlier report shows an end that was cut off', async () => {
  const { names, run, store, terminal } = await anArchive();
  terminal.files.set(
    '/report',
    JSON.stringify((await run(0, 'archive', 'verify', '/a', '-o', 'json')).lines()[0]),
  );
  await store.remove(names().at(-1)!);
  await run(0, 'archive', 'verify', '/a');
  match((await run(8, 'archive', 'verify', '/a', '--since', '/report')).text, /the end is cut off/);
});

test('a damaged object restores nothing, and is named', async () => {
  const { names, run, store, terminal } = await anArchive();
  const name = names().findLast((each) => each.startsWith('data/'))!;
  await store.put(name, (await store.get(name))!.fill(0, 10, 11).reverse());
  ok((await run(8, ...RESTORE)).text.includes(name));
  ok(!terminal.writable.paths.includes('/new/m1/superblock'));
});

test('an encrypted archive has no plain text, and its key rotates without touching the data', async () => {
  const { names, run, store } = await anArchive(true);
  for (const name of names()) {
    const text = Buffer.from((await store.get(name))!).toString('latin1');
    ok(![PLANTED, TOPIC, GROUP].some((word) => text.includes(word)), name);
  }
  const find = (exit: number, ...key: readonly string[]) =>
    run(exit, 'archive', 'find', '/a', 'M1', ...key);
  match((await find(4)).text, /it is encrypted/);
  match((await find(4, '--key-file', '/new.key')).text, /does not open it/);
  await find(0, '--key-file', '/key');
  const data = () => names().filter((name) => !name.startsWith('keys/'));
  const before = data();
  await run(
    0,
    'archive',
    'rotate-key',
    '/a',
    '--key-file',
    '/key',
    '--new-key-file',
    '/new.key',
    '--signing-key',
    '/signing.key',
    '-o',
    'json',
  );
  deepEqual(data(), before);
  await find(4, '--key-file', '/key');
  await run(4, ...RESTORE, '--key-file', '/key');
  await run(0, ...RESTORE, '--key-file', '/new.key');
  await run(0, 'backup', 'verify', '/a', '--key-file', '/new.key');
});

test('prune keeps what the last snapshot needs', async () => {
  const { names, run } = await anArchive();
  const before = names();
  const [{ streams }] = (
    await run(
      0,
      'archive',
      'prune',
      '/a',
      '--keep',
      '1s',
      '--signing-key',
      '/signing.key',
      '--yes',
      '-o',
      'json',
    )
  ).lines();
  deepEqual([streams, names()], [[], before]);
  await run(2, 'archive', 'prune', '/a', '--keep', '6M');
});

test('years are kept by the calendar', () => {
  const keptFrom = (keep: string, now: string) =>
    new Date(keptFromMsOf(keep, Date.parse(now))).toISOString().slice(0, 10);
  deepEqual(
    [keptFrom('7y', '2026-12-29'), keptFrom('1 Year', '2028-02-29'), keptFrom('90d', '2026-12-29')],
    ['2019-12-29', '2027-02-28', '2026-09-30'],
  );
});

test('a URL has one form, and is never repeated with a secret in it', () => {
  deepEqual([' S3://records/a b/ ', 'file:///a/', '/a/../b'].map(archiveUrlOf), [
    's3://records/a b',
    '/a',
    '/b',
  ]);
  for (const url of ['s3://id:SECRET@records', 'https://SECRET/x', 's3://records/x?key=SECRET'])
    throws(
      () => archiveUrlOf(url),
      (error) => !String(error).includes('SECRET'),
    );
});

test('a replay begins again if its destination was created again', async () => {
  const { run, terminal } = await anArchive();
  const target = await openBroker();
  terminal.cluster.answer = terminalAt(target).cluster.answer;
  const replay = async () => (await run(0, 'archive', 'replay', '/a', TOPIC, '--into', 'x')).text;
  const storedCount = () => target.replica.state.queueRange('x', 0).next;
  await target.serve({ kind: 'topicPut', topic: 'x', queueCount: 1 }, 'topicPut');
  await replay();
  match(await replay(), /is already complete/);
  equal(storedCount(), 4);
  await target.serve({ kind: 'topicDelete', topic: 'x' }, 'topicDeleted');
  await target.serve({ kind: 'topicPut', topic: 'x', queueCount: 1 }, 'topicPut');
  match(await replay(), /x was deleted since the last run/);
  equal(storedCount(), 4);
});

test('find shows a reset in a topic that was created again', async () => {
  const terminal = new MemoryTerminal((_, address) => reportOf(address));
  const broker = await openBroker();
  const scene = new ArchiveScene(directoryStore(terminal.writable, '/a'), null);
  const step = async () => {
    await broker.clock.advanceSettling(1_000);
    await scene.capture(broker);
  };
  await broker.serve({ kind: 'groupPut', group: GROUP, maxAttempts: 3 }, 'groupPut');
  for (const prefix of ['old', 'new']) {
    await broker.serve({ kind: 'topicDelete', topic: TOPIC }, 'topicDeleted');
    await broker.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
    await broker.send({ messageId: prefix });
    await step();
    const reset = { group: GROUP, topic: TOPIC, queueId: 0, dryRun: false };
    await broker.serve({ kind: 'resetOffset', ...reset, to: { kind: 'latest' } }, 'offsetReset');
    await step();
  }
  const eventsOf = async (id: string) => {
    const from = terminal.stdout.text.length;
    equal(await terminal.run('archive', 'find', '/a', id, '-o', 'json'), 0);
    const { events } = JSON.parse(terminal.stdout.text.slice(from));
    return events.map(({ event }: { event: string }) => event);
  };
  const old = await eventsOf('old');
  equal(old.length, 3);
  deepEqual(await eventsOf('new'), old);
});
