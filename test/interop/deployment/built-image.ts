/**
 * Builds deploy/Dockerfile without an engine or an image registry. The base is a stand-in for Node's image: a minimal
 * Debian with Node.js 26 from conda-forge.
 */
import { execFile } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Release } from '../../compat/releases.ts';
import { TOOLCHAINS, whyNot } from '../helpers/conda-tools.ts';
import { whyNoContainers } from '../helpers/containers.ts';
import { aWorkingDirectory } from '../helpers/dev-process.ts';
import type { Owner } from '../helpers/owner.ts';

const ROOT = join(TOOLCHAINS, 'image-base-26');
const BUILD =
  '$buildah bud --pull-never --disable-compression --ignorefile deploy/Dockerfile.dockerignore -f deploy/Dockerfile';
/** Of a test that builds the image. */
export const IMAGE_TIMEOUT_MS = 840_000;

/** The image trusts what this machine trusts, so that npm reaches its registry from here. */
const MAKE_BASE = `rm -rf ${ROOT}.part
debootstrap --variant=minbase bookworm ${ROOT}.part
rm -r ${ROOT}.part/usr/local ${ROOT}.part/var/cache/apt/archives
micromamba create -y -q -p ${ROOT}.part/usr/local --relocate-prefix /usr/local --always-copy -c conda-forge nodejs=26
rm -rf ${ROOT}.part/usr/local/include
chroot ${ROOT}.part useradd --uid 1000 --create-home node
cp "\${NODE_EXTRA_CA_CERTS:-/etc/ssl/certs/ca-certificates.crt}" ${ROOT}.part/etc/authorities.crt
mv ${ROOT}.part ${ROOT}`;

/** Runs a script, in which `$buildah` has the store with the image `mq-raft`. @returns its output */
export type ImageShell = (script: string, variables?: NodeJS.ProcessEnv) => Promise<string>;

export function whyNoImage(): string | null {
  return whyNoContainers() ?? whyNot('buildah', 'debootstrap', 'micromamba');
}

function baseOf(sources: string): string {
  const dockerfile = readFileSync(join(sources, 'deploy/Dockerfile'), 'utf8');
  return `docker.io/library/${/^FROM (\S+)/m.exec(dockerfile)?.[1]}`;
}

export async function buildImage(owner: Owner): Promise<ImageShell> {
  const store = aWorkingDirectory(owner);
  const buildah = `buildah --storage-driver vfs --root ${store}/root --runroot ${store}/run`;
  const sh: ImageShell = async (script, variables) => {
    const own = { buildah, BUILDAH_ISOLATION: 'chroot', NODE_OPTIONS: '' };
    const env = { ...process.env, ...own, ...variables };
    const options = { env, timeout: IMAGE_TIMEOUT_MS, maxBuffer: 2 ** 26 };
    return (await promisify(execFile)('sh', ['-ec', script], options)).stdout;
  };
  if (!existsSync(ROOT)) await sh(MAKE_BASE);
  await sh(`made=$($buildah from scratch)
    $buildah add $made ${ROOT} /
    $buildah config --env PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin --env NODE_EXTRA_CA_CERTS=/etc/authorities.crt $made
    $buildah commit --rm --disable-compression $made ${baseOf('.')}
    ${BUILD} -t mq-raft .`);
  return sh;
}

/** Builds `mq-raft:VERSION` with the release's own Dockerfile. @returns the folder of its sources */
export async function addReleasedImage(
  owner: Owner,
  sh: ImageShell,
  release: Release,
): Promise<string> {
  const sources = aWorkingDirectory(owner);
  await sh(`git archive ${release.commit} | tar -x -C ${sources}`);
  await sh(`$buildah tag ${baseOf('.')} ${baseOf(sources)}
    cd ${sources}; ${BUILD} -t mq-raft:${release.version} .`);
  return sources;
}
