/** etcd, and the API server, controller manager and scheduler of Kubernetes, as processes. */
import { symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { Shell } from '../../docs/run-blocks.ts';
import { condaTool } from '../helpers/conda-tools.ts';
import { waitFor } from '../helpers/test-cluster.ts';

const KUBERNETES_VERSION = '1.34';

interface Place {
  /** Finds the programs, and has `config` of the working directory as KUBECONFIG. */
  readonly sh: Shell;
  readonly cwd: string;
  readonly serve: (program: string, flags: string) => Promise<unknown>;
  readonly host: string;
  /** Three. */
  readonly ports: readonly number[];
  readonly controllers: string;
}

/** @returns their folder, which also has kubectl, the kubelet and kube-proxy */
export function controlPlanePrograms(): string {
  const packages = ['server', 'client'].map((part) => `kubernetes-${part}=${KUBERNETES_VERSION}`);
  return condaTool('kubernetes', ...packages, 'etcd');
}

export async function startControlPlane(place: Place): Promise<void> {
  const { sh, cwd, serve, host, ports } = place;
  const [client, peer] = ports.map((port) => `http://127.0.0.1:${port}`);
  symlinkSync(resolve('deploy'), join(cwd, 'deploy'));
  writeFileSync(join(cwd, 'tokens.csv'), 'test-token,admin,admin,system:masters\n');
  await sh(`openssl genrsa -out accounts.key 2048
    kubectl config set-cluster test --server https://${host}:${ports[2]} --certificate-authority certs/apiserver.crt
    kubectl config set-credentials admin --token test-token
    kubectl config set-context test --cluster test --user admin && kubectl config use-context test`);
  await serve(
    'etcd',
    `--data-dir etcd --listen-client-urls ${client} --advertise-client-urls ${client}
    --listen-peer-urls ${peer} --initial-advertise-peer-urls ${peer} --initial-cluster default=${peer}`,
  );
  await serve(
    'kube-apiserver',
    `--etcd-servers ${client} --bind-address ${host} --advertise-address ${host}
    --secure-port ${ports[2]} --cert-dir certs --token-auth-file tokens.csv --endpoint-reconciler-type none
    --service-account-key-file accounts.key --service-account-signing-key-file accounts.key --service-account-issuer test
    --service-cluster-ip-range 10.96.0.0/16 --disable-admission-plugins ServiceAccount,TaintNodesByCondition
    --kubelet-preferred-address-types InternalIP`,
  );
  await until(sh, 'kubectl get --raw /readyz --request-timeout 2s', /^ok/);
  const common = '--kubeconfig config --secure-port 0 --leader-elect=false';
  await serve('kube-controller-manager', `${common} --controllers ${place.controllers}`);
  await serve('kube-scheduler', common);
}

export function until(sh: Shell, line: string, wanted: RegExp): Promise<string> {
  return waitFor(`${wanted} from ${line}`, async () => {
    const output = await sh(`${line} || true`);
    return wanted.test(output) ? output : null;
  });
}
