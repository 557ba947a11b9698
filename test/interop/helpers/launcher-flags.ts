/** Tests give a launcher to the Node.js that runs them, which skips the launcher's line for the shell. */
import { readFileSync } from 'node:fs';

/** The flags that the launcher would pass to Node.js if it ran as a command. */
export function nodeFlagsOf(launcher: string): readonly string[] {
  const line = /^':' \/\/;.*/m.exec(readFileSync(launcher, 'utf8'))?.[0] ?? '';
  const [, version = '?', own = ''] = / in (v\d+\.)\*\) own=(\S+);;/.exec(line) ?? [];
  const common = line.slice(line.indexOf('exec node')).match(/--\S+/g) ?? [];
  return process.version.startsWith(version) ? [own, ...common] : common;
}
