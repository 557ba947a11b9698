/** `mq-raft cluster require`: what the group requires of every node. */
import { type Command, Option } from 'commander';
import type { AdminChange } from '../../protocol/admin/admin.ts';
import { ASPECTS, REQUIRABLE, SETTING_OF, securityText } from '../../protocol/requests/security.ts';
import { askGroup } from '../change/admin-question.ts';
import { changeEachGroup } from '../change/change-each-group.ts';
import { addChangeOptions, type ChangeFlags } from '../change/change-options.ts';
import { usageError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import type { Verb } from '../invocation/verb.ts';
import { jsonLine } from '../output/json.ts';

type Modes = Omit<Extract<AdminChange, { kind: 'require' }>, 'kind' | 'mayLower'>;

interface RequireOptions extends Modes, ChangeFlags {
  readonly lower?: true;
}

export const requireVerb: Verb = {
  name: 'require',
  short: null,
  description: 'the access mode and TLS that every node must have; raise or lower them',
  help: `Takes effect without a restart. A node may be stricter, never laxer. Modes that
are not given stay unchanged.

Examples:
  mq-raft cluster require
  mq-raft cluster require --access-mode enforce --tls-mode required --dry-run
  mq-raft cluster require --tls-mode permissive --lower`,
  build: (command, run) => {
    for (const aspect of ASPECTS) {
      const name = SETTING_OF[aspect];
      command.addOption(
        new Option(`--${name} <mode>`, `the laxest ${name} of a node`).choices(REQUIRABLE[aspect]),
      );
    }
    addChangeOptions(command.option('--lower', 'allow requiring less than before')).action(
      (options: RequireOptions, self: Command) =>
        flagsOf(options).length === 0
          ? run(self, (invocation) => show(invocation, options), 'none')
          : run(self, (invocation) => change(invocation, options), 'change'),
    );
  },
};

function flagsOf(modes: Modes): readonly string[] {
  return ASPECTS.flatMap((aspect) =>
    modes[aspect] === undefined ? [] : `--${SETTING_OF[aspect]} ${modes[aspect]}`,
  );
}

function change(invocation: Invocation, options: RequireOptions): Promise<number> {
  const { accessMode, tlsMode, tlsClientAuth } = options;
  const mayLower = options.lower === true;
  const change = { kind: 'require', accessMode, tlsMode, tlsClientAuth, mayLower } as const;
  const typed = ['cluster require', ...flagsOf(options), ...(mayLower ? ['--lower'] : [])];
  const confirm = mayLower ? 'lower' : 'require';
  return changeEachGroup(invocation, change, options, { confirm, typed: typed.join(' ') });
}

async function show(invocation: Invocation, { lower }: RequireOptions): Promise<CliExit> {
  if (lower === true)
    throw usageError(
      '--lower needs a mode to lower',
      'give --access-mode, --tls-mode or --tls-client-auth',
    );
  const { report } = await askGroup(invocation, { kind: 'members' });
  const { required = null } = report;
  const text =
    required === null ? 'nothing: each node uses its own settings' : securityText(required);
  invocation.print(
    invocation.output === 'json'
      ? jsonLine({ kind: 'requirement', required })
      : `requires ${text}\n`,
  );
  return CLI_EXIT.ok;
}
