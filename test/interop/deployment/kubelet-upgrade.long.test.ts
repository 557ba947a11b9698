/** Under a real kubelet, the last release's chart and image become ours, and the manual replaces a pod, while an application sends. */
import { equal, match, ok } from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { LAST_RELEASE } from '../../compat/releases.ts';
import { whyNoReleasedProgram } from '../../upgrade/released-program.ts';
import { owning } from '../helpers/owner.ts';
import { addReleasedImage, buildImage, IMAGE_TIMEOUT_MS } from './built-image.ts';
import { until } from './control-plane.ts';
import { type OneNode, startOneNode, whyNoKubelet } from './one-node-kubernetes.ts';
import {
  assertNothingLost,
  explained,
  fieldOf,
  IMAGE,
  IN_POD,
  install,
  linesOfManual,
  noneStaysDrained,
  REPOSITORY,
  sendsGoOn,
  UPGRADE,
  WAIT,
} from './running-chart.ts';

async function upgrades(node: OneNode): Promise<void> {
  equal(await node.sh(`${IN_POD} --version`), `${LAST_RELEASE.version}\n`);
  await node.sh(UPGRADE);
  equal(await fieldOf(node, '', '..spec.containers[0].image'), Array(6).fill(IMAGE).join(' '));
  equal(await fieldOf(node, '', '..restartCount'), '0 0 0 0 0 0');
  await noneStaysDrained(node);
  await node.sh(`${IN_POD} cluster features --finalize ${LAST_RELEASE.level + 1} --yes`);
}

async function replacesALostVolume({ sh }: OneNode): Promise<void> {
  await sh(`kubectl delete pvc data-mq-raft-1 --wait=false; kubectl delete pod mq-raft-1 --now
    kubectl wait pod/mq-raft-1 --for create ${WAIT}
    kubectl wait pod/mq-raft-1 --for jsonpath='{.status.containerStatuses[0].lastState.terminated.exitCode}'=80 ${WAIT}`);
  const [begin = '', storeToken = '', scale = '', finish = ''] = linesOfManual('mq-raft replace');
  const begun = await sh(begin);
  const token = /(?:--token |TOKEN=|token: )['"]?([\w.-]+)/.exec(begun)?.[1];
  ok(token !== undefined, begun);
  await sh(storeToken.replace('TOKEN', token));
  await sh(scale);
  await until(sh, `${IN_POD} status`, /^ +mq-raft-3 .* ready$/m);
  // The speed of this machine's disk is not the subject.
  await sh(finish.replace('--yes', '--yes --allow slowDisk'));
  await sh(`kubectl wait pod/mq-raft-3 --for condition=Ready ${WAIT}`);
  const members = await sh(`${IN_POD} member list -o json`);
  match(members, /"voters":\["mq-raft-0","mq-raft-2","mq-raft-3"\]/);
}

test(
  'under a kubelet the last release is upgraded, and a lost volume replaced, without a failed send',
  { skip: whyNoKubelet() ?? whyNoReleasedProgram() },
  () =>
    owning(async (owner) => {
      const images = await buildImage(owner);
      const sources = await addReleasedImage(owner, images, LAST_RELEASE);
      const { version } = LAST_RELEASE;
      const names = { [IMAGE]: 'mq-raft', [`${REPOSITORY}:${version}`]: `mq-raft:${version}` };
      const node = await startOneNode(owner, images, names);
      await explained(node, async () => {
        await install(node, join(sources, 'deploy/helm/mq-raft'));
        await sendsGoOn(node);
        await upgrades(node);
        await sendsGoOn(node);
        await replacesALostVolume(node);
        await sendsGoOn(node);
        await assertNothingLost(node);
      });
    }, IMAGE_TIMEOUT_MS),
);
