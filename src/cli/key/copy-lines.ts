/**
 * How the operator gets the key file to the servers.
 *
 * The holder of a stolen key can add members and name servers. So a line names only machines for which the operator's own
 * authority has issued a certificate: any other address in it could be the thief's.
 */
import { ACCESS_KEY_FILE } from '../../config/access-settings.ts';
import { CliError } from '../invocation/cli-error.ts';
import { shellWord } from '../invocation/command-words.ts';
import { machineHostOf, nameServerNameOf } from '../production/machines.ts';
import type { ProductionDirectory } from '../production/production-directory.ts';
import { ARCHIVE_CONFIG_DIRECTORY } from '../production/units.ts';
import type { KeyHolders } from './key-holders.ts';

export interface Destinations {
  /** null: the cluster has no directory of `init --production`. */
  readonly directory: ProductionDirectory | null;
  readonly archiverHost: string | undefined;
}

export function copyText(
  path: string,
  { members, nameServers, seen }: KeyHolders,
  { directory, archiverHost }: Destinations,
): string {
  if (directory === null)
    return `Copy ${path} over the access-key-file of every broker and name server, and over the archiver's credentials if they are the key.`;
  const servers = [
    ...members.map(({ nodeId, raftAddress }) => ({ name: nodeId, host: hostOf(raftAddress) })),
    ...nameServers
      .map(({ address }) => hostOf(address))
      .map((host) => ({ name: nameServerNameOf(host), host })),
  ];
  const issued = servers.filter(
    ({ name, host }) => host !== '' && directory.hasIssued(name) && directory.mayServe(name, host),
  );
  const hosts = [...new Set(issued.map(({ host }) => host))];
  const strangers = servers.filter(({ host }) => !hosts.includes(host));
  const tee = (host: string, to: string) =>
    `ssh ${host} sudo tee ${to} < ${shellWord(path)} > /dev/null`;
  const archiverFile = `${ARCHIVE_CONFIG_DIRECTORY}/access.key`;
  const hasArchive = seen.groups.some(({ archive }) => archive !== undefined);
  return [
    'Run this in a second terminal:',
    `  for host in ${hosts.map(shellWord).join(' ')}; do ${tee('$host', ACCESS_KEY_FILE)}; done`,
    ...(archiverHost === undefined ? [] : [`  ${tee(shellWord(archiverHost), archiverFile)}`]),
    ...(archiverHost === undefined && hasArchive
      ? [`Copy the file to ${archiverFile} on the archiver's machine too.`]
      : []),
    ...strangers.map(
      ({ name, host }) =>
        `warning: ${name} is left out, because your authority has issued it no certificate for '${host}'. Give it the key only if the machine is yours; else remove it.`,
    ),
  ].join('\n');
}

/** Empty for an address that names no machine. */
function hostOf(address: string): string {
  try {
    return machineHostOf(address);
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    return '';
  }
}
