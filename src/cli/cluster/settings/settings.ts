/** `mq-raft cluster settings [get|set]`. */
import type { Command } from 'commander';
import { settingValueOf } from '../../../config/cluster-settings.ts';
import { nearestWord } from '../../../config/nearest-word.ts';
import {
  declarationOf,
  isSettingKey,
  OBSOLETE_SETTING,
  SETTING_KEYS,
  type SettingKey,
  valueProblem,
} from '../../../protocol/cluster-settings.ts';
import { joinedPlan } from '../../../protocol/requests/discards.ts';
import type { SettingPlan } from '../../../protocol/requests/settings.ts';
import { usageError } from '../../invocation/cli-error.ts';
import { DRY_RUN_OPTION, type DryRunFlag } from '../../invocation/dry-run.ts';
import { CLI_EXIT, type CliExit } from '../../invocation/exit-codes.ts';
import type { Invocation } from '../../invocation/invocation.ts';
import { requireAllGroups, requireWholeCluster } from '../../invocation/silent-groups.ts';
import { typedConfirmation } from '../../invocation/typed-confirmation.ts';
import type { Verb } from '../../invocation/verb.ts';
import { printable } from '../../output/text.ts';
import { changeJson, listJson, listText, planText, type SettingChange } from './output.ts';

/** The plan of a shorter retention walks all queues. */
const PLAN_TIMEOUT_MS = 60_000;
const INHERIT = 'inherit';

interface Options extends DryRunFlag {
  readonly topic?: string;
  readonly yes?: true;
}

type Word = string | undefined;

export const settingsVerb: Verb = {
  name: 'settings',
  short: null,
  description: 'show or change retention, limits and the other settings of the cluster',
  help: `A value that is set applies to every node of every broker group, without a
restart, whatever their files say. A shorter retention shows what it deletes,
and asks first. \`mq-raft config explain KEY\` describes a key.

Examples:
  mq-raft cluster settings
  mq-raft cluster settings get retention-hours
  mq-raft cluster settings set retention-hours 90d
  mq-raft cluster settings set retention-bytes 100GiB --dry-run`,
  build: (command, run) =>
    void command
      .argument('[words...]', 'get KEY, or set KEY VALUE; without them, all are listed')
      .option('--topic <topic>', `only for this topic; the value ${INHERIT} removes the override`)
      .option(...DRY_RUN_OPTION)
      .option('--yes', 'do not ask before a shorter retention')
      .action((words: readonly string[], options: Options, self: Command) =>
        words[0] === 'set'
          ? run(self, (invocation) => set(invocation, words.slice(1), options), 'write')
          : run(self, (invocation) => show(invocation, words, options)),
      ),
};

function keyOf(word: string, topic: Word): SettingKey {
  if (!isSettingKey(word)) {
    const near = nearestWord(word, SETTING_KEYS);
    const todo = near === null ? 'see `mq-raft cluster settings`' : `did you mean ${near}?`;
    throw usageError(`${printable(word)} is not a cluster setting`, todo);
  }
  if (topic === undefined || declarationOf(word).isPerTopic === true) return word;
  throw usageError(`${word} cannot be set for a single topic`, 'leave --topic out');
}

async function show(
  invocation: Invocation,
  [action = 'get', word, extra]: readonly Word[],
  { topic }: Options,
): Promise<CliExit> {
  if (action !== 'get' || extra !== undefined) {
    throw usageError('Give `get KEY`, `set KEY VALUE`, or nothing');
  }
  const { client, environment, output, paint, print, viewing } = invocation;
  const key = word === undefined ? null : keyOf(word, topic);
  const all = (await client().askCatalogue({ kind: 'settingList' }, viewing)).settings;
  const ofTopic = all.filter((row) => row.topic === topic);
  const isWanted = (row: (typeof all)[number]) =>
    topic === undefined ||
    row.topic === topic ||
    (row.topic === '' && !ofTopic.some((each) => each.key === row.key));
  const rows = all.filter((row) => (key ?? row.key) === row.key && isWanted(row));
  print(output === 'json' ? listJson(rows) : listText(rows, environment.stdout.columns, paint));
  return CLI_EXIT.ok;
}

function textOfValue(key: SettingKey, text: string, topic: Word): string {
  if (topic !== undefined && text === INHERIT) return '';
  const value = settingValueOf(key, text);
  const problem = valueProblem(key, value);
  if (problem === null) return String(value);
  const todo = `for example ${declarationOf(key).example}`;
  throw usageError(`${key} ${problem}, not '${printable(text)}'`, todo);
}

async function set(invocation: Invocation, [word, text, extra]: readonly Word[], options: Options) {
  if (word === undefined || text === undefined || extra !== undefined)
    throw usageError('Give `set KEY VALUE`');
  const { client, environment, hasTimeout, output, print, signal } = invocation;
  const { topic } = options;
  if (word === OBSOLETE_SETTING.key) {
    invocation.note(`warning: ${OBSOLETE_SETTING.warning}`);
    return CLI_EXIT.ok;
  }
  const key = keyOf(word, topic);
  const value = textOfValue(key, text, topic);
  const request = {
    kind: 'settingPut',
    key,
    value,
    ...(topic !== undefined && { topic }),
  } as const;
  const planning = { signal, ...(!hasTimeout && { timeoutMs: PLAN_TIMEOUT_MS }) };
  const isRetention = key === 'retention-hours' || key === 'retention-bytes';
  const dryRun = { ...request, isDryRun: true };
  const { plans } = await client().askCatalogue(dryRun, isRetention ? planning : { signal });
  // The change reaches the other broker groups too, and the plan would not say what they lose.
  if (isRetention) await requireWholeCluster(invocation);
  requireAllGroups(invocation);
  const isDryRun = options.dryRun === true;
  const deletesMore = isRetention && plans.some((plan) => keepsLess(plan, Number(value)));
  const change: SettingChange = { key, value, topic, plans, isDryRun, deletesMore };
  const details = () => planText(change, environment.stdout.columns);
  if (deletesMore && !isDryRun) {
    const what = `cluster settings set ${key} ${value}`;
    await typedConfirmation(invocation, {
      what,
      word: key,
      isAgreed: options.yes === true,
      details,
    });
  }
  const confirmed = deletesMore ? joinedPlan(plans) : undefined;
  const put = { ...request, isDryRun, ...(confirmed && { confirmed }) };
  if (!isDryRun) await client().askCatalogue(put, confirmed ? planning : { signal });
  const end = isDryRun ? 'dry run: nothing was changed' : 'done';
  print(output === 'json' ? changeJson(change) : `${details()}${end}\n`);
  return CLI_EXIT.ok;
}

/** A limit of 0 keeps everything. */
function keepsLess({ before }: SettingPlan, limit: number): boolean {
  return (limit || Number.POSITIVE_INFINITY) < (Number(before) || Number.POSITIVE_INFINITY);
}
