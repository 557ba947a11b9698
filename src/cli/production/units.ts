/** The systemd units. A test keeps the files in deploy/systemd equal to them. */

export const CONFIG_DIRECTORY = '/etc/mq-raft';
/** What `StateDirectory=mq-raft` makes writable. */
export const STATE_DIRECTORY = '/var/lib/mq-raft';

export const BROKERS_TARGET = 'mq-raft-brokers.target';
export const BROKERS_TARGET_UNIT = `[Unit]
Description=All mq-raft brokers of this machine

[Install]
WantedBy=multi-user.target
`;

/** The names of a broker's unit and of its file in {@link CONFIG_DIRECTORY}. */
export function namesOfSlot(slot: number): { readonly unit: string; readonly config: string } {
  const name = slot === 1 ? 'broker' : `broker-${slot}`;
  return { unit: `mq-raft-${name}`, config: `${name}.yaml` };
}

export function brokerUnit(dataDir: string, slot = 1): string {
  const writable = dataDir === STATE_DIRECTORY ? '' : `ReadWritePaths=${dataDir}\n`;
  return `[Unit]
Description=mq-raft broker${slot === 1 ? '' : ` ${slot}`}
PartOf=${BROKERS_TARGET}
Wants=network-online.target
After=network-online.target
# Without its disk, the broker would find an empty directory.
RequiresMountsFor=${dataDir}
StartLimitIntervalSec=600
StartLimitBurst=30

[Service]
User=mq-raft
Group=mq-raft
StateDirectory=mq-raft
${writable}ExecStart=/usr/bin/env mq-raft-broker --config ${CONFIG_DIRECTORY}/${namesOfSlot(slot).config}
SyslogIdentifier=%N
Restart=on-failure
RestartSec=2
# These need an operator. 76 is not listed: a damaged log is repaired at the next start.
RestartPreventExitStatus=77 78 80 81 82 83 84 85
# Longer than stop-grace-seconds.
TimeoutStopSec=60
LimitNOFILE=1048576
NoNewPrivileges=yes
PrivateTmp=yes
ProtectHome=yes
ProtectSystem=strict

[Install]
WantedBy=multi-user.target ${BROKERS_TARGET}
`;
}

export const NAME_SERVER_UNIT = `[Unit]
Description=mq-raft name server
Wants=network-online.target
After=network-online.target

[Service]
User=mq-raft
Group=mq-raft
ExecStart=/usr/bin/env mq-raft-namesrv --config ${CONFIG_DIRECTORY}/namesrv.yaml
SyslogIdentifier=%N
Restart=on-failure
RestartSec=2
# Invalid configuration.
RestartPreventExitStatus=78
LimitNOFILE=1048576
NoNewPrivileges=yes
ProtectHome=yes
ProtectSystem=strict

[Install]
WantedBy=multi-user.target
`;

export const ARCHIVE_CONFIG_DIRECTORY = '/etc/mq-raft-archive';

/** @param url must have no character that is special to systemd or a shell */
export function archiverUnit(url: string, nameServers: readonly string[]): string {
  const etc = ARCHIVE_CONFIG_DIRECTORY;
  const [mounted, writable] = url.startsWith('/')
    ? [`RequiresMountsFor=${url}\n`, `ReadWritePaths=${url}\n`]
    : ['', ''];
  const keys = `--key-file ${etc}/archive.key --signing-key ${etc}/archive-signing.key`;
  return `[Unit]
Description=mq-raft archiver
Wants=network-online.target
After=network-online.target
${mounted}# It ends if the cluster or the store does not answer at its start.
StartLimitIntervalSec=0

[Service]
User=mq-raft
Group=mq-raft
# AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and AWS_ENDPOINT_URL.
EnvironmentFile=-${etc}/s3.env
Environment=XDG_CONFIG_HOME=${etc}
${writable}ExecStart=/usr/bin/env mq-raft archive run ${url} ${keys} --namesrv ${nameServers.join(',')} --ca ${etc}/ca.crt --credentials ${etc}/access.key
Restart=on-failure
RestartSec=5
NoNewPrivileges=yes
PrivateTmp=yes
ProtectHome=yes
ProtectSystem=strict

[Install]
WantedBy=multi-user.target
`;
}
