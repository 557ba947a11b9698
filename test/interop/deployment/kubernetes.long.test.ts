/**
 * The Kubernetes section of docs/operations/deploy.md with real servers, and without Kubernetes: each pod of the chart's
 * default rendering runs its own command with its own variables, on a machine of the site.
 */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { test } from 'node:test';
import { commandBlocksOf } from '../../docs/pages.ts';
import { manifestsIn, podOf } from '../../pods.ts';
import { whyNoContainers } from '../helpers/containers.ts';
import { LONG_BODY_TIMEOUT_MS, owning } from '../helpers/owner.ts';
import { Site } from '../helpers/site.ts';

const MANIFESTS = manifestsIn('deploy/kubernetes/production');
const MACHINES = {
  'mq-raft-namesrv-0': 4,
  'mq-raft-namesrv-1': 5,
  'mq-raft-0': 1,
  'mq-raft-1': 2,
  'mq-raft-2': 3,
  'mq-raft-3': 4,
};
type Pod = keyof typeof MACHINES;
const OUTSIDE = 5;
const CA = 'mq-raft-ca/ca.crt';

/** A secret is a directory, and a pod a file of variables. */
const KUBECTL = `#!/bin/bash
set -eu
if [ "$1" = exec ]; then . "./$2.env"; shift 3; exec "$@"; fi
[ "$1 $2 $3" = 'create secret generic' ]
secret="secrets/$4"; mkdir -p "$secret"; shift 4
for option; do
  value="\${option#*=}"
  case "$option" in
    --from-file=*) install -m 440 "$value" "$secret" ;;
    --from-literal=*) printf %s "\${value#*=}" >"$secret/\${value%%=*}" ;;
    *) exit 2 ;;
  esac
done
`;

const quoted = (word: string): string => `'${word.replaceAll("'", "'\\''")}'`;
const hostOf = (pod: string): string => `${pod}.${pod.replace(/-\d+$/, '')}`;

/** The machines share their files, so each mount path becomes a directory of the site. */
function startPod(site: Site, pod: Pod) {
  const { container, spec, variables } = podOf(MANIFESTS, pod, ({ name, key }) => {
    const path = join(site.cwd, 'secrets', name, key);
    return existsSync(path) ? readFileSync(path, 'utf8') : null;
  });
  const mounted = (text: string): string =>
    container.volumeMounts.reduce((result, { name, mountPath }) => {
      const secret = spec.volumes.find((each) => each.name === name)?.secret.secretName;
      const directory = join(site.cwd, secret === undefined ? pod : `secrets/${secret}`);
      return result.replace(new RegExp(`(^|=)${mountPath}/`), `$1${directory}/`);
    }, text);
  mkdirSync(join(site.cwd, pod), { recursive: true });
  const lines = Object.entries(variables).map(([k, v]) => `export ${k}=${quoted(mounted(v))}\n`);
  writeFileSync(join(site.cwd, `${pod}.env`), lines.join(''));
  const command = container.command.map((word) => quoted(mounted(word))).join(' ');
  return site.serve(MACHINES[pod], `. ./${pod}.env; echo $$ >${pod}.pid; exec ${command}`);
}

async function assertClosed(site: Site, pod: Pod): Promise<void> {
  const host = hostOf(pod);
  const visitor = resolve('dist/test/interop/helpers/pod-visitor.js');
  const codes = await site.run(OUTSIDE, `node ${quoted(visitor)} ${host} ${CA}`);
  deepEqual(JSON.parse(codes), [40_100, 16, null, null], pod);
  await site.run(OUTSIDE, `mq-raft topic list --endpoints ${host}:10912 --ca ${CA}`, 4);
  const status = (path: string) =>
    site.run(OUTSIDE, `curl -s -o /dev/null -w '%{http_code}' http://${host}:9910${path}`);
  equal(await status('/metrics'), '401');
  // The kubelet's probes have neither credentials nor TLS.
  equal(await status('/livez'), '200');
  await site.until(OUTSIDE, `curl -sf http://${host}:9910/readyz`);
}

test(
  'the pods of the chart serve users, and refuse anonymous clients also after a replacement',
  { skip: whyNoContainers() ?? false },
  () =>
    owning(async (owner) => {
      const site = await Site.open(owner);
      site.install('kubectl', KUBECTL);
      const hosts = Object.entries(MACHINES).map(([pod, n]) => `10.0.0.${n} ${hostOf(pod)}\n`);
      appendFileSync(join(site.cwd, 'hosts'), `${hosts.join('')}10.0.0.1 mq-raft-client\n`);
      const [install = [], replace = []] = commandBlocksOf(
        readFileSync('docs/operations/deploy.md', 'utf8'),
      )
        .filter(({ body }) => body.includes('helm '))
        .map(({ commands }) => commands.map(({ text }) => text));
      const founders = ['mq-raft-0', 'mq-raft-1', 'mq-raft-2'] as const;
      const pods = ['mq-raft-namesrv-0', 'mq-raft-namesrv-1', ...founders] as const;
      const inPod = (line: string) => `kubectl exec mq-raft-0 -- ${line}`;

      const helmAt = install.findIndex((line) => line.startsWith('helm '));
      for (const line of install.slice(0, helmAt)) await site.run(1, line);
      await Promise.all(pods.map((pod) => startPod(site, pod)));
      await site.until(1, `${inPod('mq-raft cluster features')} | grep 'the highest'`);
      const said = await site.run(1, install[helmAt + 1] ?? 'false');
      const secret = /^secret: (\S+)$/m.exec(said)?.[1];
      ok(secret !== undefined, said);
      const admin = `MQ_RAFT_USER=admin MQ_RAFT_SECRET=${secret} MQ_RAFT_CA=${CA}`;
      const namesrv = `--namesrv ${hostOf('mq-raft-namesrv-0')}:9876`;
      await site.run(1, inPod('mq-raft topic create orders'));
      await site.until(OUTSIDE, `${admin} mq-raft send orders paid ${namesrv}`);
      for (const pod of founders) await assertClosed(site, pod);

      // A pod is drained, and then all stop: none finds a leader when it starts.
      const { lifecycle } = podOf(MANIFESTS, 'mq-raft-0').container;
      await site.run(
        1,
        inPod(`sh -c ${quoted(lifecycle?.['preStop']?.exec.command[2] ?? 'false')}`),
      );
      const drained = `${inPod('mq-raft member list -o json')} >members.json && grep -c 'rained":true' members.json`;
      equal(await site.run(1, drained), '1\n');
      for (const pod of founders) await site.run(1, `kill -KILL "$(cat ${pod}.pid)"`);
      await Promise.all(founders.map((pod) => startPod(site, pod)));
      await site.until(1, `{ ${drained}; true; } | grep -x 0`);

      const [begin = '', storeToken = '', , finish = ''] = replace;
      await site.run(2, 'kill -KILL "$(cat mq-raft-1.pid)"');
      // Refused while the leader still counts the node as live.
      await site.until(1, `${begin} --dry-run`);
      const begun = await site.run(1, begin);
      const token = /(?:--token |TOKEN=|token: )['"]?([\w.-]+)/.exec(begun)?.[1];
      ok(token !== undefined, begun);
      await site.run(1, storeToken.replace('TOKEN', token));
      await startPod(site, 'mq-raft-3');
      // The speed of this machine's disk is not the subject.
      await site.run(1, finish.replace('--yes', '--yes --allow slowDisk'));
      await assertClosed(site, 'mq-raft-3');
      match(await site.run(1, inPod('mq-raft cluster require')), /enforce/);
    }, LONG_BODY_TIMEOUT_MS),
);
