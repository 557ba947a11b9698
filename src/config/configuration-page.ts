/** docs/configuration.md, made from the tables; a test compares it with the file. */
import { BROKER_SETTINGS } from './broker-settings.ts';
import { NAMESRV_SETTINGS } from './namesrv-settings.ts';
import { flagOf, type ServerSettings, type Setting, settingText, variableOf } from './setting.ts';

const INTRODUCTION = `# Configuration

<!-- Made from src/config by its test: UPDATE=1 npm run test:only -- configuration-page -->

A server reads its settings from a YAML file, as in \`mq-raft-broker --config /etc/mq-raft/broker.yaml\`:

\`\`\`yaml
# /etc/mq-raft/broker.yaml
node-id: n1
cluster-id: payments
group-id: broker-a
members:
  n1: 10.0.0.1:10912
  n2: 10.0.0.2:10912
  n3: 10.0.0.3:10912
dir: /var/lib/mq-raft/n1
grpc: 0.0.0.0:8081
raft: 0.0.0.0:10912
http: 0.0.0.0:9910
access-mode: local-admin
access-key-file: /etc/mq-raft/access.key
advertise-grpc: mq1.example.com:8081
namesrv: [10.0.0.1:9876, 10.0.0.2:9876]
\`\`\`

\`mq-raft config validate FILE\` checks it, \`config show FILE\` prints the effective values, and \`config explain KEY\` prints one of the entries below.

Every key is also a flag and an environment variable. In order of precedence:

1. the flag: \`--segment-size-bytes 268435456\`
2. the variable, unless it is empty: \`MQ_RAFT_BROKER_SEGMENT_SIZE_BYTES\`, or \`MQ_RAFT_NAMESRV_…\` for a name server
3. the file that \`--config\` or \`MQ_RAFT_BROKER_CONFIG\` names
4. the default

For a key marked *Cluster*, the value that the [cluster has recorded](operations/settings.md) overrides all four.

- Sizes and durations may have a unit, as in \`1 GiB\` or \`30d\`. Values with two readings are refused: \`6M\` in a setting of hours or days, and \`10.000\` as a count or size.
- Commas, semicolons or spaces separate the items of a list. Repeating its flag adds to it; any other flag is refused if it has two values.
- A switch also takes \`yes\`, \`no\`, \`on\` and \`off\`.
- Variables in paths are not expanded. A path with a \`$NAME\` or an invisible character causes a warning.
- Unknown keys and invalid values are errors, even if another source overrides them. The server reports all with their line numbers, and exits with 78.
- A broker warns if it cannot reach its own advertised addresses. That is harmless where a machine cannot reach its external address.
`;

export function configurationPage(): string {
  const brokers: Readonly<Record<string, Setting>> = BROKER_SETTINGS.table;
  const isAsForBrokers = ([key, line]: Entry) => brokers[key] === line;
  const nameServers = Object.entries<Setting>(NAMESRV_SETTINGS.table);
  const shared = nameServers.filter(isAsForBrokers).map(([key]) => `[\`${key}\`](#${key})`);
  return [
    INTRODUCTION,
    headOf(BROKER_SETTINGS),
    ...Object.entries(brokers).map(entryOf),
    headOf(NAMESRV_SETTINGS),
    `These are as for a broker: ${shared.join(', ')}.\n`,
    ...nameServers.filter((entry) => !isAsForBrokers(entry)).map(entryOf),
  ].join('\n');
}

type Entry = readonly [key: string, line: Setting];

function headOf({ program, description }: ServerSettings): string {
  return `## ${program}\n\n${description}\n`;
}

function entryOf([key, line]: Entry): string {
  return `### ${key}

${message(line.help)} ${line.more}

\`${line.value}\`. Default: ${standardWords(line)}.${line.isOfCluster ? ' *Cluster*.' : ''}
`;
}

/** One setting, for a terminal: facts as pairs of a name and a text. */
export function explained(
  server: ServerSettings,
  key: string,
  line: Setting,
): readonly (readonly [string, string])[] {
  return [
    ['what', `${message(line.help)} ${line.more}`],
    ...(line.isOfCluster
      ? [['scope', `the cluster: mq-raft cluster settings set ${key} VALUE`] as const]
      : []),
    ['value', line.value],
    ['default', standardWords(line)],
    ['flag', `${flagOf(key)} ${line.example}`],
    ['variable', `${variableOf(server, key)}=${line.example}`],
    ['in the file', `${key}: ${line.example}`],
  ];
}

function standardWords({ standard, standardText }: Setting): string {
  if (standardText !== undefined) return standardText;
  return standard === undefined ? 'none: it must be given' : settingText(standard);
}

function message(text: string): string {
  return `${text[0]?.toUpperCase()}${text.slice(1)}.`;
}
