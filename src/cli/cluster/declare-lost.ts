/** `mq-raft cluster declare-lost`: the cluster continues without broker groups that will not return. */
import type { Command } from 'commander';
import { delay } from '../../io/pause.ts';
import type { BrokerRequest } from '../../protocol/broker-api.ts';
import { ACCOUNT_LIMITS } from '../../protocol/requests/account.ts';
import type { LossPlan } from '../../protocol/requests/lost-groups.ts';
import { rangesText, waitText } from '../change/move-output.ts';
import { usageError } from '../invocation/cli-error.ts';
import { DRY_RUN_OPTION, type DryRunFlag } from '../invocation/dry-run.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import { type Invocation, parseDurationMs } from '../invocation/invocation.ts';
import { confirmLoss } from '../invocation/typed-confirmation.ts';
import type { Verb } from '../invocation/verb.ts';
import { jsonLine } from '../output/json.ts';
import {
  cell,
  leftColumns,
  type Paint,
  plainPaint,
  plural,
  printable,
  rightColumns,
  tableLines,
  timeText,
} from '../output/text.ts';

const POLL_INTERVAL_MS = 500;
const WAIT_DEFAULT_MS = 5 * 60_000;
/** A call asks every surviving broker group, and waits for the silent ones. */
const CALL_TIMEOUT_MS = 30_000;

interface Options extends DryRunFlag {
  readonly confirm?: string;
  /** true if the flag was given without a duration. */
  readonly wait?: number | true;
}

export const declareLostVerb: Verb = {
  name: 'declare-lost',
  short: null,
  description: 'continue without a broker group that is permanently lost; loses its messages',
  help: `Every other broker group must answer, so name all lost ones together. It cannot
be undone: first try \`site fail-over\`, \`unsafe-recover\` or \`restore\`.

Examples:
  mq-raft cluster declare-lost broker-b --dry-run
  mq-raft cluster declare-lost broker-b --confirm 'lose broker-b'`,
  build: (command, run) =>
    void command
      .argument('<name...>', 'the broker groups')
      .option(...DRY_RUN_OPTION)
      .option('--confirm <words>', "'lose' and the broker groups, instead of typing that")
      .option('--wait [duration]', 'wait this long for completion (default: 5m)', parseDurationMs)
      .action((names: string[], options: Options, self: Command) =>
        run(self, (invocation) => declareLost(invocation, [...new Set(names)], options), 'change'),
      ),
};

