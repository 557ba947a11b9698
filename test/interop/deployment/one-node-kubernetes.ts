/** Kubernetes with one node: the control plane, a kubelet, containerd with runc, kube-proxy and CoreDNS, in an enclosure. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Shell } from '../../docs/run-blocks.ts';
import { condaTool, whyNot } from '../helpers/conda-tools.ts';
import { aWorkingDirectory } from '../helpers/dev-process.ts';
import type { Owner } from '../helpers/owner.ts';
import { type ImageShell, whyNoImage } from './built-image.ts';
import { controlPlanePrograms, startControlPlane } from './control-plane.ts';
import { openEnclosure, whyNoEnclosure } from './enclosure.ts';

export const NODE_ADDRESS = '10.244.0.1';
const POD_RANGE = '10.244.0.0/24';
/** Debian's containernetworking-plugins. */
const CNI_PLUGINS = '/usr/lib/cni';
const PAUSE = 'localhost/pause:test';
const VOLUME_COUNT = 6;
const CONTROLLERS =
  'statefulset,persistentvolume-binder,pvc-protection,endpointslice,disruption,garbagecollector';

export interface OneNode {
  /** On the node, with kubectl, helm and ctr. */
  readonly sh: Shell;
  readonly cwd: string;
  /** Starts a program on the node. It writes to PROGRAM.log. */
  readonly serve: (program: string, flags: string) => Promise<unknown>;
}

export function whyNoKubelet(): string | null {
  const programs = ['containerd', 'runc', 'catatonit', `${CNI_PLUGINS}/bridge`, 'iptables'];
  return whyNoImage() ?? whyNot(...programs, 'nsenter', 'helm', 'openssl') ?? whyNoEnclosure();
}

/** @param names of the images on the node, each with its name in the store */
export async function startOneNode(
  owner: Owner,
  images: ImageShell,
  names: Readonly<Record<string, string>>,
): Promise<OneNode> {
  const cwd = aWorkingDirectory(owner);
  const variables = `PATH=${controlPlanePrograms()}:${condaTool('coredns', 'coredns')}:$PATH KUBECONFIG=${cwd}/config TMPDIR=/run CONTAINERD_NAMESPACE=k8s.io`;
  await images(`made=$($buildah from scratch)
    $buildah add $made "$(readlink -f "$(command -v catatonit)")" /catatonit
    $buildah config --entrypoint '["/catatonit", "-P"]' $made
    $buildah commit --rm $made docker-archive:${cwd}/pause.tar:${PAUSE}`);
  for (const [at, [name, stored]] of Object.entries(names).entries())
    await images(`$buildah push -D ${stored} docker-archive:${cwd}/image-${at}.tar:${name}`);
  const enclosed = await openEnclosure(owner, cwd);
  const sh: Shell = (line, exit) => enclosed(`set -e; export ${variables}\n${line}`, exit);
  const serve = (program: string, flags: string) =>
    sh(`${program} ${flags.replaceAll('\n', ' ')} >${program}.log 2>&1 &`);
  mkdirSync(join(cwd, 'cni'));
  for (const [name, text] of Object.entries(filesOf(cwd))) writeFileSync(join(cwd, name), text);
  for (let at = 0; at < VOLUME_COUNT; at += 1) mkdirSync(join(cwd, `disk-${at}`));

  await sh(`hostname node
    ip link add pods address 02:00:00:00:00:01 type bridge
    ip address add ${NODE_ADDRESS}/24 dev pods
    ip link set pods up`);
  await serve('containerd', '--config containerd.toml');
  const ports = [2379, 2380, 6443];
  await startControlPlane({ sh, cwd, serve, host: NODE_ADDRESS, ports, controllers: CONTROLLERS });
  await sh(`for archive in *.tar; do ctr images import $archive; rm $archive; done
    kubectl create -f volumes.json`);
  await serve('kubelet', `--config kubelet.json --kubeconfig config --node-ip ${NODE_ADDRESS}`);
  await sh('kubectl wait node/node --for create && kubectl wait node/node --for condition=Ready');
  // The size of the table of connections is the whole machine's.
  await serve('kube-proxy', '--kubeconfig config --conntrack-max-per-core 0 --oom-score-adj 0');
  await serve('coredns', '-conf Corefile');
  return { sh, cwd, serve };
}

/** No process asks to be spared before those of the host when memory runs out. */
function filesOf(cwd: string): Readonly<Record<string, string>> {
  const ipam = { type: 'host-local', subnet: POD_RANGE, routes: [{ dst: '0.0.0.0/0' }] };
  const bridge = { type: 'bridge', bridge: 'pods', isGateway: true, hairpinMode: true, ipam };
  return {
    'containerd.toml': `version = 2
      disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
      [plugins."io.containerd.grpc.v1.cri"]
      sandbox_image = "${PAUSE}"
      restrict_oom_score_adj = true
      cni = { bin_dir = "${CNI_PLUGINS}", conf_dir = "${cwd}/cni" }\n`,
    'cni/pods.conflist': JSON.stringify({ cniVersion: '0.4.0', name: 'pods', plugins: [bridge] }),
    'kubelet.json': JSON.stringify({
      apiVersion: 'kubelet.config.k8s.io/v1beta1',
      kind: 'KubeletConfiguration',
      authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
      authorization: { mode: 'AlwaysAllow' },
      clusterDNS: [NODE_ADDRESS],
      clusterDomain: 'cluster.local',
      resolvConf: '',
      volumePluginDir: '/var/lib/volume-plugins',
      oomScoreAdj: 0,
      failSwapOn: false,
      // The disk is the host's, and may be nearly full.
      evictionHard: { 'nodefs.available': '0%' },
      imageGCHighThresholdPercent: 100,
    }),
    Corefile: '.:53 {\n errors\n kubernetes cluster.local {\n kubeconfig config test\n }\n}\n',
    'volumes.json': JSON.stringify(volumesIn(cwd)),
  };
}

/** A local volume belongs to root at first, and gets the pod's fsGroup, as a cloud's disk does. */
function volumesIn(cwd: string): object {
  const here = { key: 'kubernetes.io/hostname', operator: 'In', values: ['node'] };
  const items = Array.from({ length: VOLUME_COUNT }, (_, at) => ({
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: { name: `disk-${at}` },
    spec: {
      capacity: { storage: '100Gi' },
      accessModes: ['ReadWriteOncePod'],
      local: { path: join(cwd, `disk-${at}`) },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [here] }] } },
    },
  }));
  return { apiVersion: 'v1', kind: 'List', items };
}
