/** The Helm chart, and the plain manifests that are generated from it, give the servers settings that they take. */
import { deepEqual, doesNotMatch, equal, match, notEqual, ok } from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { parse } from 'yaml';
import { countedGroups } from '../src/cli/production/counted-groups.ts';
import { BROKER_SETTINGS, brokerProblems } from '../src/config/broker-settings.ts';
import { tlsProblems } from '../src/config/common-settings.ts';
import { NAMESRV_SETTINGS } from '../src/config/namesrv-settings.ts';
import { settleServer } from '../src/node/process/server-settings.ts';
import { commandProblems } from './docs/command-check.ts';
import { manifestsIn, manifestsOf, podOf } from './pods.ts';

const CHART = 'deploy/helm/mq-raft';
const OPEN = 'deploy/kubernetes';
const PRODUCTION = 'deploy/kubernetes/production';
const skip = spawnSync('helm', ['version']).error === undefined ? false : 'helm is not installed';

function template(values: object, ...flags: string[]) {
  const args = ['template', 'mq-raft', CHART, ...flags, '--values', '-'];
  return spawnSync('helm', args, { input: JSON.stringify(values), encoding: 'utf8' });
}

/** Of a founder and a name server, by the servers' own parsers. */
function settingsOf(
  manifests: ReturnType<typeof manifestsOf>,
  name = 'mq-raft',
  pod = `${name}-1`,
) {
  const { variables } = podOf(manifests, pod);
  const founders = { MQ_RAFT_BROKER_MEMBERS: variables['FOUNDERS'] };
  const broker = settleServer(BROKER_SETTINGS, [], { ...variables, ...founders });
  ok(broker.kind === 'settled', JSON.stringify(broker));
  const { command } = podOf(manifests, `${name}-namesrv-0`).container;
  const namesrv = settleServer(NAMESRV_SETTINGS, command.slice(1), {});
  ok(namesrv.kind === 'settled', JSON.stringify(namesrv));
  deepEqual([...brokerProblems(broker.values), ...tlsProblems(namesrv.values)], []);
  // A misspelt variable is only a note.
  deepEqual(broker.notes, []);
  return { broker: broker.values, namesrv: namesrv.values };
}

function settingsWith(values: object, name?: string, ...flags: string[]) {
  const { status, stdout, stderr } = template(values, ...flags);
  equal(status, 0, stderr);
  return settingsOf(manifestsOf(stdout), name);
}

test('the production manifests enforce access, and require TLS and the cluster key', () => {
  const { broker, namesrv } = settingsOf(manifestsIn(PRODUCTION));
  deepEqual([broker['access-mode'], broker['require-security']], ['enforce', true]);
  for (const server of [broker, namesrv]) {
    deepEqual([server['tls-mode'], server['tls-client-auth']], ['required', 'nodes']);
    notEqual(server['access-key-file'], null);
  }
});

test('the open manifests still need neither certificates nor credentials of clients', () => {
  const manifests = manifestsIn(OPEN);
  const { broker, namesrv } = settingsOf(manifests);
  deepEqual([broker['access-mode'], broker['require-security']], ['local-admin', false]);
  deepEqual([broker['tls-cert'], namesrv['tls-cert']], [null, null]);
  const { spec, variables } = podOf(manifests, 'mq-raft-0');
  deepEqual([spec.volumes.length, variables['MQ_RAFT_CA']], [1, undefined]);
});

test('each pod has an init process, and the hooks are valid commands', async () => {
  for (const manifests of [OPEN, PRODUCTION].map(manifestsIn)) {
    const { container, spec } = podOf(manifests, 'mq-raft-1');
    ok(spec.shareProcessNamespace);
    ok(podOf(manifests, 'mq-raft-namesrv-0').spec.shareProcessNamespace);
    const hooks = Object.values(container.lifecycle ?? {}).map(({ exec }) => exec.command[2] ?? '');
    const lines = [...hooks, ...(container.command[2]?.match(/mq-raft undrain[^;]*/) ?? [])];
    equal(lines.length, 2);
    for (const line of lines) {
      doesNotMatch(line, /\|\|/);
      deepEqual(await commandProblems(line.replace(/\$\w+/g, 'mq-raft-1')), []);
    }
  }
});

