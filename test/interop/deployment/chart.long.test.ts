/** The chart on a real API server, with the real StatefulSet controller and scheduler. No kubelet runs, so no pod starts. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { test } from 'node:test';
import { localShell, type Shell } from '../../docs/run-blocks.ts';
import type { PodSpec } from '../../pods.ts';
import { whyNot } from '../helpers/conda-tools.ts';
import { aWorkingDirectory, CommandProcess } from '../helpers/dev-process.ts';
import { LONG_BODY_TIMEOUT_MS, type Owner, owning } from '../helpers/owner.ts';
import { reservePorts } from '../helpers/port-block.ts';
import { controlPlanePrograms, startControlPlane, until } from './control-plane.ts';

const RELEASED = '3fbae404';
const ZONES = ['a', 'b', 'c'];
const PAGE = readFileSync('docs/operations/deploy.md', 'utf8');

async function startKubernetes(owner: Owner): Promise<{ sh: Shell; cwd: string }> {
  const bin = controlPlanePrograms();
  const cwd = aWorkingDirectory(owner);
  const local = localShell(owner, cwd, { KUBECONFIG: join(cwd, 'config') });
  const sh: Shell = (line, exit) => local(`PATH=${bin}:$PATH; ${line}`, exit);
  await startControlPlane({
    sh,
    cwd,
    serve: async (program, flags) =>
      new CommandProcess(owner, cwd, flags.split(/\s+/), [join(bin, program)]),
    host: '127.0.0.1',
    ports: await reservePorts(3),
    controllers: 'statefulset,deployment,replicaset,persistentvolume-binder',
  });
  return { sh, cwd };
}

/** Zone a has most of the machines, so only a rule spreads the pods. */
function machines(): object {
  const room = { cpu: '64', memory: '64Gi', pods: '100' };
  const nodes = ['a', 'a', 'a', 'a', 'b', 'c', 'other'].map((zone, at) => {
    const labels = {
      'kubernetes.io/hostname': `${zone}-${at}`,
      'topology.kubernetes.io/zone': zone,
    };
    return {
      apiVersion: 'v1',
      kind: 'Node',
      metadata: { name: `${zone}-${at}`, labels },
      status: { allocatable: room, capacity: room },
    };
  });
  const volumes = Array.from({ length: 6 }, (_, at) => ({
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: { name: `disk-${at}` },
    spec: {
      capacity: { storage: '100Gi' },
      accessModes: ['ReadWriteOncePod'],
      hostPath: { path: `/disk-${at}` },
    },
  }));
  return { apiVersion: 'v1', kind: 'List', items: [...nodes, ...volumes] };
}

