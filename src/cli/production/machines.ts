/** What one machine of a production cluster gets: its configuration files, units, and the script that installs them. */
import { ACCESS_KEY_FILE } from '../../config/access-settings.ts';
import { portOf } from '../../config/broker-settings.ts';
import { parseHost } from '../cert/cluster-authority.ts';
import { usageError } from '../invocation/cli-error.ts';
import { anyHostFor, brokerConfigText, type NewBroker, scalar } from './broker-config.ts';
import { brokerUnit, CONFIG_DIRECTORY, nameServerUnit } from './units.ts';

export interface Machine {
  /** The name of the machine's broker, or else of its name server. */
  readonly name: string;
  readonly host: string;
  readonly broker: MachineBroker | null;
  readonly nameServer: { readonly name: string; readonly address: string } | null;
}

export interface MachineBroker extends NewBroker {
  /** The directory that `restore` has made for the broker. */
  readonly restoredAt?: string;
  /** Former members of its broker group. If the machine has run one of them, the new broker takes its place. */
  readonly removedIds?: readonly string[];
}

/** One machine for each host. @throws CliError (usage) if a host is to run two servers of a kind */
export function machinesOf(
  brokers: readonly MachineBroker[],
  nameServers: readonly string[],
): readonly Machine[] {
  const hosts = [...brokers.map((each) => each.raftAddress), ...nameServers].map(machineHostOf);
  return [...new Set(hosts)].map((host) => {
    const [broker = null, second] = brokers.filter((b) => machineHostOf(b.raftAddress) === host);
    const [address, another] = nameServers.filter((each) => machineHostOf(each) === host);
    if (second !== undefined || another !== undefined) {
      throw usageError(
        `${host} is listed for two ${second === undefined ? 'name servers' : 'brokers'}`,
        'give each its own machine; to try things on one, use `mq-raft dev`',
      );
    }
    const name = `ns-${host.replace(/[^\w.-]/g, '-')}`;
    const nameServer = address === undefined ? null : { name, address };
    return { name: broker?.nodeId ?? name, host, broker, nameServer };
  });
}

export function machineHostOf(address: string): string {
  const host = parseHost('The address', address);
  // The host becomes an argument of ssh.
  if (/^[\w:]/.test(host)) return host;
  throw usageError(`'${host}' is not the name of a machine`);
}

/** The machine's files, by name. Certificates and the cluster key are not among them. */
export function machineFiles(machine: Machine): Readonly<Record<string, string>> {
  const { broker, nameServer } = machine;
  return {
    ...(broker !== null && {
      'broker.yaml': brokerText(broker),
      'mq-raft-broker.service': brokerUnit(broker.dataDir),
    }),
    ...(nameServer !== null && {
      'namesrv.yaml': nameServerText(nameServer.name, nameServer.address),
      'mq-raft-namesrv.service': nameServerUnit(true),
    }),
    'install.sh': installScript(machine),
  };
}

function brokerText(broker: NewBroker): string {
  const access = `# Every request needs an identity and a permission (docs/access.md).
access-mode: enforce
# The broker group requires this file's access and TLS modes of every node.
require-security: true
${securityText(broker.nodeId)}`;
  return brokerConfigText(broker, `${CONFIG_DIRECTORY}/broker.yaml`, access);
}

function nameServerText(name: string, address: string): string {
  return `# mq-raft-namesrv --config ${CONFIG_DIRECTORY}/namesrv.yaml
listen: ${scalar(`${anyHostFor(address)}:${portOf(address)}`)}

# Only brokers that have the cluster key may register.
${securityText(name)}
`;
}

function securityText(certificateName: string): string {
  return `access-key-file: ${ACCESS_KEY_FILE}

# No plain text, and servers prove to each other who they are (docs/tls.md).
tls-mode: required
tls-client-auth: nodes
tls-cert: ${CONFIG_DIRECTORY}/${certificateName}.pem
tls-key: ${CONFIG_DIRECTORY}/${certificateName}.pem
tls-ca: ${CONFIG_DIRECTORY}/ca.crt`;
}

function installScript({ host, broker, nameServer }: Machine): string {
  const units = [
    ...(nameServer === null ? [] : ['mq-raft-namesrv']),
    ...(broker === null ? [] : ['mq-raft-broker']),
  ];
  const guards = [
    ...(nameServer === null ? [] : ['same namesrv.yaml listen']),
    ...(broker === null ? [] : [nodeIdGuard(broker), 'same broker.yaml cluster-id']),
  ];
  return `#!/bin/sh
# Installs this folder and starts its servers. Run it as root on ${host}.
set -eu
cd "$(dirname "$0")"
etc=${CONFIG_DIRECTORY}

refuse() { echo "install.sh: $1" >&2; exit 1; }
same() {
  [ ! -e "$etc/$1" ] || [ "$(grep "^$2:" "$etc/$1")" = "$(grep "^$2:" "$1")" ] ||
    refuse "$etc/$1 has another $2. If that server is no longer needed, stop it and remove the file."
}
command -v ${units[0]} >/dev/null || refuse 'mq-raft is not installed for all users (docs/install.md).'
${guards.join('\n')}
[ ! -e $etc/access.key ] || cmp -s access.key $etc/access.key ||
  refuse "$etc/access.key is the key of another cluster. If that is no longer needed, move it away."
for pem in *.pem; do
  [ ! -e "$etc/$pem" ] || cmp -s "$pem" "$etc/$pem" ||
    refuse "$etc/$pem differs, and may have been renewed. Copy the current certificate to both places."
done

id mq-raft >/dev/null 2>&1 || useradd --system --user-group mq-raft
${broker?.removedIds?.length ? STOP_REMOVED : ''}${broker === null ? '' : dataLines(broker)}install -d $etc
install -m 600 -o mq-raft -g mq-raft access.key ./*.pem ./*.yaml $etc
install -m 644 ca.crt $etc
install -m 644 ./*.service /etc/systemd/system
systemctl daemon-reload
systemctl enable --now ${units.join(' ')}
`;
}

/** The removed broker may still run, or have used up the unit's restarts. Its data directory is left alone. */
const STOP_REMOVED = `if $replaces; then
  systemctl stop mq-raft-broker
  ! systemctl is-failed --quiet mq-raft-broker || systemctl reset-failed mq-raft-broker
fi
`;

function nodeIdGuard({ removedIds = [] }: MachineBroker): string {
  const guard = 'same broker.yaml node-id';
  if (removedIds.length === 0) return guard;
  return `if grep -qsxE 'node-id: (${removedIds.join('|')})' $etc/broker.yaml; then
  replaces=true; same broker.yaml group-id
else
  replaces=false; ${guard}
fi`;
}

function dataLines({ dataDir, nodeId, restoredAt }: MachineBroker): string {
  const directory = `${dataDir}/${nodeId}`;
  // Only the node's own directory changes its owner: the parent may be shared.
  const above = `(umask 022; mkdir -p ${dataDir})\n`;
  if (restoredAt === undefined)
    return `${above}install -d -m 700 -o mq-raft -g mq-raft ${directory}\n`;
  return `${above}if [ -d data ]; then
  [ ! -e ${directory} ] || refuse '${directory} exists already.'
  mv data ${directory}
fi
# With an empty directory the node would found a cluster of its own.
[ -d ${directory} ] || refuse 'copy the restored directory of ${nodeId} into this folder, as data.'
chown -R mq-raft:mq-raft ${directory}
`;
}