test('an image without a tag gets the version of the package', { skip }, () => {
  const { version } = JSON.parse(readFileSync('package.json', 'utf8'));
  const cases = [
    ['registry.example.com:5000/mq-raft', `registry.example.com:5000/mq-raft:${version}`],
    ['mq-raft:own', 'mq-raft:own'],
    ['mq-raft@sha256:ab', 'mq-raft@sha256:ab'],
  ];
  for (const [image, wanted] of cases) {
    const manifests = manifestsOf(template({ image }).stdout);
    for (const pod of ['mq-raft-0', 'mq-raft-namesrv-0'])
      equal(podOf(manifests, pod).container.image, wanted);
  }
  for (const directory of [OPEN, PRODUCTION])
    ok(readFileSync(`${directory}/kustomization.yaml`, 'utf8').includes(`newTag: "${version}"`));
});

test('a further group has its own founders, and clients outside are told names that reach each pod', {
  skip,
}, () => {
  const values = {
    groups: [{ id: 'broker-b', replicas: 5 }],
    zones: ['a', 'b', 'c'],
    external: { domain: 'mq.example.com' },
  };
  const manifests = manifestsOf(template(values).stdout);
  const { broker } = settingsOf(manifests, 'mq-raft', 'mq-raft-broker-b-1');
  deepEqual([broker['group-id'], broker.zone], ['broker-b', null]);
  match(JSON.stringify(broker.members), /mq-raft-broker-b-2.mq-raft-broker-b:10912/);
  equal(broker['advertise-remoting'], 'mq-raft-broker-b-1.mq.example.com:10911');
  equal(broker['advertise-raft'], 'mq-raft-broker-b-1.mq-raft-broker-b:10912');
  equal(broker.namesrv[0], 'mq-raft-namesrv-0.mq-raft-namesrv:9876');
  equal(Object.keys(manifests).filter((name) => name.endsWith('-external')).length, 3 + 5 + 2);
});

test('groupCount names the broker groups as a cluster file does', { skip }, () => {
  const idsOf = (values: object) => template(values).stdout.match(/(?<=_GROUP_ID, value: ")[^"]+/g);
  for (const [groupId, groupCount] of [
    ['broker-a', 28],
    ['pay', 2],
    ['east@broker-k', 3],
  ] as const) {
    const retiredGroups = ['broker-c'];
    const groups = countedGroups({ name: groupId, nodes: [] }, retiredGroups).slice(0, groupCount);
    deepEqual(
      idsOf({ groupId, groupCount, retiredGroups }),
      groups.map(({ name }) => name),
    );
  }
  const values = { groupCount: 2, groups: [{ id: 'other' }, { id: 'broker-b', replicas: 5 }] };
  deepEqual(idsOf(values), ['broker-a', 'broker-b', 'other']);
  match(template(values).stdout, /serviceName: mq-raft-broker-b\n +replicas: 5/);
  match(template({ groupCount: 2 }).stdout, /selector: \{ mq-raft-brokers: mq-raft \}/);
});

test('a production cluster keeps unconsumed messages', () => {
  equal(settingsOf(manifestsIn(PRODUCTION)).broker['keep-unconsumed'], true);
  equal(settingsOf(manifestsIn(OPEN)).broker['keep-unconsumed'], true);
});

test('the setting keep-unconsumed overrides keepUnconsumed', { skip }, () => {
  const values = { broker: { settings: { 'keep-unconsumed': false } } };
  equal(template(values).stdout.match(/KEEP_UNCONSUMED/g)?.length, 1);
  equal(settingsWith(values).broker['keep-unconsumed'], false);
  equal(settingsWith({ keepUnconsumed: false }).broker['keep-unconsumed'], false);
});

test('helm lint finds nothing', { skip }, () => {
  for (const flags of [[], ['--values', `${CHART}/values-open.yaml`]]) {
    const { status, stdout } = spawnSync('helm', ['lint', '--strict', CHART, ...flags]);
    equal(status, 0, String(stdout));
  }
});

test('the plain manifests are what deploy/helm/render.sh writes', { skip }, (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'mq-raft-chart-'));
  t.after(() => rmSync(directory, { recursive: true }));
  execFileSync('sh', ['deploy/helm/render.sh', directory]);
  deepEqual(manifestsIn(OPEN), manifestsIn(directory));
  deepEqual(manifestsIn(PRODUCTION), manifestsIn(join(directory, 'production')));
  deepEqual(manifestsIn(PRODUCTION), manifestsOf(template({}).stdout));
});