async function installsRestricted(sh: Shell, cwd: string): Promise<void> {
  writeFileSync(join(cwd, 'machines.json'), JSON.stringify(machines()));
  const example = /```yaml\n(groupCount:[^`]*)```/.exec(PAGE)?.[1];
  ok(example !== undefined, 'the page has an example with several broker groups');
  writeFileSync(
    join(cwd, 'values.yaml'),
    example.replace(/zones: .*/, `zones: [${ZONES}]`).replace(/groupCount: .*/, 'groupCount: 2'),
  );
  await sh(`kubectl create -f machines.json && kubectl create namespace mq &&
    kubectl label namespace mq pod-security.kubernetes.io/enforce=restricted pod-security.kubernetes.io/warn=restricted`);
  const installed = await sh('helm install mq-raft deploy/helm/mq-raft -n mq --values values.yaml');
  ok(!installed.includes('PodSecurity'), installed);
  const placed =
    'kubectl get pods -n mq --no-headers -o custom-columns=:metadata.name,:spec.nodeName';
  const pods = await until(sh, placed, /^(\S+ +[abc]-\d\n){7}$/);
  for (const set of ['mq-raft', 'mq-raft-broker-b']) {
    const zones = [...pods.matchAll(new RegExp(`^${set}-\\d +(\\w)`, 'gm'))].map(
      ([, zone]) => zone,
    );
    deepEqual(zones.sort(), ZONES, pods);
  }
  equal((await sh('kubectl get services -n mq')).match(/-external +LoadBalancer/g)?.length, 8);
  match(
    await sh('kubectl get pod mq-raft-0 -n mq -o jsonpath={.spec.containers[0].image}'),
    /^mq-raft:\d+\.\d+\.\d+$/,
  );

  await sh(
    'helm upgrade mq-raft deploy/helm/mq-raft -n mq --reuse-values --set image=mq-raft:next,broker.replicas=4',
  );
  await until(
    sh,
    'kubectl get pod mq-raft-3 -n mq -o jsonpath={.spec.containers[0].image}',
    /^mq-raft:next$/,
  );
  await sh(
    'helm upgrade mq-raft deploy/helm/mq-raft -n mq --reuse-values --set archive.url=s3://records/mq',
  );
  await until(sh, placed, /^mq-raft-archive-\S+ +[abc]-\d$/m);
}

/** Without a kubelet no pod gets ready, so none is replaced: these values need an installation of their own. */
async function mountsCompanyFiles(sh: Shell): Promise<void> {
  await sh(`kubectl create namespace company &&
    kubectl label namespace company pod-security.kubernetes.io/enforce=restricted &&
    helm install mq-raft deploy/helm/mq-raft -n company --set groupCount=2,tls.crl=ca.crl,oidc.caConfigMap=sso`);
  const specOf = async (pod: string): Promise<PodSpec> =>
    JSON.parse(await until(sh, `kubectl get pod ${pod} -n company -o jsonpath={.spec}`, /^\{/));
  const volumeWith = ({ containers, volumes }: PodSpec, path = '') => {
    const mount = containers[0].volumeMounts.find(({ mountPath }) => mountPath === dirname(path));
    return JSON.stringify(volumes.find(({ name }) => name === mount?.name) ?? null);
  };
  const namesrv = await specOf('mq-raft-namesrv-0');
  const list = namesrv.containers[0].command.join(' ').match(/--tls-crl=(\S+\/ca\.crl)/)?.[1];
  match(volumeWith(namesrv, list), /"secretName":"mq-raft-tls"/);
  for (const pod of ['mq-raft-0', 'mq-raft-broker-b-0']) {
    const spec = await specOf(pod);
    const variable = (key: string) =>
      spec.containers[0].env?.find(({ name }) => name === key)?.value;
    equal(variable('MQ_RAFT_BROKER_TLS_CRL'), list);
    match(volumeWith(spec, list), /"secretName":"mq-raft-tls"/);
    match(volumeWith(spec, variable('NODE_EXTRA_CA_CERTS')), /"path":"ca.crt".*"name":"sso"/);
  }
}

/** The released manifests are refused by "restricted", which shows that the check above can fail. */
async function takesOver(sh: Shell): Promise<void> {
  await sh(`mkdir old && git -C ${resolve('.')} archive ${RELEASED} deploy | tar -x -C old`);
  match(
    await sh(
      'kubectl create namespace strict && kubectl label namespace strict pod-security.kubernetes.io/warn=restricted && kubectl apply -n strict -k old/deploy/kubernetes --dry-run=server',
    ),
    /violate PodSecurity/,
  );
  await sh('kubectl apply -k old/deploy/kubernetes');
  const identity = 'kubectl get statefulsets -o jsonpath={..metadata.uid}';
  const before = await sh(identity);
  await sh('kubectl apply -k deploy/kubernetes');
  await sh(/helm install [^`]*--take-ownership[^`]*/.exec(PAGE)?.[0] ?? 'false');
  await sh('helm upgrade mq-raft deploy/helm/mq-raft --reuse-values --set access.mode=observe');
  equal(await sh(identity), before);
  const spec = await sh('kubectl get statefulset mq-raft -o jsonpath={.spec}');
  match(spec, /observe/);
  ok(!spec.includes('postStart'), 'the hook that hid its failure is gone');

  await sh(
    'kubectl create namespace older && helm install mq-raft old/deploy/helm/mq-raft -n older',
  );
  await sh('helm upgrade mq-raft deploy/helm/mq-raft -n older --reuse-values');
  await sh(
    'helm upgrade mq-raft deploy/helm/mq-raft -n older --reuse-values --set tls.crl=ca.crl,oidc.caConfigMap=sso',
  );
}

test(
  'the chart installs under "restricted", spreads its groups over zones, upgrades, and takes over released manifests',
  { skip: whyNot('micromamba', 'helm', 'openssl') ?? false },
  () =>
    owning(async (owner) => {
      const { sh, cwd } = await startKubernetes(owner);
      await installsRestricted(sh, cwd);
      await mountsCompanyFiles(sh);
      await takesOver(sh);
    }, LONG_BODY_TIMEOUT_MS),
);
