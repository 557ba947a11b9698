/**
 * Builds deploy/Dockerfile and runs the image, without an engine or an image registry. The base is a stand-in for Node's
 * image: a minimal Debian with Node.js 24 from conda-forge.
 */
import { equal, match } from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { TOOLCHAINS, whyNot } from '../helpers/conda-tools.ts';
import { whyNoContainers } from '../helpers/containers.ts';
import { aWorkingDirectory } from '../helpers/dev-process.ts';
import { owning } from '../helpers/owner.ts';

const ROOT = join(TOOLCHAINS, 'image-base');
const TIMEOUT_MS = 840_000;

/** The image trusts what this machine trusts, so that npm reaches its registry from here. */
const MAKE_BASE = `rm -rf ${ROOT}.part
debootstrap --variant=minbase bookworm ${ROOT}.part
rm -r ${ROOT}.part/usr/local ${ROOT}.part/var/cache/apt/archives
micromamba create -y -q -p ${ROOT}.part/usr/local --relocate-prefix /usr/local --always-copy -c conda-forge nodejs=24
rm -rf ${ROOT}.part/usr/local/include
chroot ${ROOT}.part useradd --uid 1000 --create-home node
cp "\${NODE_EXTRA_CA_CERTS:-/etc/ssl/certs/ca-certificates.crt}" ${ROOT}.part/etc/authorities.crt
mv ${ROOT}.part ${ROOT}`;

/** As the Compose file starts them, in a network of their own. */
const INSIDE = `set -e
id -u; node --version
mq-raft-namesrv --listen 0.0.0.0:9876 --access-mode off 2>/data/namesrv.log >&2 &
namesrv=$!
mq-raft-broker --cluster-id image --group-id broker-a --node-id n1 --members n1=127.0.0.1:10912 --dir /data/broker --namesrv 127.0.0.1:9876 \\
  --segment-size-bytes 8388608 --disk-reserve-bytes 0 2>/data/broker.log >&2 &
broker=$!
until mq-raft status >/dev/null 2>&1; do kill -0 $broker || { cat /data/*.log; exit 1; }; done
mq-raft topic create orders
mq-raft send orders from-the-image
mq-raft consume orders --group test --max 1
node -e 'fetch("http://127.0.0.1:9910/").then(async (page) => console.log(await page.text()))'
kill $broker $namesrv; wait $broker; echo "stopped with $?"`;

test(
  'the image builds, and its servers store and deliver a message as an unprivileged user',
  { skip: whyNoContainers() ?? whyNot('buildah', 'debootstrap', 'micromamba') ?? false },
  () =>
    owning(async (owner) => {
      const store = aWorkingDirectory(owner);
      const sh = async (script: string): Promise<string> => {
        const env = { ...process.env, INSIDE, BUILDAH_ISOLATION: 'chroot', NODE_OPTIONS: '' };
        const options = { env, timeout: TIMEOUT_MS, maxBuffer: 2 ** 26 };
        return (await promisify(execFile)('sh', ['-ec', script], options)).stdout;
      };
      if (!existsSync(ROOT)) await sh(MAKE_BASE);
      const buildah = `buildah --storage-driver vfs --root ${store}/root --runroot ${store}/run`;
      const base = /^FROM (\S+)/m.exec(readFileSync('deploy/Dockerfile', 'utf8'))?.[1];
      await sh(`made=$(${buildah} from scratch)
        ${buildah} add $made ${ROOT} /
        ${buildah} config --env PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin --env NODE_EXTRA_CA_CERTS=/etc/authorities.crt $made
        ${buildah} commit --rm --disable-compression $made docker.io/library/${base}
        ${buildah} bud --pull-never --disable-compression --ignorefile deploy/Dockerfile.dockerignore -f deploy/Dockerfile -t mq-raft .`);
      const output = await sh(`container=$(${buildah} from --pull-never mq-raft)
        unshare --net sh -ec "ip link set lo up; ${buildah} run $container -- sh -c \\"\\$INSIDE\\""`);
      match(output, /^1000\nv24\./);
      equal(output.match(/from-the-image/g)?.length, 1, output);
      match(output, /page\.js[\s\S]*stopped with 0\n$/);
    }, TIMEOUT_MS),
);
