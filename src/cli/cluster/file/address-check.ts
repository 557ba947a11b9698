/**
 * Checks that nothing runs where a cluster or a broker group is about to be created. A secured cluster answers no request
 * of a command that lacks its authority, so only a plain connection can tell it from an empty machine.
 */
import { CliError } from '../../invocation/cli-error.ts';
import { readContexts } from '../../invocation/contexts.ts';
import { CLI_EXIT } from '../../invocation/exit-codes.ts';
import type { Invocation } from '../../invocation/invocation.ts';

type Port = 'open' | 'closed' | 'unreachable';

/** @param subject what would be created, in words @throws CliError if a server listens at one of the addresses */
export async function requireVacant(
  invocation: Invocation,
  subject: string,
  addresses: readonly string[],
): Promise<void> {
  const ports = await Promise.all(addresses.map((address) => probe(invocation, address)));
  invocation.signal.throwIfAborted();
  const having = (port: Port) => addresses.filter((_, at) => ports[at] === port);
  const [open, unreachable] = [having('open'), having('unreachable')];
  if (open.length > 0) {
    const known = readContexts(invocation.environment).contexts.find((context) =>
      context.addresses.some((each) => open.includes(each)),
    );
    throw new CliError({
      exit: CLI_EXIT.refused,
      what: `cluster apply: cannot create ${subject}; nothing was changed`,
      why: `servers already run at ${open.join(', ')}`,
      todo: known
        ? `they belong to context ${known.name}: correct the cluster name in the file, or give --context ${known.name}`
        : 'check the names and addresses in the file. To change a running cluster, give --cluster-dir, the directory that was written when it was created',
    });
  }
  if (unreachable.length > 0)
    invocation.note(
      `warning: cannot reach ${unreachable.join(', ')}. Make sure that no cluster runs there.`,
    );
}

export function probe({ environment, timeoutMs }: Invocation, address: string): Promise<Port> {
  return new Promise((resolve) => {
    const stream = environment.openStream(address, null);
    const end = (port: Port): void => {
      timer.cancel();
      stream.destroy();
      resolve(port);
    };
    const timer = environment.clock.setTimer(timeoutMs, () => end('unreachable'));
    stream.once('connect', () => end('open'));
    stream.on('error', (error) =>
      end('code' in error && error.code === 'ECONNREFUSED' ? 'closed' : 'unreachable'),
    );
  });
}
