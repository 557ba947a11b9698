/** The image and the chart under a real kubelet, from the manual's installation on, while an application sends. */
import { deepEqual, doesNotMatch, equal, match, ok } from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { test } from 'node:test';
import { aCrl } from '../../openssl-crl.ts';
import { whyNot } from '../helpers/conda-tools.ts';
import { owning } from '../helpers/owner.ts';
import { buildImage, IMAGE_TIMEOUT_MS } from './built-image.ts';
import { until } from './control-plane.ts';
import { KUBELET_SYSCTLS } from './enclosure.ts';
import { type OneNode, startOneNode, whyNoKubelet } from './one-node-kubernetes.ts';
import {
  assertNothingLost,
  explained,
  fieldOf,
  IMAGE,
  IN_POD,
  install,
  noneStaysDrained,
  REPOSITORY,
  sendsGoOn,
  UPGRADE,
  WAIT,
} from './running-chart.ts';

const STORE_CERTIFICATES = `kubectl create secret generic mq-raft-tls --dry-run=client -o yaml --from-file=ca.crl \
  --from-file=mq-raft-ca/ca.crt --from-file=mq-raft-ca/issued/broker.pem --from-file=mq-raft-ca/issued/namesrv.pem |
  kubectl replace -f -`;

async function leaderOf({ sh }: OneNode): Promise<string> {
  const status = await until(sh, `${IN_POD} status -o json`, /"role":"leader"/);
  const nodes: readonly { id: string; role: string }[] = JSON.parse(status).groups[0].nodes;
  return nodes.find(({ role }) => role === 'leader')?.id ?? '';
}

async function killsTheLeader(node: OneNode): Promise<void> {
  const pod = await leaderOf(node);
  const container = await fieldOf(node, pod, '.status.containerStatuses[0].containerID');
  await node.sh(`ctr tasks kill --signal KILL ${container.replace('containerd://', '')}
    kubectl wait pod/${pod} --for jsonpath='{.status.containerStatuses[0].restartCount}'=1 ${WAIT}
    kubectl wait pod/${pod} --for condition=Ready ${WAIT}`);
  equal(await fieldOf(node, pod, '..lastState.terminated.exitCode'), '137');
}

/** Its successor has the same volume, and another address. */
async function deletesTheLeadersPod(node: OneNode): Promise<void> {
  const pod = await leaderOf(node);
  const address = await fieldOf(node, pod, '.status.podIP');
  await node.sh(`kubectl delete pod ${pod} --now
    kubectl wait pod/${pod} --for create ${WAIT}
    kubectl wait pod/${pod} --for condition=Ready ${WAIT}`);
  ok(address !== (await fieldOf(node, pod, '.status.podIP')));
}

async function upgrades(node: OneNode): Promise<void> {
  const { sh, cwd } = node;
  await sh(`mq-raft cert issue kept --host kept; mq-raft cert issue stolen --host stolen
    mq-raft cert init --dir company; mq-raft cert issue sso --dir company --host 127.0.0.1`);
  const authority = readFileSync(join(cwd, 'mq-raft-ca/authority.pem'), 'utf8');
  aCrl(cwd, { cert: authority, key: authority })('mq-raft-ca/issued/stolen.pem');
  await sh(`${STORE_CERTIFICATES}
    kubectl create configmap company --from-file=company/ca.crt
    ctr images tag ${IMAGE} ${REPOSITORY}:next
    ${UPGRADE} --set image=${REPOSITORY}:next,tls.crl=ca.crl,oidc.caConfigMap=company`);
  const pods = "-l 'app in (mq-raft, mq-raft-namesrv)'";
  match(await fieldOf(node, pods, '..spec.containers[0].image'), /^(\S+:next ?){5}$/);
  equal(await fieldOf(node, pods, '..restartCount'), '0 0 0 0 0');
}

