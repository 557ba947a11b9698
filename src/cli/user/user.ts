/** `mq-raft user add|set|rotate|token|list|delete`: who may use the cluster. */

import type { Command } from 'commander';
import { SMALL_FILE_SIZE_BYTES_MAX } from '../../base/text-file.ts';
import { accessReports } from '../../client/access-reports.ts';
import { nodeLabel } from '../../client/every-node.ts';
import {
  TOKEN_VALIDITY_MS_DEFAULT,
  TOKEN_VALIDITY_MS_MAX,
} from '../../protocol/security/access-token.ts';
import { usageError } from '../invocation/cli-error.ts';
import { DRY_RUN_OPTION, type DryRunFlag, printDryRun } from '../invocation/dry-run.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import { type Invocation, parseValidityMs, type Run } from '../invocation/invocation.ts';
import { readTextInput, secretProblem } from '../invocation/text-input.ts';
import { addNoun, type Verb } from '../invocation/verb.ts';
import { jsonLine } from '../output/json.ts';
import { plural } from '../output/text.ts';
import {
  type NodeOldSecretUse,
  oldSecretLines,
  oldSecretUseFields,
  printUser,
  userFields,
  userListText,
} from './access-output.ts';

interface UserOptions extends DryRunFlag {
  readonly super?: true;
  readonly normal?: true;
  readonly enable?: true;
  readonly disable?: true;
  readonly secretFile?: string;
  readonly keepOld?: number;
  readonly revokeOld?: true;
}

const SECRET_FILE = [
  '--secret-file <file>',
  'file with the secret; - reads it from input',
] as const;

const add: Verb = {
  name: 'add',
  short: null,
  description: 'add a user; without --secret-file a secret is generated and shown once',
  help: `A user is an access key for clients. A normal one may do nothing until
\`mq-raft acl allow\` grants it a permission.

Examples:
  mq-raft user add billing
  mq-raft user add admin --super --secret-file admin.secret`,
  build: (command, run) =>
    void command
      .argument('<user>', 'name: the access key of clients')
      .option('--super', 'may do everything')
      .option(...SECRET_FILE)
      .option(...DRY_RUN_OPTION)
      .action((user: string, options: UserOptions, self: Command) =>
        run(self, (invocation) => changeSecret(invocation, user, options, true), 'write'),
      ),
};

const set: Verb = {
  name: 'set',
  short: null,
  description: 'enable or disable a user, or change its type',
  help: `Examples:
  mq-raft user set billing --disable`,
  build: (command, run) =>
    void command
      .argument('<user>', 'name of a user')
      .option('--super', 'may do everything')
      .option('--normal', 'may do what rules allow')
      .option('--enable', 'enable the user')
      .option('--disable', 'disable the user and keep its rules')
      .option('--revoke-old', 'revoke the old secrets that a rotation has kept')
      .option(...DRY_RUN_OPTION)
      .action((user: string, options: UserOptions, self: Command) =>
        run(self, (invocation) => change(invocation, user, options), 'write'),
      ),
};

const rotate: Verb = {
  name: 'rotate',
  short: null,
  description: 'give a user another secret; without --secret-file one is generated and shown once',
  help: `Clients with the old secret or its tokens are refused at once, unless --keep-old
gives them time. \`mq-raft user list\` shows who still uses it.

Examples:
  mq-raft user rotate billing
  mq-raft user rotate billing --keep-old 24h`,
  build: (command, run) =>
    void command
      .argument('<user>', 'name of a user')
      .option(...SECRET_FILE)
      .option(
        '--keep-old <duration>',
        'keep the old secret valid for this long',
        parseValidityMs(TOKEN_VALIDITY_MS_MAX, '--keep-old'),
      )
      .option(...DRY_RUN_OPTION)
      .action((user: string, options: UserOptions, self: Command) =>
        run(self, (invocation) => changeSecret(invocation, user, options, false), 'write'),
      ),
};

