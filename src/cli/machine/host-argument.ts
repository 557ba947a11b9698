/** A machine on the command line. */
import type { Command } from 'commander';
import { usageError } from '../invocation/cli-error.ts';

export function hostArgument(command: Command): Command {
  return command.argument('<host>', 'as in the raft addresses of its brokers', parseMachine);
}

/** Gives the form of `machineOf`, in which an IPv6 address has brackets. */
export function parseMachine(text: string): string {
  const isBareIpv6 = /^[0-9a-f]*:[0-9a-f]*:[0-9a-f:.]*$/i.test(text);
  if (!isBareIpv6 && !/^(\w[\w.-]*|\[[0-9a-f:.]+\])$/i.test(text))
    throw usageError(`'${text}' is not a machine`, 'give a host name or address, without a port');
  return (isBareIpv6 ? `[${text}]` : text).toLowerCase();
}
