/** `mq-raft cluster`: commands for a whole broker group. */

import { type Command, Option } from 'commander';
import { addStaleOption, askGroup, type StaleFlag } from '../change/admin-question.ts';
import { runChange } from '../change/change.ts';
import { changeEachGroup } from '../change/change-each-group.ts';
import { addChangeOptions, type ChangeFlags } from '../change/change-options.ts';
import { inEachGroup } from '../invocation/each-group.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import { groupFlag, type Invocation, parseCount, type Run } from '../invocation/invocation.ts';
import { addNoun, type Verb } from '../invocation/verb.ts';
import type { RunCli } from '../support/support-files.ts';
import { checkVerb } from './check.ts';
import { declareLostVerb } from './declare-lost.ts';
import { applyVerb } from './file/apply.ts';
import { exportVerb } from './file/export.ts';
import { initVerb } from './init.ts';
import { rebalanceVerb, retireVerb } from './rebalance-and-retire.ts';
import { requireVerb } from './require.ts';
import { rollingRestart } from './rolling-restart.ts';
import { settingsVerb } from './settings/settings.ts';
import { statusVerb } from './status.ts';
import { eventsJson, eventsText, featuresJson, featuresText } from './trail-output.ts';
import { addVerifyCommand } from './verify.ts';

const EVENTS_COUNT_DEFAULT = 50;
const EVENTS_COUNT_MAX = 1000;
const LEVEL_MAX = 65_535;

interface EventsOptions extends StaleFlag {
  readonly since: number;
  readonly count: number;
}

const events: Verb = {
  name: 'events',
  short: 'events',
  description: 'the audit trail: who changed what, by which plan, under which config',
  help: `Examples:
  mq-raft events
  mq-raft events --since 120 -o json`,
  build: (command, run) =>
    void addStaleOption(command)
      .addOption(
        new Option('--since <n>', 'only those after number n')
          .argParser(parseCount('--since', 0, Number.MAX_SAFE_INTEGER))
          .default(0),
      )
      .addOption(
        new Option('--count <n>', 'maximum number of events')
          .argParser(parseCount('--count', 1, EVENTS_COUNT_MAX))
          .default(EVENTS_COUNT_DEFAULT),
      )
      .action((options: EventsOptions, self: Command) =>
        run(self, (invocation) => {
          // Each broker group numbers its own events.
          const show = (one: Invocation) => showEvents(one, options);
          return options.since > 0 ? show(invocation) : inEachGroup(invocation, {}, show);
        }),
      ),
};

interface FeaturesOptions extends StaleFlag, ChangeFlags {
  readonly finalize?: number;
}

const features: Verb = {
  name: 'features',
  short: 'features',
  description: 'show or raise the feature level, and list what each node supports',
  help: `A level is raised when every member runs a program that supports it, and never
goes back.

Examples:
  mq-raft features
  mq-raft features --finalize 3 --dry-run`,
  build: (command, run) =>
    void addChangeOptions(command)
      .option('--stale', 'show the local view of one node; needs no leader')
      .option(
        '--finalize <level>',
        'raise the feature level to this one',
        parseCount('--finalize', 1, LEVEL_MAX),
      )
      .action((options: FeaturesOptions, self: Command) =>
        run(
          self,
          (invocation) => showFeatures(invocation, options),
          options.finalize === undefined ? 'none' : 'change',
        ),
      ),
};

const unlock: Verb = {
  name: 'unlock',
  short: 'unlock',
  description: 'abandon the current operation; completed steps are kept',
  help: `Use --steal to abandon the operation of another operator.

Examples:
  mq-raft member list
  mq-raft unlock`,
  build: (command, run) =>
    void addChangeOptions(command).action((options: ChangeFlags, self: Command) =>
      run(
        self,
        (invocation) => {
          const confirm = options.steal === true ? 'steal' : null;
          return runChange(invocation, { kind: 'unlock' }, options, { confirm });
        },
        'change',
      ),
    ),
};

interface ResumeOptions extends ChangeFlags {
  readonly keepMessages?: true;
  readonly consumersBack?: true;
}

const resume: Verb = {
  name: 'resume',
  short: 'resume',
  description: 'end the pause of a restored broker group: restart retention and timers',
  help: `Messages that are past their retention are deleted at once, so check the
retention settings first. A broker group that was restored or recovered into its
cluster first compares its queues with the others, and reports its loss.

Pull consumers that are not in the backup are rewound. Once all former
consumers are back, end that with --consumers-back.

Examples:
  mq-raft resume --dry-run
  mq-raft resume --keep-messages`,
  build: (command, run) =>
    void addChangeOptions(command)
      .option('--keep-messages', 'resume only delayed messages and transaction checks')
      .option('--consumers-back', 'stop rewinding pull consumers that are not in the backup')
      .action((options: ResumeOptions, self: Command) => {
        const { consumersBack, keepMessages: keepsMessages = false } = options;
        const change = { kind: 'resume', keepsMessages, acceptsSkips: consumersBack } as const;
        return run(
          self,
          (invocation) =>
            changeEachGroup(
              invocation,
              change,
              options,
              { confirm: null },
              { beginsAtCatalogue: true },
            ),
          'change',
        );
      }),
};

export function addClusterCommand(program: Command, run: Run, runCli: RunCli): readonly Command[] {
  const description = 'the cluster as a whole: apply, check, events, features';
  const verbs = [
    statusVerb,
    applyVerb(runCli),
    exportVerb,
    initVerb,
    checkVerb,
    events,
    features,
    requireVerb,
    settingsVerb,
    rollingRestart,
    unlock,
    resume,
    rebalanceVerb,
    retireVerb,
    declareLostVerb,
  ];
  const added = addNoun(program, { name: 'cluster', description, verbs }, run);
  const cluster = added.find((command) => command.name() === 'cluster');
  if (cluster !== undefined) addVerifyCommand(cluster, run);
  return added;
}

async function showEvents(invocation: Invocation, options: EventsOptions): Promise<CliExit> {
  const { environment, output, paint, print, note } = invocation;
  const { since, count, stale } = options;
  const question = { kind: 'events' as const, afterSequence: since, countMax: count };
  const { report } = await askGroup(invocation, question, stale === true);
  if (output === 'json') print(eventsJson(report));
  else if (report.events.length === 0) note('no event yet');
  else print(eventsText(report.events, environment.stdout.columns, paint));
  const last = report.events.at(-1)?.sequence ?? since;
  if (last < report.lastSequence)
    note(`there are more: mq-raft events --since ${last}${groupFlag(invocation)}`);
  return CLI_EXIT.ok;
}

async function showFeatures(invocation: Invocation, options: FeaturesOptions): Promise<number> {
  const { finalize, stale } = options;
  if (finalize !== undefined) {
    const change = { kind: 'finalizeFeatures' as const, level: finalize };
    const typed = `features --finalize ${finalize}`;
    return changeEachGroup(invocation, change, options, { confirm: `level ${finalize}`, typed });
  }
  return inEachGroup(invocation, {}, async (one) => {
    const { report } = await askGroup(one, { kind: 'features' }, stale === true);
    one.print(one.output === 'json' ? featuresJson(report) : featuresText(report, one.paint));
    return CLI_EXIT.ok;
  });
}
