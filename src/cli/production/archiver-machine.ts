/** What the machine of an archiver gets. Its keys stay in the production directory, for restores. */
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { shellWord } from '../invocation/command-words.ts';
import type { UserFiles } from '../invocation/environment.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { ProductionDirectory, type WrittenMachine } from './production-directory.ts';
import { ARCHIVE_CONFIG_DIRECTORY, archiverUnit } from './units.ts';

const [SECRET_MODE, PUBLIC_MODE] = [0o600, 0o644];
const KEY_SIZE_BYTES = 32;

export function signingKeyPair(): { readonly privateKey: string; readonly publicKey: string } {
  return generateKeyPairSync('ed25519', {
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
    publicKeyEncoding: { type: 'spki', format: 'pem' },
  });
}

const UNIT_NAME = 'mq-raft-archive.service';
const NAME = 'archiver';

/** Whether the archiver's folder was written for other name servers, or another URL. */
export function isArchiverOutdated(
  directory: ProductionDirectory,
  files: UserFiles,
  url: string,
  nameServers: readonly string[],
): boolean {
  const unit = files.read(join(directory.folderOf({ name: NAME }), UNIT_NAME));
  return unit !== null && unit !== archiverUnit(url, nameServers);
}

/**
 * The line for a command that needs both the archive and the cluster. If `cluster apply` installed the archiver, a
 * directory is readable only on its machine, which has no context. A bucket is read here, with the operator's copy of the key.
 *
 * @param archive as the archiver reports it; `keyFile` is empty without encryption
 */
export function archiveCommand(
  {
    caPath,
    environment,
    nameServers,
    targetFlags,
  }: Pick<Invocation, 'caPath' | 'environment' | 'nameServers' | 'targetFlags'>,
  words: readonly string[],
  { url, keyFile }: { readonly url: string; readonly keyFile: string },
): string {
  const etc = ARCHIVE_CONFIG_DIRECTORY;
  const textWith = (key: string) =>
    [...words, ...(key === '' ? [] : ['--key-file', key])].map(shellWord).join(' ');
  const isInstalled = keyFile === `${etc}/archive.key` && caPath !== null && nameServers.length > 0;
  const directory = isInstalled ? ProductionDirectory.around(caPath, environment) : null;
  if (directory !== null && url.startsWith('/'))
    return `sudo mq-raft ${textWith(keyFile)} --namesrv ${shellWord(nameServers.join())} --ca ${etc}/ca.crt --credentials ${etc}/access.key`;
  return `${environment.program} ${textWith(directory === null ? keyFile : join(directory.path, 'archive.key'))}${targetFlags}`;
}

export function writeArchiver(
  directory: ProductionDirectory,
  files: UserFiles,
  {
    host,
    url,
    nameServers,
  }: { readonly host: string; readonly url: string; readonly nameServers: readonly string[] },
): WrittenMachine {
  const machine = { name: NAME, host, broker: null, nameServer: null };
  const pathOf = (name: string) => join(directory.path, name);
  if (files.read(pathOf('archive.key')) === null)
    files.write(
      pathOf('archive.key'),
      `${randomBytes(KEY_SIZE_BYTES).toString('base64')}\n`,
      SECRET_MODE,
    );
  if (files.read(pathOf('archive-signing.key')) === null) {
    const { privateKey, publicKey } = signingKeyPair();
    files.write(pathOf('archive-signing.pub'), publicKey, PUBLIC_MODE);
    files.write(pathOf('archive-signing.key'), privateKey, SECRET_MODE);
  }
  const put = (name: string, text: string | null, mode: number): void =>
    files.write(join(directory.folderOf(machine), name), text ?? '', mode);
  for (const name of ['access.key', 'archive.key', 'archive-signing.key', 's3.env'])
    put(name, files.read(pathOf(name)), SECRET_MODE);
  put('ca.crt', files.read(directory.authority.trustPath), PUBLIC_MODE);
  put(UNIT_NAME, archiverUnit(url, nameServers), PUBLIC_MODE);
  put('install.sh', archiverInstallScript(host, url), PUBLIC_MODE);
  return directory.describe(machine);
}

export function archiverInstallScript(host: string, url: string): string {
  return `#!/bin/sh
# Installs this folder and starts the archiver. Run it as root on ${host}.
set -eu
cd "$(dirname "$0")"
etc=${ARCHIVE_CONFIG_DIRECTORY}

refuse() { echo "install.sh: $1" >&2; exit 1; }
command -v mq-raft >/dev/null || refuse 'mq-raft is not installed for all users (docs/install.md).'
[ ! -e $etc/archive-signing.key ] || cmp -s archive-signing.key $etc/archive-signing.key ||
  refuse "$etc has the keys of another archive. Keep them, and move them away."
[ ! -e $etc/archive.key ] || cmp -s archive.key $etc/archive.key ||
  refuse "$etc/archive.key differs, and may be the only copy of a rotated key. Copy the key that opens the archive to both places."
for secret in access.key s3.env; do
  [ ! -s $etc/$secret ] || [ ! -s $secret ] || cmp -s $secret $etc/$secret ||
    refuse "$etc/$secret differs, and may have been rotated. Copy the current one to both places."
done

id mq-raft >/dev/null 2>&1 || useradd --system --user-group mq-raft
${url.startsWith('/') ? `(umask 022; mkdir -p ${url})\nchown mq-raft:mq-raft ${url}\n` : ''}install -d $etc
install -m 600 -o mq-raft -g mq-raft ./*.key $etc
[ ! -s s3.env ] || install -m 600 -o mq-raft -g mq-raft s3.env $etc
install -m 644 ca.crt $etc
install -m 644 ${UNIT_NAME} /etc/systemd/system
systemctl daemon-reload
systemctl enable --now mq-raft-archive
# For the new unit, if an older one ran.
systemctl restart mq-raft-archive
`;
}
