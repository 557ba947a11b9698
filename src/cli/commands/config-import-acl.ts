/** `mq-raft config import plain_acl.yml`: its accounts become a definitions file. */
import { importPlainAcl } from '../../config/rocketmq/plain-acl.ts';
import { problemsError } from '../definitions/problems.ts';
import { CLI_EXIT, type CliExit } from '../exit-codes.ts';
import { writeUsers } from '../import/users-file.ts';
import type { ImportTarget } from '../imported-files.ts';
import type { Invocation } from '../invocation.ts';

export function importAcl(
  invocation: Invocation,
  { path, source }: { readonly path: string; readonly source: string },
  target: ImportTarget,
): CliExit {
  const imported = importPlainAcl(source);
  if (imported.kind === 'refused')
    throw problemsError(CLI_EXIT.refused, `${path} is not valid`, imported.problems);
  const users = imported.users.map(({ name, secret, isSuper, rules }) => {
    return { name, secret, super: isSuper, rules: rules.map((rule) => ({ ...rule, sources: [] })) };
  });
  return writeUsers(invocation, path, { users, notes: imported.notes }, target);
}