const token: Verb = {
  name: 'token',
  short: null,
  description: 'create an expiring token with the permissions of a user',
  help: `Use it in MQ_RAFT_TOKEN, in a --credentials file, to sign in to the page, or as
an HTTP bearer token. \`mq-raft user rotate\` revokes all tokens of the user.

Examples:
  mq-raft user token alice
  mq-raft user token prometheus --valid-for 90d > prometheus.token`,
  build: (command, run) =>
    void command
      .argument('<user>', 'name of a user')
      .option(
        '--valid-for <duration>',
        'lifetime (default: 8h)',
        parseValidityMs(TOKEN_VALIDITY_MS_MAX),
      )
      .action((user: string, { validFor }: { readonly validFor?: number }, self: Command) =>
        run(self, (invocation) => printToken(invocation, user, validFor)),
      ),
};

const list: Verb = {
  name: 'list',
  short: null,
  description: 'list all users, and who still uses an old secret',
  help: 'Examples:\n  mq-raft user list',
  build: (command, run) =>
    void command.action((_options, self: Command) => run(self, (each) => showList(each))),
};

const remove: Verb = {
  name: 'delete',
  short: null,
  description: 'delete a user and its rules',
  help: 'Examples:\n  mq-raft user delete billing',
  build: (command, run) =>
    void command
      .argument('<user>', 'name of a user')
      .option(...DRY_RUN_OPTION)
      .action((user: string, options: UserOptions, self: Command) =>
        run(self, (invocation) => deleteUser(invocation, user, options), 'write'),
      ),
};

export function addUserCommand(program: Command, run: Run): readonly Command[] {
  const description = 'manage users and their secrets';
  return addNoun(
    program,
    { name: 'user', description, verbs: [add, set, rotate, token, list, remove] },
    run,
  );
}

async function changeSecret(
  invocation: Invocation,
  user: string,
  { secretFile, ...options }: UserOptions,
  mayCreate: boolean,
): Promise<CliExit> {
  const { environment, output, signal } = invocation;
  const made = secretFile === undefined ? environment.newId() : null;
  const secret = made ?? (await readSecret(invocation, secretFile ?? '-'));
  const client = invocation.client();
  // The change itself names a silent broker group, and fails if that one has the catalogue.
  const known = mayCreate ? await client.users({ signal, onSilentGroup: () => {} }) : [];
  if (known.some((each) => each.user === user)) {
    throw usageError(`User ${user} exists already`, `change it with \`mq-raft user set ${user}\``);
  }
  const request = { user, mayCreate, secret, ...changesOf(options) };
  if (options.dryRun) {
    await client.userChange({ ...request, isDryRun: true }, { signal });
    return printDryRun(
      invocation,
      mayCreate
        ? `add ${options.super ? 'super ' : ''}user ${user}`
        : `replace the secret of user ${user} and ${options.keepOld === undefined ? 'revoke its tokens' : 'keep the old one for a time'}`,
    );
  }
  const changed = await client.userChange(request, { signal });
  if (output === 'json') {
    const shown = made === null ? {} : { secret: made };
    invocation.print(jsonLine({ kind: 'user', ...shown, user: userFields(changed) }));
    return CLI_EXIT.ok;
  }
  printUser(invocation, changed);
  if (made !== null) invocation.print(`secret: ${made}\n`);
  return CLI_EXIT.ok;
}

async function change(
  invocation: Invocation,
  user: string,
  options: UserOptions,
): Promise<CliExit> {
  const { client, signal } = invocation;
  const changes = changesOf(options);
  if (Object.keys(changes).length === 0) {
    throw usageError('There is nothing to set', 'see `mq-raft user set --help`');
  }
  const request = { user, mayCreate: false, ...changes };
  if (!options.dryRun) return printUser(invocation, await client().userChange(request, { signal }));
  const now = await client().userChange({ ...request, isDryRun: true }, { signal });
  const { isEnabled, isSuper } = { ...now, ...changes };
  const steps = [
    ...(isEnabled === now.isEnabled ? [] : [`${isEnabled ? 'enable' : 'disable'} user ${user}`]),
    ...(isSuper === now.isSuper ? [] : [`make ${user} a ${isSuper ? 'super' : 'normal'} user`]),
    ...(options.revokeOld && now.oldSecretUntilMs !== undefined
      ? [`revoke the old secret of ${user}`]
      : []),
  ];
  return printDryRun(invocation, steps.join(' and ') || null);
}

