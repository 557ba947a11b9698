/** The chart on a real API server, with the real StatefulSet controller and scheduler. No kubelet runs, so no pod starts. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { test } from 'node:test';
import { localShell, type Shell } from '../../docs/run-blocks.ts';
import { condaTool, whyNot } from '../helpers/conda-tools.ts';
import { aWorkingDirectory, CommandProcess } from '../helpers/dev-process.ts';
import { LONG_BODY_TIMEOUT_MS, type Owner, owning } from '../helpers/owner.ts';
import { reservePorts } from '../helpers/port-block.ts';
import { waitFor } from '../helpers/test-cluster.ts';

const RELEASED = '3fbae404';
const ZONES = ['a', 'b', 'c'];
const PAGE = readFileSync('docs/operations/deploy.md', 'utf8');

async function startKubernetes(owner: Owner): Promise<{ sh: Shell; cwd: string }> {
  const bin = condaTool('kubernetes', 'kubernetes-server', 'kubernetes-client', 'etcd');
  const cwd = aWorkingDirectory(owner);
  const [client, peer, api] = (await reservePorts(3)).map((port) => `127.0.0.1:${port}`);
  const local = localShell(owner, cwd, { KUBECONFIG: join(cwd, 'config') });
  const sh: Shell = (line, exit) => local(`PATH=${bin}:$PATH; ${line}`, exit);
  const serve = (program: string, flags: string) =>
    new CommandProcess(owner, cwd, flags.split(/\s+/), [join(bin, program)]);
  symlinkSync(resolve('deploy'), join(cwd, 'deploy'));
  writeFileSync(join(cwd, 'tokens.csv'), 'test-token,admin,admin,system:masters\n');
  await sh(`openssl genrsa -out accounts.key 2048
    kubectl config set-cluster test --server https://${api} --certificate-authority certs/apiserver.crt
    kubectl config set-credentials admin --token test-token
    kubectl config set-context test --cluster test --user admin && kubectl config use-context test`);
  serve(
    'etcd',
    `--data-dir etcd --listen-client-urls http://${client} --advertise-client-urls http://${client}
    --listen-peer-urls http://${peer} --initial-advertise-peer-urls http://${peer} --initial-cluster default=http://${peer}`,
  );
  serve(
    'kube-apiserver',
    `--etcd-servers http://${client} --bind-address 127.0.0.1 --advertise-address 127.0.0.1
    --secure-port ${api?.split(':')[1]} --cert-dir certs --token-auth-file tokens.csv --endpoint-reconciler-type none
    --service-account-key-file accounts.key --service-account-signing-key-file accounts.key --service-account-issuer test
    --service-cluster-ip-range 10.96.0.0/16 --disable-admission-plugins ServiceAccount,TaintNodesByCondition`,
  );
  await until(sh, 'kubectl get --raw /readyz --request-timeout 2s', /^ok/);
  const common = '--kubeconfig config --secure-port 0 --leader-elect=false';
  serve(
    'kube-controller-manager',
    `${common} --controllers statefulset,deployment,replicaset,persistentvolume-binder`,
  );
  serve('kube-scheduler', common);
  return { sh, cwd };
}

function until(sh: Shell, line: string, wanted: RegExp): Promise<string> {
  return waitFor(`${wanted} from ${line}`, async () => {
    const output = await sh(`${line} || true`);
    return wanted.test(output) ? output : null;
  });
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
}

test(
  'the chart installs under "restricted", spreads its groups over zones, upgrades, and takes over released manifests',
  { skip: whyNot('micromamba', 'helm', 'openssl') ?? false },
  () =>
    owning(async (owner) => {
      const { sh, cwd } = await startKubernetes(owner);
      await installsRestricted(sh, cwd);
      await takesOver(sh);
    }, LONG_BODY_TIMEOUT_MS),
);