async function distrustsTheRevoked(node: OneNode): Promise<void> {
  for (const [host, port] of [
    ['mq-raft-namesrv-0.mq-raft-namesrv', 9876],
    ['mq-raft-0.mq-raft', 9910],
  ] as const) {
    const pod = host.replace(/\..*/, '');
    const address = await fieldOf(node, pod, '.status.podIP');
    const visitAs = (name: string) =>
      `curl -s --resolve ${host}:${port}:${address} --cacert mq-raft-ca/ca.crt \
        --cert mq-raft-ca/issued/${name}.pem https://${host}:${port}/; kubectl logs ${pod}`;
    doesNotMatch(await node.sh(visitAs('kept')), /CERT_REVOKED/);
    await until(node.sh, visitAs('stolen'), /CERT_REVOKED/);
  }
}

/** The imitation listens on loopback, so it runs in the network of the pod that signs the person in. */
async function signsIn(node: OneNode): Promise<void> {
  const { sh, cwd, serve } = node;
  writeFileSync(
    join(cwd, 'provider.mjs'),
    `import { readFileSync } from 'node:fs';
    import { DIALECTS, imitate } from ${JSON.stringify(resolve('dist/test/oidc/imitation.js'))};
    const pem = readFileSync('company/issued/sso.pem', 'utf8');
    console.log(await imitate({ after() {} }, DIALECTS.Okta, { cert: pem, key: pem }));`,
  );
  const address = await fieldOf(node, 'mq-raft-0', '.status.podIP');
  const network = await sh(`for each in /run/netns/*; do
    if [ -n "$(nsenter --net=$each ip address show to ${address})" ]; then printf $each; fi; done`);
  await serve('nsenter', `--net=${network} ${process.execPath} provider.mjs`);
  const issuer = await until(sh, 'cat nsenter.log', /^https:\S+\n/);
  const said = await sh(`${IN_POD} cluster settings set oidc-users mq-admins=admin
    ${IN_POD} cluster settings set oidc-issuer ${issuer}
    kubectl exec mq-raft-0 -- env -u MQ_RAFT_CREDENTIALS -u MQ_RAFT_NAMESRV mq-raft login --endpoints mq-raft-0.mq-raft:10912`);
  match(said, /signed in as alice, with the rights of admin/);
}

async function addsAGroup(node: OneNode): Promise<void> {
  const hosts = ['mq-raft', 'mq-raft-broker-b'].flatMap((set) =>
    [0, 1, 2].map((at) => `${set}-${at}.${set}`),
  );
  const firstGroup = () => fieldOf(node, '-l app=mq-raft', '..metadata.uid');
  const before = await firstGroup();
  await node.sh(`rm mq-raft-ca/issued/broker.pem
    mq-raft cert issue broker --host mq-raft-client,${hosts}
    ${STORE_CERTIFICATES}
    ${UPGRADE} --set groupCount=2
    ${IN_POD} topic create orders`);
  equal(await firstGroup(), before);
  await sendsGoOn(node, 'broker-b');
}

function settingsOfHost(): readonly string[] {
  const keys = [...Object.keys(KUBELET_SYSCTLS), 'kernel/hostname', 'net/ipv4/ip_forward'];
  return keys.map((key) => `${key} ${readFileSync(`/proc/sys/${key}`, 'utf8')}`);
}

test('under a kubelet the chart loses no message to a killed pod, an upgrade or a new broker group', {
  skip: whyNoKubelet() ?? whyNot('curl') ?? false,
}, async () => {
  const before = settingsOfHost();
  await owning(async (owner) => {
    const node = await startOneNode(owner, await buildImage(owner), { [IMAGE]: 'mq-raft' });
    await explained(node, async () => {
      for (const step of [install, killsTheLeader, deletesTheLeadersPod, upgrades]) {
        await step(node);
        await sendsGoOn(node);
      }
      await noneStaysDrained(node);
      await distrustsTheRevoked(node);
      await signsIn(node);
      await addsAGroup(node);
      await assertNothingLost(node);
    });
  }, IMAGE_TIMEOUT_MS);
  deepEqual(settingsOfHost(), before);
});
