/** `mq-raft config import plain_acl.yml`: a definitions file with the users, and a private file for each secret. */
import { basename, dirname, join } from 'node:path';
import { importPlainAcl } from '../../config/rocketmq/plain-acl.ts';
import { type Entry, normalizedRules, ruleText } from '../definitions/model.ts';
import { problemsError } from '../definitions/problems.ts';
import { CLI_EXIT, type CliExit } from '../exit-codes.ts';
import { type ImportTarget, writeImported } from '../imported-files.ts';
import type { Invocation } from '../invocation.ts';
import { definitionsYaml } from '../render/definitions.ts';
import { jsonLine } from '../render/json.ts';
import { printable } from '../render/text.ts';

export function importAcl(
  { environment, output, print, note }: Invocation,
  { path, source }: { readonly path: string; readonly source: string },
  target: ImportTarget,
): CliExit {
  const imported = importPlainAcl(source);
  if (imported.kind === 'refused')
    throw problemsError(CLI_EXIT.refused, `${path} is not valid`, imported.problems);
  const to = target.out ?? 'users.yaml';
  const folder = `${basename(to).replace(/\.ya?ml$/, '')}.secrets`;
  const lowerNames = imported.users.map(({ name }) => name.toLowerCase());
  const planned = imported.users.map(({ name, secret, isSuper, rules }, i) => {
    // Some file systems do not tell Shop from shop.
    const suffix = lowerNames.indexOf(name.toLowerCase()) === i ? '' : `+${i}`;
    const secretFile = `${folder}/${name}${suffix}.secret`;
    const own = normalizedRules(rules.map((rule) => ({ ...rule, sources: [] })));
    const user = { name, super: isSuper, secretFile, rules: own } satisfies Entry<'users'>;
    return {
      user,
      file: { path: join(dirname(to), secretFile), text: `${secret}\n`, isSecret: true },
    };
  });
  const users = planned.map(({ user }) => user);
  const text = `# Made from ${JSON.stringify(path)}\n${definitionsYaml({ users })}`;
  const files = [...planned.map(({ file }) => file), { path: to, text, isSecret: false }];
  const isWritten = writeImported(environment, files, target);
  const { notes } = imported;
  if (output === 'json') {
    print(jsonLine({ kind: 'aclImport', path: to, isWritten, users, notes }));
    return CLI_EXIT.ok;
  }
  for (const { name, super: isSuper, rules } of isWritten ? users : []) {
    const lines = isSuper ? ['super user'] : rules.map(ruleText);
    print(
      `${name}\n${(lines.length > 0 ? lines : ['no permissions']).map((line) => `  ${line}\n`).join('')}`,
    );
  }
  print(isWritten ? `\n${to} is written, and the secrets to ${join(dirname(to), folder)}\n` : text);
  for (const each of notes) note(printable(each));
  if (isWritten)
    note(`look at it, then: mq-raft definitions apply ${to} --credentials CLUSTER_KEY_FILE`);
  return CLI_EXIT.ok;
}