test('values reach the servers', { skip }, () => {
  const settings = { 'retention-hours': 168, 'disk-reserve-bytes': 2 ** 32, zone: 'eu-1a' };
  const values = { name: 'pay', groupId: '7', clientDomain: 'mq.svc', namesrv: { replicas: 3 } };
  const { broker } = settingsWith({ ...values, broker: { settings, storageClass: 'ssd' } }, 'pay');
  for (const [key, value] of Object.entries(settings)) equal(Reflect.get(broker, key), value);
  deepEqual([broker['node-id'], broker['group-id']], ['pay-1', '7']);
  equal(broker['advertise-grpc'], 'pay-1.pay.mq.svc:8081');
  equal(broker['advertise-raft'], 'pay-1.pay:10912');
  equal(broker.namesrv.at(-1), 'pay-namesrv-2.pay-namesrv:9876');
});

test('tls.crl reaches both servers, and the setting tls-crl overrides it', { skip }, () => {
  const listsWith = (values: object) => {
    const { broker, namesrv } = settingsWith(values);
    return [broker['tls-crl'], namesrv['tls-crl']];
  };
  const [tls, path] = [{ crl: 'ca.crl' }, '/etc/mq-raft-tls/ca.crl'];
  deepEqual(listsWith({}), [null, null]);
  deepEqual(listsWith({ tls }), [path, path]);
  const own = { tls, broker: { settings: { 'tls-crl': '/data/large.crl' } } };
  deepEqual(listsWith(own), ['/data/large.crl', path]);
  equal(template(own).stdout.match(/_TLS_CRL/g)?.length, 1);
});

test('each step from an open cluster to a secure one is a valid configuration', { skip }, () => {
  const open = ['--values', `${CHART}/values-open.yaml`];
  for (const clientAuth of ['optional', 'nodes']) {
    const values = { tls: { secret: 'mq-raft-tls', clientAuth }, access: { mode: 'observe' } };
    const { broker, namesrv } = settingsWith(values, 'mq-raft', ...open);
    deepEqual([broker['tls-client-auth'], namesrv['tls-client-auth']], [clientAuth, clientAuth]);
  }
});

test('values that are misspelt or would open the cluster unnoticed are refused', { skip }, () => {
  const cases = [
    [{ acess: { mode: 'enforce' } }, /acess/],
    [{ access: { mode: 'enforced' } }, /mode/],
    [{ tls: { secret: '' } }, /need the certificates/],
    [{ tls: { mode: 'permissive', clientAuth: 'off', secret: '', crl: 'ca.crl' } }, /names a key/],
    [{ tls: { crl: '/etc/ca.crl' } }, /crl/],
    [{ oidc: { ca: 'company' } }, /oidc/],
    [{ broker: { replicas: 1 } }, /replicas/],
    [{ groups: [{ id: 'broker-b', replicas: 1 }] }, /replicas/],
    [{ groups: [{ id: 'broker-a' }] }, /broker-a is taken/],
    [{ groups: [{ id: 'west-b' }, { id: 'west@b' }] }, /west@b is taken/],
    [{ clientDomain: 'svc', external: { domain: 'example.com' } }, /one address/],
    [{ broker: { settings: { 'access-mode': 'off' } } }, /sets access-mode itself/],
    [{ broker: { settings: { TLS_MODE: 'off' } } }, /sets TLS_MODE itself/],
  ] as const;
  for (const [values, told] of cases) {
    const { status, stderr } = template(values);
    notEqual(status, 0);
    match(stderr, told);
  }
});

test('the archiver can have a service account, and a volume for its directory', { skip }, () => {
  const volume = { persistentVolumeClaim: { claimName: 'records' } };
  const archive = { url: '/archive/mq', serviceAccountName: 'archiver' };
  match(template({ archive }).stderr, /needs archive\.volume/);
  const { stdout } = template({ archive: { ...archive, volume } }, '-s', 'templates/archive.yaml');
  const { containers, serviceAccountName, volumes } = parse(stdout).spec.template.spec;
  deepEqual(
    [serviceAccountName, volumes.at(-1), containers[0].volumeMounts.at(-1)],
    ['archiver', { name: 'volume', ...volume }, { name: 'volume', mountPath: '/archive' }],
  );
});
