/**
 * Selects the cluster for a command. In order of precedence: --endpoints, --namesrv, --context, MQ_RAFT_ENDPOINTS,
 * MQ_RAFT_NAMESRV, MQ_RAFT_CONTEXT, the local cluster of this directory, the current context, the defaults.
 *
 * The local cluster precedes the current context, because the working directory is the more recent choice.
 */

import { oddCharacterIn } from '../../base/odd-characters.ts';
import { PORT_MAX, portIn } from '../../base/port.ts';
import { splitList } from '../../base/split-list.ts';
import { usageError } from './cli-error.ts';
import { type Context, contextNamed, readContexts } from './contexts.ts';
import type { CliEnvironment, Target } from './environment.ts';

const DEFAULT_NAME_SERVERS: readonly string[] = ['127.0.0.1:9876', '127.0.0.1:9877'];

export interface TargetOptions {
  readonly endpoints?: string | undefined;
  readonly namesrv?: string | undefined;
  readonly context?: string | undefined;
}

type World = Pick<CliEnvironment, 'variables' | 'devRecord' | 'files' | 'configDirectory'>;

export interface ChosenTarget {
  readonly target: Target;
  /** Where the choice came from: `--namesrv`, `context prod`, `the cluster in ./.mq-raft`. */
  readonly source: string;
  readonly context: Context | null;
}

export function chosenTarget(options: TargetOptions, world: World): ChosenTarget {
  const given = givenOf(options, world.variables);
  if (given !== null) {
    if (given.kind === 'context') return ofContext(contextNamed(world, given.value));
    const { kind, name, value } = given;
    const addresses = parseAddresses(name, value);
    return { target: { kind, addresses }, source: name, context: null };
  }
  const dev = world.devRecord();
  if (dev !== null) {
    const target = { kind: 'nameServers' as const, addresses: dev.nameServers };
    return { target, source: 'the cluster in ./.mq-raft', context: null };
  }
  const { current } = readContexts(world);
  if (current !== null) return ofContext(contextNamed(world, current));
  const target = { kind: 'nameServers' as const, addresses: DEFAULT_NAME_SERVERS };
  return { target, source: 'the default name servers', context: null };
}

function ofContext(context: Context): ChosenTarget {
  const { kind, addresses, name } = context;
  return { target: { kind, addresses }, source: `context ${name}`, context };
}

/** Advice for when no node is found. */
export function findTodoOf(
  options: TargetOptions,
  world: World & { readonly program: string },
): string {
  const given = givenOf(options, world.variables);
  if (given !== null) return `check that ${given.name} is right and the cluster runs`;
  const dev = world.devRecord();
  if (dev !== null) {
    const state = dev.pid === null ? 'is stopped' : 'does not answer';
    return `the cluster in ./.mq-raft ${state}: start it with \`${world.program} dev\``;
  }
  const { current } = readContexts(world);
  if (current !== null) return `check that context ${current} is right and the cluster runs`;
  return `start a cluster here with \`${world.program} dev\`, or name one with --namesrv host:port`;
}

interface Given {
  readonly name: string;
  readonly kind: Target['kind'] | 'context';
  readonly value: string;
}

function givenOf(options: TargetOptions, variables: CliEnvironment['variables']): Given | null {
  const places: readonly (readonly [string, Given['kind'], string | undefined])[] = [
    ['--endpoints', 'endpoints', options.endpoints],
    ['--namesrv', 'nameServers', options.namesrv],
    ['--context', 'context', options.context],
    ['MQ_RAFT_ENDPOINTS', 'endpoints', variables['MQ_RAFT_ENDPOINTS']],
    ['MQ_RAFT_NAMESRV', 'nameServers', variables['MQ_RAFT_NAMESRV']],
    ['MQ_RAFT_CONTEXT', 'context', variables['MQ_RAFT_CONTEXT']],
  ];
  for (const [name, kind, value] of places) {
    if (value !== undefined && value !== '') return { name, kind, value };
  }
  return null;
}

/** Parses a list of `host:port`. */
export function parseAddresses(name: string, text: string): readonly string[] {
  const addresses = splitList(text);
  if (addresses.length === 0) throw usageError(`${name} names no address`, 'give host:port');
  return addresses.map((address) => parseAddress(name, address));
}

export function parseAddress(name: string, text: string): string {
  const address = text.trim();
  const odd = oddCharacterIn(address);
  if (odd !== null) throw usageError(`${name}: '${address}' has ${odd}`, 'type it again');
  const port = portIn(address) ?? 0;
  if (port >= 1 && port <= PORT_MAX) return address;
  throw usageError(`${name}: '${address}' is not host:port`, 'for example 127.0.0.1:9876');
}
