/** Writes imported users as a definitions file, and a private file for each secret. */
import { basename, dirname, join } from 'node:path';
import { definitionsYaml } from '../definitions/definitions-output.ts';
import { type Entry, normalizedRules, type Rule, ruleText } from '../definitions/model.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import { type ImportTarget, writeImported } from '../invocation/imported-files.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { jsonLine } from '../output/json.ts';
import { printable } from '../output/text.ts';

export interface UserWithSecret {
  readonly name: string;
  readonly secret: string;
  readonly super: boolean;
  readonly enabled?: boolean;
  readonly rules: readonly Rule[];
}

export interface ImportedUsers {
  readonly users: readonly UserWithSecret[];
  /** What will work differently. */
  readonly notes: readonly string[];
}

export function writeUsers(
  { environment, output, print, note }: Invocation,
  origin: string,
  { users: imported, notes }: ImportedUsers,
  target: ImportTarget,
): CliExit {
  const to = target.out ?? 'users.yaml';
  const folder = `${basename(to).replace(/\.ya?ml$/, '')}.secrets`;
  const lowerNames = imported.map(({ name }) => name.toLowerCase());
  const planned = imported.map(({ secret, rules, ...settings }, i) => {
    const { name } = settings;
    // Some file systems do not tell Shop from shop.
    const suffix = lowerNames.indexOf(name.toLowerCase()) === i ? '' : `+${i}`;
    const secretFile = `${folder}/${name}${suffix}.secret`;
    const user = {
      ...settings,
      secretFile,
      rules: normalizedRules(rules),
    } satisfies Entry<'users'>;
    return {
      user,
      file: { path: join(dirname(to), secretFile), text: `${secret}\n`, isSecret: true },
    };
  });
  const users = planned.map(({ user }) => user);
  const text = `# Made from ${JSON.stringify(origin)}\n${definitionsYaml({ users })}`;
  const files = [...planned.map(({ file }) => file), { path: to, text, isSecret: false }];
  const isWritten = writeImported(environment, files, target);
  if (output === 'json') {
    print(jsonLine({ kind: 'aclImport', path: to, isWritten, users, notes }));
    return CLI_EXIT.ok;
  }
  for (const { name, super: isSuper, enabled, rules } of isWritten ? users : []) {
    const lines = isSuper ? ['super user'] : rules.map(ruleText);
    print(
      `${name}${enabled === false ? ' (disabled)' : ''}\n${(lines.length > 0 ? lines : ['no permissions']).map((line) => `  ${line}\n`).join('')}`,
    );
  }
  print(isWritten ? `\n${to} is written, and the secrets to ${join(dirname(to), folder)}\n` : text);
  for (const each of notes) note(printable(each));
  if (isWritten)
    note(`review it, then: mq-raft definitions apply ${to} --credentials CLUSTER_KEY_FILE`);
  return CLI_EXIT.ok;
}
