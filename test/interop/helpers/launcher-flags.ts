/** Tests give a launcher to the Node.js that runs them, which skips the launcher's line for the shell. */
import { readFileSync } from 'node:fs';

/** The flags that the launcher would pass to Node.js if it ran as a command. */
export function nodeFlagsOf(launcher: string): readonly string[] {
  return (
    /^':' \/\/; exec node (.*) "\$0"/m.exec(readFileSync(launcher, 'utf8'))?.[1]?.split(' ') ?? []
  );
}