async function declareLost(
  invocation: Invocation,
  brokerGroups: readonly string[],
  options: Options,
): Promise<CliExit> {
  const { environment, note, output, paint, print, signal } = invocation;
  const { clock, program, stderr } = environment;
  const ask = await askingAnother(invocation, brokerGroups);
  const plan = await ask({ kind: 'lossPlan', brokerGroups });
  if (options.dryRun === true) {
    const end = plan.isDeclared ? 'It is declared already.' : 'Nothing was changed.';
    print(output === 'json' ? planJson(plan) : `${planText(plan, paint)}${end}\n`);
    return CLI_EXIT.ok;
  }
  const names = brokerGroups.join(' ');
  if (!plan.isDeclared) {
    stderr.write(planText(plan, plainPaint));
    await confirmLoss(
      invocation,
      `cluster declare-lost ${names}`,
      `lose ${names}`,
      options.confirm,
    );
  }
  const actor = environment.actor.slice(0, ACCOUNT_LIMITS.actorLengthMax);
  const declare = () => ask({ kind: 'lossDeclare', brokerGroups, actor });
  const waitMs = typeof options.wait === 'number' ? options.wait : WAIT_DEFAULT_MS;
  const untilMs = clock.monotonicMs() + waitMs;
  const said = new Set<string>();
  let progress = await declare();
  while (!progress.isDone && clock.monotonicMs() < untilMs) {
    for (const wait of progress.waits) {
      // Each cause is printed once, not again whenever its numbers change.
      const cause = wait.what.replace(/ \(.*/s, '');
      if (!said.has(cause)) note(waitText(wait));
      said.add(cause);
    }
    await delay(clock, POLL_INTERVAL_MS, signal);
    progress = await declare();
  }
  const { heir, isDone, waits } = progress;
  const state = isDone ? 'done' : 'pending';
  if (output === 'json')
    print(jsonLine({ kind: 'lossDeclared', brokerGroups, heir, state, waits }));
  else if (isDone)
    print(`${paint('done', 'good')}: ${heir} takes over from ${brokerGroups.join(', ')}\n`);
  else print([paint('under way', 'accent'), ...waits.map(waitText), ''].join('\n'));
  note(
    isDone
      ? `Give another address to clients whose endpoint was a lost node, and restart Node.js producers.
If directories of the lost nodes turn up, \`${program} site reconcile\` sends their messages again.`
      : 'It continues in the background. Rerun the command to watch it.',
  );
  return isDone ? CLI_EXIT.ok : CLI_EXIT.pending;
}

/** Any surviving broker group can answer. */
async function askingAnother(invocation: Invocation, lost: readonly string[]) {
  const { hasTimeout, signal, timeoutMs } = invocation;
  const client = invocation.client();
  const left = (await client.directory.groups()).find(({ group }) => !lost.includes(group));
  if (left === undefined) {
    throw usageError('No other broker group is left', 'see `mq-raft restore` and `unsafe-recover`');
  }
  const options = { signal, timeoutMs: hasTimeout ? timeoutMs : CALL_TIMEOUT_MS };
  return <R extends BrokerRequest>(request: R) => client.askGroup(left.group, request, options);
}

function planText(plan: LossPlan, paint: Paint): string {
  const { differenceCount, groups, heir, movesCatalogue, topics, unlistedCount } = plan;
  const isCounted = (name: string) =>
    groups.some(({ brokerGroup, countedAtMs }) => brokerGroup === name && countedAtMs !== null);
  const columns = [
    ...leftColumns('BROKER GROUP', 'TOPIC', 'FIXED QUEUES'),
    ...rightColumns('STORED', 'UNCONSUMED', 'HELD'),
  ];
  const rows = topics.map(({ brokerGroup, queueIds, topic, ...each }) => [
    ...[brokerGroup, printable(topic), rangesText(queueIds) || '-'].map((text) => cell(text)),
    ...[each.retainedCount, each.unconsumedCount, each.heldCount].map((count) =>
      cell(isCounted(brokerGroup) ? count : '?'),
    ),
  ]);
  const names = groups.map(({ brokerGroup }) => brokerGroup);
  return [
    `${paint('PLAN', 'bold')}  cluster declare-lost ${names.join(' ')}`,
    ...(rows.length === 0 ? ['  no topic is known to be there'] : tableLines(columns, rows, paint)),
    ...(unlistedCount === 0 ? [] : [`  and ${plural(unlistedCount, 'more topic')}`]),
    ...groups.map(({ brokerGroup, countedAtMs }) =>
      countedAtMs === null
        ? `  no counts of ${brokerGroup} are known`
        : `  the counts of ${brokerGroup} are from ${timeText(countedAtMs)} UTC; it may have stored more since`,
    ),
    '  its messages, dead letters and consumer offsets are abandoned, and its nodes are fenced',
    `  its fixed queues begin again in ${heir}, empty and at higher offsets`,
    ...(movesCatalogue
      ? [`  ${heir} takes over the catalogue; changes that it has not copied are lost`]
      : []),
    ...(differenceCount === 0
      ? []
      : [
          `  warning: ${heir} differs in ${plural(differenceCount, 'item')}, and its version will apply everywhere; see \`catalogue show\``,
        ]),
    '',
  ].join('\n');
}

function planJson({ groups, topics, ...plan }: LossPlan): string {
  return jsonLine({
    ...plan,
    kind: 'lossPlan',
    brokerGroups: groups.map(({ brokerGroup, countedAtMs }) => ({
      brokerGroup,
      countedAt: countedAtMs === null ? null : new Date(countedAtMs).toISOString(),
    })),
    topics,
  });
}
