/** What a machine of a production cluster gets for one broker, a name server or both: configuration files, units, and the script that installs them. */
import { ACCESS_KEY_FILE } from '../../config/access-settings.ts';
import { portOf } from '../../config/broker-settings.ts';
import { slotOf } from '../../protocol/broker-ports.ts';
import { parseHost } from '../cert/cluster-authority.ts';
import { usageError } from '../invocation/cli-error.ts';
import { anyHostFor, brokerConfigText, type NewBroker, scalar } from './broker-config.ts';
import {
  BROKERS_TARGET,
  BROKERS_TARGET_UNIT,
  brokerUnit,
  CONFIG_DIRECTORY,
  NAME_SERVER_UNIT,
  namesOfSlot,
} from './units.ts';

/** One folder. A machine with several brokers gets several. */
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

/**
 * One for each broker. A name server goes with the first broker of its host, if there is one.
 * @throws CliError (usage) if a host is to run two name servers, two nodes of a broker group, or brokers with the same ports
 */
export function machinesOf(
  brokers: readonly MachineBroker[],
  nameServers: readonly string[],
): readonly Machine[] {
  const hosts = [...brokers.map((each) => each.raftAddress), ...nameServers].map(machineHostOf);
  return [...new Set(hosts)].flatMap((host): Machine[] => {
    const own = brokers.filter(({ raftAddress }) => machineHostOf(raftAddress) === host);
    const [address, another] = nameServers.filter((each) => machineHostOf(each) === host);
    const isTwice = (of: (broker: MachineBroker) => unknown) =>
      new Set(own.map(of)).size < own.length;
    const twice =
      (another !== undefined && 'name servers') ||
      (isTwice(({ groupId }) => groupId) && 'nodes of a broker group') ||
      (isTwice(({ raftAddress }) => slotOf(raftAddress)) && 'brokers with the same ports');
    if (twice) {
      throw usageError(
        `${host} is listed for two ${twice}`,
        'give each its own machine; to try things on one, use `mq-raft dev`',
      );
    }
    const name = nameServerNameOf(host);
    const nameServer = address === undefined ? null : { name, address };
    if (own.length === 0) return [{ name, host, broker: null, nameServer }];
    return own.map((broker, at) => ({
      name: broker.nodeId,
      host,
      broker,
      nameServer: at === 0 ? nameServer : null,
    }));
  });
}

/** The name of a name server's certificate. */
export function nameServerNameOf(host: string): string {
  return `ns-${host.replace(/[^\w.-]/g, '-')}`;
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
      [`${namesOf(broker).unit}.service`]: brokerUnit(broker.dataDir, slotOf(broker.raftAddress)),
      [BROKERS_TARGET]: BROKERS_TARGET_UNIT,
    }),
    ...(nameServer !== null && {
      'namesrv.yaml': nameServerText(nameServer.name, nameServer.address),
      'mq-raft-namesrv.service': NAME_SERVER_UNIT,
    }),
    'install.sh': installScript(machine),
  };
}

function namesOf({ raftAddress }: NewBroker) {
  return namesOfSlot(slotOf(raftAddress));
}

function brokerText(broker: NewBroker): string {
  const access = `# Every request needs an identity and a permission (docs/access.md).
access-mode: enforce
# The broker group requires this file's access and TLS modes of every node.
require-security: true
${securityText(broker.nodeId)}`;
  return brokerConfigText(broker, `${CONFIG_DIRECTORY}/${namesOf(broker).config}`, access);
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
    ...(broker === null ? [] : [namesOf(broker).unit, BROKERS_TARGET]),
  ];
  const guards = [
    ...(nameServer === null ? [] : ['same namesrv.yaml listen']),
    ...(broker === null ? [] : [nodeIdGuard(broker), sameBroker(broker, 'cluster-id')]),
  ];
  return `#!/bin/sh
# Installs this folder and starts its servers. Run it as root on ${host}.
set -eu
cd "$(dirname "$0")"
etc=${CONFIG_DIRECTORY}

refuse() { echo "install.sh: $1" >&2; exit 1; }
same() {
  [ ! -e "$etc/$1" ] || [ "$(grep "^$2:" "$etc/$1")" = "$(grep "^$2:" "\${3:-$1}")" ] ||
    refuse "$etc/$1 has another $2. If that server is no longer needed, stop it and remove the file."
}
command -v mq-raft-${broker === null ? 'namesrv' : 'broker'} >/dev/null || refuse 'mq-raft is not installed for all users (docs/install.md).'
${guards.join('\n')}
[ ! -e $etc/access.key ] || cmp -s access.key $etc/access.key ||
  refuse "$etc/access.key differs. After a key rotation, copy the current key to both places. Move it away only if it is the key of another cluster."
for pem in *.pem; do
  [ ! -e "$etc/$pem" ] || cmp -s "$pem" "$etc/$pem" ||
    refuse "$etc/$pem differs, and may have been renewed. Copy the current certificate to both places."
done

id mq-raft >/dev/null 2>&1 || useradd --system --user-group mq-raft
install -d $etc
${broker === null ? '' : brokerLines(broker)}install -m 600 -o mq-raft -g mq-raft access.key ./*.pem${nameServer === null ? '' : ' namesrv.yaml'} $etc
install -m 644 ca.crt $etc
install -m 644 ${units.map((unit) => (unit === BROKERS_TARGET ? unit : `${unit}.service`)).join(' ')} /etc/systemd/system
systemctl daemon-reload
systemctl enable --now ${units.join(' ')}
`;
}

function brokerLines(broker: MachineBroker): string {
  const { unit, config } = namesOf(broker);
  // The removed broker may still run, or have used up the unit's restarts. Its data directory is left alone.
  const stopRemoved = `if $replaces; then
  systemctl stop ${unit}
  ! systemctl is-failed --quiet ${unit} || systemctl reset-failed ${unit}
fi
`;
  return [
    broker.removedIds?.length ? stopRemoved : '',
    dataLines(broker),
    `install -m 600 -o mq-raft -g mq-raft broker.yaml $etc/${config}\n`,
    slotOf(broker.raftAddress) === 1 ? '' : ADOPT_FIRST,
  ].join('');
}

const ADOPT_FIRST = `# Up to 0.5.0, the unit of a machine's first broker did not belong to the target.
first=/etc/systemd/system/mq-raft-broker.service
if [ -e $first ] && ! grep -q ${BROKERS_TARGET} $first; then
  install -d $first.d /etc/systemd/system/${BROKERS_TARGET}.wants
  printf '[Unit]\\nPartOf=${BROKERS_TARGET}\\n' > $first.d/target.conf
  ln -sf $first /etc/systemd/system/${BROKERS_TARGET}.wants
fi
`;

function sameBroker(broker: MachineBroker, key: string): string {
  return `same ${namesOf(broker).config} ${key} broker.yaml`;
}

function nodeIdGuard(broker: MachineBroker): string {
  const { removedIds = [] } = broker;
  const guard = sameBroker(broker, 'node-id');
  if (removedIds.length === 0) return guard;
  return `if grep -qsxE 'node-id: (${removedIds.join('|')})' $etc/${namesOf(broker).config}; then
  replaces=true; ${sameBroker(broker, 'group-id')}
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
