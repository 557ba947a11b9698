/** docs/configuration.md, made from the tables; a test compares it with the file. */
import { BROKER_SETTINGS } from './broker-settings.ts';
import { NAMESRV_SETTINGS } from './namesrv-settings.ts';
import { flagOf, type ServerSettings, type Setting, settingText, variableOf } from './setting.ts';

const INTRODUCTION = `# Configuration

<!-- Made from src/config by its test: UPDATE=1 npm run test:only -- configuration-page -->

Every setting can be a flag, an environment variable or a key in a file. In order of precedence:

1. the flag: \`--segment-size-bytes 268435456\`
2. the variable: \`MQ_RAFT_BROKER_SEGMENT_SIZE_BYTES=268435456\` (ignored if empty)
3. the file that \`--config FILE\` or \`MQ_RAFT_BROKER_CONFIG\` names: \`segment-size-bytes: 268435456\`
4. the default

The file is a YAML map. Unknown keys and invalid values are errors, even if another source overrides them. The server
reports all problems with their line numbers and exits with code 78.

A flag whose value is a list may be repeated, and adds to it. Any other is refused if it has two values.
Commas, semicolons or spaces separate the items of a list, and a switch also takes \`yes\`, \`no\`, \`on\` and \`off\`.

Sizes and durations may have a unit, as in \`1 GiB\` or \`30d\`. Values with two readings are refused: \`6M\` in a setting of hours or days, and
\`10.000\` as a count or size. Variables in paths are not expanded; a path with a \`$NAME\` or an invisible character causes a warning.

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

| Command | Purpose |
|---|---|
| \`mq-raft config validate FILE\` | check a file without starting a server |
| \`mq-raft config show FILE\` | print the effective values and their sources |
| \`mq-raft config explain KEY\` | print one of the entries below |

At startup the broker logs its advertised addresses and tries to connect to them. It warns if it does not reach itself.
The warning is harmless on networks where a machine cannot reach its own external address.
`;

const OF_CLUSTER =
  'A [cluster setting](operations/settings.md): a recorded value overrides this one.';

export function configurationPage(): string {
  return [INTRODUCTION, pageOf(BROKER_SETTINGS), pageOf(NAMESRV_SETTINGS)].join('\n');
}

function pageOf(server: ServerSettings): string {
  const parts = Object.entries(server.table).map(([key, line]) => entryOf(server, key, line));
  return [`## ${server.program}`, '', server.description, '', ...parts].join('\n');
}

function entryOf(server: ServerSettings, key: string, line: Setting): string {
  return `### ${key}

${message(line.help)} ${line.more}${line.isOfCluster ? ` ${OF_CLUSTER}` : ''}

- \`${flagOf(key)}\` or \`${variableOf(server, key)}\`: ${line.value.replaceAll('|', ' or ')}
- Default: ${standardWords(line)}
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
