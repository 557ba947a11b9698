import { deepEqual, equal, match, notEqual, throws } from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { ManualClock } from '../../../../test/memory/manual-clock.ts';
import { type CertificatePair, createSelfSigned } from '../../x509.ts';
import {
  type CertificateEvent,
  type CertificateOrigin,
  CertificateWatcher,
} from './certificate-watcher.ts';

const DAY_MS = 86_400_000;

interface World {
  readonly directory: string;
  readonly clock: ManualClock;
  readonly events: CertificateEvent[];
  open(origin: CertificateOrigin): CertificateWatcher;
  kinds(): readonly string[];
}

function aWorld(t: TestContext): World {
  const directory = mkdtempSync(join(tmpdir(), 'mq-raft-tls-'));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  const clock = new ManualClock();
  const events: CertificateEvent[] = [];
  const open = (origin: CertificateOrigin): CertificateWatcher =>
    new CertificateWatcher({ origin, clock, onEvent: (event) => events.push(event) });
  return { directory, clock, events, open, kinds: () => events.map(({ kind }) => kind) };
}

function filesIn(directory: string, pair: CertificatePair) {
  const [certPath, keyPath] = [join(directory, 'server.crt'), join(directory, 'server.key')];
  writeFileSync(certPath, pair.cert);
  writeFileSync(keyPath, pair.key);
  return { kind: 'files', certPath, keyPath } as const;
}

function aPair(clock: ManualClock, days = 365): CertificatePair {
  const nowMs = clock.wallMs();
  return createSelfSigned({ hosts: ['a'], validFromMs: nowMs, validToMs: nowMs + days * DAY_MS });
}

test('a file far larger than any certificate is refused by its size', (t) => {
  const { directory, clock, open } = aWorld(t);
  const origin = filesIn(directory, aPair(clock));
  writeFileSync(origin.certPath, Buffer.alloc(2 ** 21, '-----BEGIN CERTIFICATE-----'));
  throws(() => open(origin), /server.crt cannot be read: it is larger than 1 MiB$/);
});

test('changed files count without a restart; half of a change does not', (t) => {
  const { directory, clock, events, open, kinds } = aWorld(t);
  const [first, second] = [aPair(clock), aPair(clock)];
  const origin = filesIn(directory, first);
  const watcher = open(origin);
  const told: string[] = [];
  watcher.onChange(({ cert }) => told.push(cert));
  equal(watcher.current.cert, first.cert);
  writeFileSync(origin.certPath, second.cert);
  clock.advance(60_000);
  equal(watcher.current.cert, first.cert);
  deepEqual(kinds(), ['refused']);
  match(JSON.stringify(events), /does not belong to the certificate/);
  writeFileSync(origin.keyPath, second.key);
  clock.advance(10_000);
  equal(watcher.current.cert, second.cert);
  deepEqual(told, [second.cert]);
  deepEqual(kinds(), ['refused', 'changed']);
  rmSync(origin.certPath);
  clock.advance(60_000);
  deepEqual(kinds(), ['refused', 'changed', 'refused']);
  watcher.close();
});

test('files that cannot be used stop the start', (t) => {
  const { directory, clock, open } = aWorld(t);
  const origin = filesIn(directory, aPair(clock));
  throws(() => open({ ...origin, keyPath: '/nowhere/server.key' }), /nowhere.*ENOENT/);
});

test('an end within 30 days is told once a day', (t) => {
  const { directory, clock, open, kinds } = aWorld(t);
  const watcher = open(filesIn(directory, aPair(clock, 32)));
  deepEqual(kinds(), []);
  clock.jump(2.5 * DAY_MS);
  clock.advance(10_000);
  deepEqual(kinds(), ['expiring']);
  clock.advance(60_000);
  deepEqual(kinds(), ['expiring']);
  clock.jump(DAY_MS);
  clock.advance(10_000);
  deepEqual(kinds(), ['expiring', 'expiring']);
  watcher.close();
});

test('a self-made certificate stays the same until it is near its end', (t) => {
  const { directory, clock, open, kinds } = aWorld(t);
  const folder = join(directory, 'tls');
  const origin = { kind: 'selfMade', folder, hosts: ['mq1.test'] } as const;
  const first = open(origin);
  first.keep();
  first.close();
  equal(statSync(join(folder, 'key.pem')).mode & 0o777, 0o600);
  const second = open(origin);
  equal(second.current.cert, first.current.cert);
  second.keep();
  deepEqual(kinds(), ['made']);
  clock.jump(701 * DAY_MS);
  clock.advance(10_000);
  notEqual(second.current.cert, first.current.cert);
  second.close();
  const third = open(origin);
  equal(third.current.cert, second.current.cert);
  third.close();
  // What was cut off in the middle of a renewal is made anew.
  writeFileSync(join(folder, 'key.pem'), first.current.key);
  const fourth = open(origin);
  notEqual(fourth.current.cert, third.current.cert);
  fourth.close();
});

test('where nothing can be written, a certificate lasts as long as the process', (t) => {
  const { directory, open, kinds } = aWorld(t);
  const folder = join(directory, 'tls');
  writeFileSync(folder, 'a file where the folder should be');
  const watcher = open({ kind: 'selfMade', folder, hosts: [] });
  watcher.keep();
  deepEqual(kinds(), ['made', 'notKept']);
  rmSync(folder);
  mkdirSync(folder);
  watcher.close();
});
