/** `mq-raft quota set|list|delete`. */

import { type Command, Option } from 'commander';
import { ambiguityOf } from '../../base/quantities.ts';
import { BrokerError } from '../../protocol/broker-api.ts';
import {
  amountIn,
  DEFAULT_QUOTA,
  limitOfText,
  QUOTA_MEASURES,
  QUOTA_SCOPES,
  type Quota,
  type QuotaMeasure,
  type QuotaScope,
  quotaId,
} from '../../protocol/quota.ts';
import { usageError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation, Run } from '../invocation/invocation.ts';
import { noteAbsence } from '../invocation/silent-groups.ts';
import { quotaChangeJson, quotaChangeText, quotaListJson, quotaListText } from './quota-output.ts';

type QuotaOptions = Readonly<Partial<Record<QuotaScope, string>>> & { readonly dryRun?: boolean };
type Limits = readonly Pick<Quota, 'measure' | 'limit'>[];

const DESCRIPTIONS: Readonly<Record<QuotaMeasure, string>> = {
  'send-messages': 'messages sent per second: 500, 10k',
  'send-bytes': 'body bytes sent per second: 10MiB',
  'receive-messages': 'messages delivered per second',
  'receive-bytes': 'body bytes delivered per second',
  connections: 'connections that send or receive, per node',
};

const SET_HELP = `
Rates apply in each broker group. The name '*' sets the default for each user,
topic or consumer group. The value none removes a limit; omitted limits stay.

Examples:
  mq-raft quota set --topic orders --send-messages 500 --send-bytes 10MiB
  mq-raft quota set --group reports --receive-messages 100
  mq-raft quota set --user '*' --connections 50`;

export function addQuotaCommand(program: Command, run: Run): Command {
  const quota = program
    .command('quota')
    .description('limit the rates and connections of users, topics and consumer groups');
  const set = changing(quota.command('set'))
    .description('set limits')
    .addHelpText('after', SET_HELP);
  const flags = QUOTA_MEASURES.map((measure) => {
    const option = new Option(`--${measure} <limit>`, DESCRIPTIONS[measure]);
    set.addOption(option.argParser((text) => parseLimit(measure, text)));
    return { measure, attribute: option.attributeName() };
  });
  set.action((options: QuotaOptions, command: Command) => {
    const limits = flags.flatMap(({ measure, attribute }) => {
      const limit: unknown = command.getOptionValue(attribute);
      return typeof limit === 'number' ? [{ measure, limit }] : [];
    });
    return run(command, (invocation) => change(invocation, options, limits), 'write');
  });
  quota
    .command('list')
    .description('list all limits, and how often each has throttled a request')
    .addHelpText('after', '\nExamples:\n  mq-raft quota list')
    .action((_options, command: Command) => run(command, list));
  changing(quota.command('delete'))
    .description('remove all limits of a user, topic or consumer group')
    .addHelpText('after', '\nExamples:\n  mq-raft quota delete --topic orders')
    .action((options: QuotaOptions, command: Command) => {
      const limits = QUOTA_MEASURES.map((measure) => ({ measure, limit: 0 }));
      return run(command, (invocation) => change(invocation, options, limits), 'write');
    });
  return quota;
}

function changing(command: Command): Command {
  return command
    .option('--user <name>', 'a user, over all topics')
    .option('--topic <name>', 'a topic, over all clients')
    .option('--group <name>', 'a consumer group, over all topics')
    .option('--dry-run', 'check and show the change without making it');
}

/** @returns 0 for no limit */
export function parseLimit(measure: QuotaMeasure, text: string): number {
  const limit = limitOfText(measure, text);
  if (limit !== null) return limit;
  const isBytes = measure.endsWith('bytes');
  const example = `${isBytes ? 'a size such as 10MiB' : 'a whole number from 1 up'}${measure === 'connections' ? '' : ', per second'}`;
  throw usageError(
    `--${measure} '${text}' is not a limit`,
    ambiguityOf(amountIn(measure, text), 'amount') ??
      `give ${example}, or none to remove the limit`,
  );
}

async function change(
  invocation: Invocation,
  options: QuotaOptions,
  limits: Limits,
): Promise<CliExit> {
  const { output, paint, signal } = invocation;
  const [subject, ...others] = QUOTA_SCOPES.flatMap((scope) => {
    const name = options[scope]?.trim();
    return name === undefined ? [] : [{ scope, name }];
  });
  if (subject === undefined || others.length > 0) {
    throw usageError(
      'A quota requires exactly one user, topic or consumer group',
      'give exactly one of --user, --topic and --group',
    );
  }
  if (limits.length === 0) {
    throw usageError('There is nothing to set', `give one of --${QUOTA_MEASURES.join(', --')}`);
  }
  const client = invocation.client();
  const before = new Map(
    (await client.quotas({ signal })).map((quota) => [quotaId(quota), quota.limit]),
  );
  const quotas = limits.map((limit) => ({ ...subject, ...limit }));
  const isDryRun = options.dryRun === true;
  await client.quotaPut({ quotas, isDryRun }, { signal });
  const changes = quotas
    .map((quota) => ({
      measure: quota.measure,
      before: before.get(quotaId(quota)) ?? 0,
      after: quota.limit,
    }))
    .filter((each) => each.before > 0 || each.after > 0);
  const made = { ...subject, isDryRun, changes };
  invocation.print(output === 'json' ? quotaChangeJson(made) : quotaChangeText(made, paint));
  if (limits.some(({ limit }) => limit > 0) && !(await exists(invocation, subject))) {
    invocation.note(
      `there is no ${subject.scope} ${subject.name} yet; the quota applies once there is`,
    );
  }
  return CLI_EXIT.ok;
}

/** A misspelled name would otherwise limit nothing, unnoticed. */
async function exists(
  { client, signal }: Invocation,
  { scope, name }: Pick<Quota, 'scope' | 'name'>,
): Promise<boolean> {
  if (scope === 'user') {
    return (await client().users({ signal })).some(
      ({ user }) => name === user || name === DEFAULT_QUOTA,
    );
  }
  if (name === DEFAULT_QUOTA) return true;
  try {
    if (scope === 'topic') await client().topicDescribe(name, { signal });
    else await client().groupDescribe(name, { signal });
    return true;
  } catch (error) {
    if (error instanceof BrokerError && error.code === `${scope}NotFound`) return false;
    throw error;
  }
}

async function list(invocation: Invocation): Promise<CliExit> {
  const { environment, output, paint, viewing } = invocation;
  const quotas = await invocation.client().quotas(viewing);
  if (output === 'json') invocation.print(quotaListJson(quotas));
  else if (quotas.length > 0)
    invocation.print(quotaListText(quotas, environment.stdout.columns, paint));
  else noteAbsence(invocation, `no quota yet; see: ${environment.program} quota set --help`);
  return CLI_EXIT.ok;
}