async function printToken(
  { client, note, output, print, signal }: Invocation,
  user: string,
  validForMs = TOKEN_VALIDITY_MS_DEFAULT,
): Promise<CliExit> {
  // Every broker group has the same users, and accepts the tokens of the others.
  const { group } = await client().directory.groupOf(null);
  const issued = await client().askGroup(
    group,
    { kind: 'userToken', user, validForMs },
    { signal },
  );
  const expiresAt = new Date(issued.expiresAtMs).toISOString();
  if (output === 'json')
    print(jsonLine({ kind: 'userToken', user, token: issued.token, expiresAt }));
  else {
    print(`${issued.token}\n`);
    note(`valid until ${expiresAt}`);
  }
  return CLI_EXIT.ok;
}

function changesOf(options: UserOptions): {
  isSuper?: boolean;
  isEnabled?: boolean;
  keepOldMs?: number;
} {
  const keepOldMs = options.revokeOld ? 0 : options.keepOld;
  return {
    ...(keepOldMs !== undefined && { keepOldMs }),
    ...((options.super ?? options.normal) && { isSuper: options.super === true }),
    ...((options.enable ?? options.disable) && { isEnabled: options.enable === true }),
  };
}

async function readSecret({ environment, note }: Invocation, path: string): Promise<string> {
  const file = path === '-' ? null : path;
  const secret = (await readTextInput(environment.input, file, SMALL_FILE_SIZE_BYTES_MAX)).trim();
  if (secret === '') throw usageError(`${path} has no secret`, 'write it into the first line');
  const problem = secretProblem(secret);
  if (problem !== null) throw usageError(`${path} ${problem}`, 'save it as UTF-8');
  if (/[\r\n]/.test(secret)) note(`${path} has several lines: all of them are the secret`);
  return secret;
}

async function showList(invocation: Invocation): Promise<CliExit> {
  const { client, output, paint, print, note, viewing } = invocation;
  const users = await client().users(viewing);
  const hasOld = users.some(({ oldSecretUntilMs }) => oldSecretUntilMs !== undefined);
  const uses = hasOld ? await oldSecretUses(invocation) : [];
  if (output === 'json') {
    const old = hasOld && { oldSecretUses: uses.map(oldSecretUseFields) };
    print(jsonLine({ kind: 'userList', users: users.map(userFields), ...old }));
  } else if (users.length > 0) {
    print(userListText(users, paint));
    for (const line of users.flatMap((user) => oldSecretLines(user, uses))) print(`${line}\n`);
  } else note('no user yet; create one with: mq-raft user add NAME');
  return CLI_EXIT.ok;
}

/** The uses of old secrets on all nodes, most recent first. */
async function oldSecretUses({
  client,
  note,
  signal,
}: Invocation): Promise<readonly NodeOldSecretUse[]> {
  const reports = await accessReports(client(), signal);
  for (const report of reports) {
    const [node, { mode, why }] = [nodeLabel(report), report];
    if (mode === null)
      note(`${node} did not answer, so uses of old secrets there are missing: ${why}`);
  }
  return reports
    .flatMap(({ node, oldSecretUses: uses }) => uses.map((use) => ({ node, ...use })))
    .sort((a, b) => b.lastAtMs - a.lastAtMs);
}

async function deleteUser(
  invocation: Invocation,
  user: string,
  { dryRun }: DryRunFlag,
): Promise<CliExit> {
  const { client, output, print, signal } = invocation;
  if (dryRun) {
    const found = (await client().users({ signal })).find((each) => each.user === user);
    // A deletion is refused where disabling is.
    const disabling = { user, mayCreate: false, isEnabled: false, isDryRun: true };
    if (found?.isSuper) await client().userChange(disabling, { signal });
    return printDryRun(
      invocation,
      found === undefined ? null : `delete user ${user} with ${plural(found.rules.length, 'rule')}`,
    );
  }
  const existed = await client().userDelete(user, { signal });
  const text = existed ? `user ${user} is deleted\n` : `there is no user ${user}\n`;
  print(output === 'json' ? jsonLine({ kind: 'userDeleted', user, existed }) : text);
  return CLI_EXIT.ok;
}
