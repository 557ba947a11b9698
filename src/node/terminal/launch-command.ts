/** The command that started this program, so that hints can be pasted as they are. */
import { basename, delimiter, dirname, relative } from 'node:path';

/** @param script absolute path of the program, links not followed */
export function startedAs(
  script: string,
  workingDirectory: string,
  variables: Readonly<Record<string, string | undefined>>,
): string {
  const folder = dirname(script);
  // Pasted in another folder, a plain npx would run whatever the registry has under this name.
  const isByNpx = variables['npm_command'] === 'exec' || folder.endsWith('node_modules/.bin');
  if (isByNpx) return 'npx --no-install mq-raft';
  const name = basename(script);
  const isOnPath = (variables['PATH'] ?? '').split(delimiter).includes(folder);
  if (isOnPath && !name.endsWith('.js')) return name;
  const path = relative(workingDirectory, script);
  const shown = path.startsWith('..') ? script : path;
  return `node ${shown.includes(' ') ? `'${shown}'` : shown}`;
}
