/** The chart on a node with a kubelet, and an application in a pod that sends all the time. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { commandBlocksOf } from '../../docs/pages.ts';
import { until } from './control-plane.ts';
import type { OneNode } from './one-node-kubernetes.ts';

/** As the manual names it. */
export const REPOSITORY = 'registry.example.com/mq-raft';
export const IMAGE = `${REPOSITORY}:${JSON.parse(readFileSync('package.json', 'utf8')).version}`;
export const IN_POD = 'kubectl exec mq-raft-0 -- mq-raft';
export const WAIT = '--timeout 240s';
export const UPGRADE = `helm upgrade mq-raft deploy/helm/mq-raft --reuse-values --wait ${WAIT}`;

/** All pods share the cores and the disk of one machine. */
const SMALL_VALUES = {
  broker: {
    resources: { requests: { cpu: '100m', memory: '128Mi' } },
    settings: { 'segment-size-bytes': 2 ** 23, 'disk-reserve-bytes': 0 },
  },
};

const SENDER = `import { setTimeout } from 'node:timers/promises';
import { connect } from 'mq-raft';
const credentials = { accessKey: 'admin', secretKey: process.env.SECRET };
const mq = connect('mq-raft-client:8081', { ca: process.env.CA, credentials, timeoutMs: 60_000 });
for (let number = 0; ; number += 1) {
  const body = 'order-' + number;
  await mq.send({ topic: 'orders', body }).then(
    ({ brokerGroup }) => console.log('stored', body, brokerGroup),
    (error) => console.log('failed', body, error.reason, error.message),
  );
  await setTimeout(100);
}`;

export const fieldOf = ({ sh }: OneNode, pods: string, path: string): Promise<string> =>
  sh(`kubectl get pod ${pods} -o jsonpath='{${path}}'`);

/** The commands of the manual's block that has these words. */
export function linesOfManual(words: string): readonly string[] {
  const blocks = commandBlocksOf(readFileSync('docs/operations/deploy.md', 'utf8'));
  const block = blocks.find(({ body }) => body.includes(words));
  ok(block !== undefined, `the page has a block with ${words}`);
  return block.commands.map(({ text }) => text);
}

/** Runs the manual's lines under Pod Security "restricted", and starts the sender. */
export async function install({ sh, cwd }: OneNode, chart = 'deploy/helm/mq-raft'): Promise<void> {
  writeFileSync(join(cwd, 'small.json'), JSON.stringify(SMALL_VALUES));
  await sh('kubectl label namespace default pod-security.kubernetes.io/enforce=restricted');
  let said = '';
  for (const text of linesOfManual('helm install'))
    said += await sh(text.replace('deploy/helm/mq-raft', `${chart} --values small.json ${WAIT}`));
  const secret = /^secret: (\S+)$/m.exec(said)?.[1];
  ok(secret !== undefined, said);
  const authority = readFileSync(join(cwd, 'mq-raft-ca/ca.crt'), 'utf8');
  writeFileSync(join(cwd, 'sender.json'), JSON.stringify(senderPod(secret, authority)));
  await sh(`${IN_POD} topic create orders
    kubectl create -f sender.json
    kubectl wait pod/sender --for condition=Ready ${WAIT}`);
}

function senderPod(secret: string, authority: string): object {
  const container = {
    name: 'sender',
    image: IMAGE,
    workingDir: '/usr/local/lib',
    command: ['node', '--input-type=module', '-e', SENDER],
    env: [
      { name: 'SECRET', value: secret },
      { name: 'CA', value: authority },
    ],
    securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
  };
  const securityContext = { runAsNonRoot: true, seccompProfile: { type: 'RuntimeDefault' } };
  const spec = { containers: [container], securityContext, restartPolicy: 'Never' };
  return { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'sender' }, spec };
}

/** Waits until the sender has stored further messages, in any broker group or the given one. */
export async function sendsGoOn({ sh }: OneNode, group = ''): Promise<void> {
  await sh(`grep -m 10 '^stored .*${group}$' <(timeout 120 kubectl logs sender -f --tail 0)`);
}

export async function noneStaysDrained({ sh }: OneNode): Promise<void> {
  await until(sh, `${IN_POD} member list -o json`, /^(?!.*rained":true).*rained":false/s);
}

/** No send has failed, and a new consumer group gets each acknowledged message. */
export async function assertNothingLost({ sh }: OneNode): Promise<void> {
  const log = await sh('kubectl logs sender');
  equal(log.replaceAll(/^stored .*\n/gm, ''), '');
  const stored = log.match(/order-\d+/g) ?? [];
  ok(stored.length > 0);
  await sh('kubectl delete pod sender --now');
  const consumed = await sh(`${IN_POD} consume orders --group audit --until-empty -o json`);
  const bodies = new Set(consumed.match(/order-\d+/g));
  deepEqual(
    stored.filter((body) => !bodies.has(body)),
    [],
  );
}

/** Adds what an operator would look at to the error of a scenario. */
export async function explained({ sh }: OneNode, scenario: () => Promise<void>): Promise<void> {
  try {
    await scenario();
  } catch (cause) {
    const state = await sh(`set +e; kubectl get pods -o wide
      kubectl get events --field-selector type=Warning | tail -n 30
      tail -n 15 /var/log/containers/*.log kubelet.log | cut -c -400`);
    throw new Error(state, { cause });
  }
}
