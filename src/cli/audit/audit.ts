/** `mq-raft audit list|verify|export`: the refused requests and operator changes that a node has recorded. */

import { type Command, Option } from 'commander';
import { clusterAudit } from '../../client/cluster-audit.ts';
import { clusterStatus } from '../../client/cluster-status.ts';
import { nodeLabel } from '../../client/every-node.ts';
import { AUDIT_KINDS, type AuditQuery } from '../../protocol/requests/audit.ts';
import type { AuditRecord } from '../../protocol/security/audit-chain.ts';
import { type AuditDamage, readAuditTrail } from '../../store/offline/inspect/audit-files.ts';
import { brokerGroupOption } from '../change/change-options.ts';
import { CliError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import { type Invocation, parseTimeMs, type Run } from '../invocation/invocation.ts';
import { addNoun, type Verb } from '../invocation/verb.ts';
import { directoryOf, explainReadError } from '../log/log-directory.ts';
import { jsonLine } from '../output/json.ts';
import { plural, printable, wrap } from '../output/text.ts';

interface VerifyOptions {
  readonly has?: string;
}

interface ExportOptions {
  readonly since?: number;
  readonly user?: string;
}

const list: Verb = {
  name: 'list',
  short: null,
  description: 'show the newest 100 records of all running nodes',
  help: `Examples:
  mq-raft audit list --only refused
  mq-raft audit list --find topic=orders`,
  build: (command, run) =>
    void command
      .option('--find <text>', 'only records with this user, address, request or name')
      .addOption(new Option('--only <kind>', 'only records of this kind').choices(AUDIT_KINDS))
      .addOption(brokerGroupOption())
      .action((query: Partial<AuditQuery>, self: Command) =>
        run(self, (invocation) => listRecords(invocation, query)),
      ),
};

const verify: Verb = {
  name: 'verify',
  short: null,
  description: 'check that no record was changed, removed or inserted',
  help: `Each record has the hash of the one before it. Anyone with write access can
make a new chain: note the last hash elsewhere, and look for it with --has.
Exit code 8 when something is wrong.

Examples:
  mq-raft audit verify /var/lib/mq-raft/n1
  mq-raft audit verify /var/lib/mq-raft/n1 --has 3f9a...`,
  build: (command, run) =>
    void command
      .argument('<directory>', 'data directory of a node')
      .option('--has <hash>', 'require a record with this hash')
      .action((directory: string, options: VerifyOptions, self: Command) =>
        run(self, (invocation) => verifyTrail(invocation, directory, options)),
      ),
};

const exportVerb: Verb = {
  name: 'export',
  short: null,
  description: 'print the records, one JSON object a line',
  help: `Examples:
  mq-raft audit export /var/lib/mq-raft/n1 --since 2026-12-01 > december.jsonl
  mq-raft audit export /var/lib/mq-raft/n1 --user admin | jq .request`,
  build: (command, run) =>
    void command
      .argument('<directory>', 'data directory of a node')
      .option('--since <time>', 'only records after this time', parseTimeMs('--since'))
      .option('--user <user>', 'only requests of this user')
      .action((directory: string, options: ExportOptions, self: Command) =>
        run(self, (invocation) => exportTrail(invocation, directory, options)),
      ),
};

export function addAuditCommand(program: Command, run: Run): readonly Command[] {
  const description = 'the audit trail of changes and refused requests';
  return addNoun(program, { name: 'audit', description, verbs: [list, verify, exportVerb] }, run);
}

async function listRecords(
  { brokerGroup, client, environment, note, output, print, signal }: Invocation,
  { find = '', only = '' }: Partial<AuditQuery>,
): Promise<CliExit> {
  // The name servers forget a node that is down, and its trail would be missing without a word.
  const { groups } = await clusterStatus(client(), signal, brokerGroup.brokerGroup);
  const audit = await clusterAudit(client(), groups, { find, only }, signal);
  const exit = audit.problems.length === 0 ? CLI_EXIT.ok : CLI_EXIT.unhealthy;
  if (output === 'json') {
    print(jsonLine({ kind: 'auditList', ...audit }));
    return exit;
  }
  for (const record of audit.records.toReversed()) {
    const { at, kind, user, from, request, about, sentence } = record;
    const node = nodeLabel(record);
    print(`${printable(`${at}  ${node}  ${kind}  ${user || 'anonymous'} from ${from}`)}\n`);
    const details = printable(`${`${request} ${about}`.trim()}: ${sentence}`);
    for (const line of wrap(details, environment.stdout.columns - 2)) print(`  ${line}\n`);
  }
  for (const problem of audit.problems) note(`${nodeLabel(problem)}: ${problem.why}`);
  if (audit.hasOlder) note('for older records, run `mq-raft audit export DIRECTORY` on each node');
  else if (audit.records.length === 0 && exit === CLI_EXIT.ok)
    note('no matching record; changes are recorded unless access-mode is off');
  return exit;
}

async function verifyTrail(
  invocation: Invocation,
  name: string,
  { has }: VerifyOptions,
): Promise<CliExit> {
  const damages: AuditDamage[] = [];
  let count = 0;
  let isThere = has === undefined;
  const last = await read(invocation, name, {
    record: ({ hash }) => {
      count++;
      isThere ||= hash === has;
    },
    damage: (damage) => void damages.push(damage),
  });
  const isIntact = damages.length === 0 && isThere;
  const { output, print } = invocation;
  if (output === 'json') {
    const end = {
      lastNumber: last?.number ?? 0,
      lastHash: last?.hash ?? null,
      lastAt: last?.at ?? null,
    };
    print(jsonLine({ kind: 'auditVerified', intact: isIntact, count, ...end, damages }));
    return isIntact ? CLI_EXIT.ok : CLI_EXIT.unhealthy;
  }
  for (const { file, line, sentence } of damages) print(`${file}, line ${line}: ${sentence}\n`);
  if (!isThere) print('no record has the given hash\n');
  print(`${isIntact ? 'intact' : 'NOT intact'}: ${plural(count, 'record')}\n`);
  if (last !== null) print(`last: number ${last.number}, ${last.at}\n${last.hash}\n`);
  return isIntact ? CLI_EXIT.ok : CLI_EXIT.unhealthy;
}

async function exportTrail(
  invocation: Invocation,
  name: string,
  { since = 0, user }: ExportOptions,
): Promise<CliExit> {
  const { environment, note, print } = invocation;
  let damageCount = 0;
  await read(invocation, name, {
    record: async (record) => {
      if (Date.parse(record.at) < since || (user !== undefined && record.user !== user)) return;
      print(`${record.text}\n`);
      await environment.stdout.drained();
    },
    damage: () => void damageCount++,
  });
  if (damageCount === 0) return CLI_EXIT.ok;
  note(`${plural(damageCount, 'record')} left out, see \`mq-raft audit verify\``);
  return CLI_EXIT.unhealthy;
}

/** @returns the last record; null: there is none */
async function read(
  { environment }: Invocation,
  name: string,
  on: Parameters<typeof readAuditTrail>[2],
): Promise<AuditRecord | null> {
  const directory = directoryOf(name);
  const { disk } = environment.stores;
  const trail: { last: AuditRecord | null } = { last: null };
  let isThere = false;
  try {
    isThere = (await disk.list(`${directory}/audit`)).length > 0;
    await readAuditTrail(disk, directory, {
      damage: on.damage,
      record: (record) => {
        trail.last = record;
        return on.record(record);
      },
    });
  } catch (error) {
    throw explainReadError(error, directory);
  }
  if (isThere) return trail.last;
  throw new CliError({
    exit: CLI_EXIT.notFound,
    what: `${directory} has no audit trail`,
    why: 'a node starts one at its first refused request or operator change',
    todo: 'see docs/access.md to switch access control on',
  });
}
