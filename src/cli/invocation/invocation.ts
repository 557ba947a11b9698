/** One run of a command: turns the global options into clients, output and settings. */

import type { Command } from 'commander';
import {
  ambiguityOf,
  parseDuration,
  parseNumber,
  parseSize,
  parseTime,
} from '../../base/quantities.ts';
import type { AdminClient } from '../../client/admin-client.ts';
import type { OnLackingGroup, OnSilentGroup } from '../../client/every-group.ts';
import type { MqClient } from '../../client/mq-client.ts';
import type { CallOptions } from '../../client/routing-client.ts';
import { type Paint, paintFor, wrap } from '../output/text.ts';
import { type Doing, errorReportOf, hasNoUsersYet, usageError } from './cli-error.ts';
import { shellWord } from './command-words.ts';
import type { Context } from './contexts.ts';
import {
  type CredentialFlags,
  chosenCredentials,
  followingKeyFile,
  type Identity,
} from './credentials.ts';
import type { CliEnvironment, Output, TlsChoice } from './environment.ts';
import { CLI_EXIT, type CliExit } from './exit-codes.ts';
import { type ChosenTarget, chosenTarget } from './target.ts';
import { chosenTls, type TlsFlags } from './tls-choice.ts';

const DEFAULT_TIMEOUT_MS = 5_000;
/** A change of the group takes several entries, and may span an election. */
const ADMIN_TIMEOUT_MS = 15_000;

const UNCONFIRMED_WARNING =
  'warning: the broker group has no leader; these results come from one node and may be incomplete';

export interface GroupFailure {
  readonly exit: CliExit;
  readonly why: string;
  /** The broker group is new, and has not copied the cluster's users yet. */
  readonly isJoining?: boolean;
}

export interface Invocation {
  readonly environment: CliEnvironment;
  readonly output: 'table' | 'json';
  /** Styles text for stdout. */
  readonly paint: Paint;
  readonly timeoutMs: number;
  /** Whether the user gave --timeout. */
  readonly hasTimeout: boolean;
  readonly signal: AbortSignal;
  /** The selected context; null if the cluster was chosen another way. */
  readonly context: Context | null;
  /** null if requests are not signed. */
  readonly credentials: Identity | null;
  /** The authority that the command trusts; null: it uses plain text, or public authorities. */
  readonly caPath: string | null;
  /**
   * The flags by which this command reached a secured cluster, each with a leading space. Appended to suggested
   * commands, which would otherwise be refused or go to another cluster.
   */
  readonly targetFlags: string;
  /** Which cluster, in words: `context prod`. */
  readonly where: string;
  /** Empty if the cluster was selected by node addresses. */
  readonly nameServers: readonly string[];
  /** Broker group of commands that work on one group of several. */
  readonly brokerGroup: { readonly brokerGroup?: string };
  /** Opened when first asked for, closed at the end of the command. */
  client(): MqClient;
  admin(): AdminClient;
  /** Options for reads that a node without a leader may answer. The first such answer prints a warning. */
  readonly reading: CallOptions;
  /** Whether a node without a leader has answered, so that the results may be incomplete. */
  isUnconfirmed(): boolean;
  /** Options for reads that only show something, and can do without some broker groups. They follow `--broker-group`. */
  readonly viewing: CallOptions;
  /** The broker groups that the result lacks, with the cause. The command then ends with an error (silent-groups.ts). */
  readonly silentGroups: Map<string, GroupFailure>;
  /** Whether a read for the whole cluster went only to the nodes that were given by address. */
  sawOneGroup(): boolean;
  /** Options for a request that needs every broker group. With node addresses it reaches one, which is then reported. */
  readonly everywhere: CallOptions;
  /** Warns that a broker group has not confirmed a change which the catalogue has committed. A revocation then fails. */
  readonly noteLacking: OnLackingGroup;
  /** What a command of several steps has changed so far. A later error lists it, and promises no unchanged cluster. */
  readonly changesMade: string[];
  /** What the command is doing, for error messages. */
  doing(): Doing;
  print(text: string): void;
  note(text: string): void;
}

/**
 * What a command may have done if it ends before its answer. `change` is a change of the group, which is safe to
 * repeat.
 */
export type Effect = 'none' | 'write' | 'change';

/** Runs a command's action with an invocation built from its options. */
export type Run = (
  command: Command,
  work: (invocation: Invocation) => Promise<number>,
  effect?: Effect,
) => Promise<void>;

export type OutputForm = Invocation['output'] | 'csv';

export interface GlobalOptions extends TlsFlags, CredentialFlags {
  readonly output: OutputForm;
  readonly namesrv?: string;
  readonly endpoints?: string;
  readonly timeout?: number;
  readonly context?: string;
  /** The broker group, for commands that address one. */
  readonly group?: string;
  /** Name servers to ask in place of the chosen addresses. The context's other choices stay. */
  readonly instead?: readonly string[];
}

/** @returns the invocation and the function that closes it */
export function openInvocation(
  options: GlobalOptions,
  environment: CliEnvironment,
  doing: () => Doing,
): { readonly invocation: Invocation; readonly close: () => void } {
  const timeoutMs = options.timeout ?? DEFAULT_TIMEOUT_MS;
  let client: MqClient | null = null;
  let admin: AdminClient | null = null;
  let reach: Reach | null = null;
  const brokerGroup = options.group === undefined ? {} : { brokerGroup: options.group };
  const doingNow = () => ({ ...doing(), hasSeveralGroups: client?.directory.hasSeveral === true });
  const gaps = gapsOf({ signal: environment.interrupted, brokerGroup, doing: doingNow }, (text) =>
    invocation.note(text),
  );
  // Resolved lazily, so that an offline command does not fail on an invalid address.
  const target = (): Reach => {
    reach ??= reachOf(options, environment, invocation.note);
    return reach;
  };
  const invocation: Invocation = {
    environment,
    get context() {
      return target().context;
    },
    get credentials() {
      return target().credentials;
    },
    get caPath() {
      return target().tls?.caPath ?? null;
    },
    get targetFlags() {
      const { tls, credentials } = target();
      return tls === null && credentials === null ? '' : targetFlagsOf(options);
    },
    get where() {
      return target().source;
    },
    get nameServers() {
      const { kind, addresses } = target().target;
      return kind === 'nameServers' ? addresses : [];
    },
    output: options.output === 'json' ? 'json' : 'table',
    paint: paintFor(environment.stdout, environment.variables),
    timeoutMs,
    hasTimeout: options.timeout !== undefined,
    ...gaps,
    changesMade: [...(environment.changesMade ?? [])],
    client: () => {
      client ??= environment.openClient(target().target, timeoutMs);
      client.onLackingGroup = invocation.noteLacking;
      return client;
    },
    admin: () => {
      const adminTimeoutMs = options.timeout ?? ADMIN_TIMEOUT_MS;
      const group = options.group ?? null;
      admin ??= environment.openAdmin(target().target, adminTimeoutMs, group);
      return admin;
    },
    print: (text) => environment.stdout.write(text),
    note: (text) => environment.stderr.write(`${brokenFor(environment.stderr, text)}\n`),
  };
  return { invocation, close };

  function close(): void {
    client?.close();
    admin?.close();
  }
}

/** Read options that accept incomplete answers, and the record of those that came. */
function gapsOf(
  given: Pick<Invocation, 'signal' | 'brokerGroup' | 'doing'>,
  note: Invocation['note'],
) {
  const { signal, doing } = given;
  const silentGroups = new Map<string, GroupFailure>();
  let isUnconfirmed = false;
  let sawOneGroup = false;
  const onOneGroup = (): void => {
    sawOneGroup = true;
  };
  const onUnconfirmed = (): void => {
    if (!isUnconfirmed) note(UNCONFIRMED_WARNING);
    isUnconfirmed = true;
  };
  const onSilentGroup: OnSilentGroup = (brokerGroup, error) => {
    // The broker group has answered, and asking again cannot help before its upgrade.
    if (error.code === 'unsupported') throw error;
    const exit = errorReportOf(error, doing())?.exit ?? CLI_EXIT.failure;
    silentGroups.set(brokerGroup, { exit, why: error.message, isJoining: hasNoUsersYet(error) });
  };
  const lacking = new Set<string>();
  const noteLacking: OnLackingGroup = (brokerGroup, { message }, isRevocation) => {
    if (isRevocation) {
      const why = `it may honour the revoked right until it has copied the catalogue, at most for catalogue-silence-seconds: ${message}`;
      silentGroups.set(brokerGroup, { exit: CLI_EXIT.pending, why });
    } else if (!lacking.has(brokerGroup))
      note(
        `warning: broker group ${brokerGroup} has not confirmed the change, and may lack it until it has copied the catalogue: ${message}`,
      );
    lacking.add(brokerGroup);
  };
  return {
    ...given,
    noteLacking,
    reading: { signal, onUnconfirmed },
    isUnconfirmed: () => isUnconfirmed,
    sawOneGroup: () => sawOneGroup,
    everywhere: { signal, onOneGroup },
    viewing: { signal, onSilentGroup, onOneGroup, ...given.brokerGroup },
    silentGroups,
  };
}

interface Reach extends ChosenTarget {
  readonly tls: TlsChoice | null;
  readonly credentials: Identity | null;
}

/** Also configures TLS and request signing in the environment. */
function reachOf(
  options: GlobalOptions,
  environment: CliEnvironment,
  note: Invocation['note'],
): Reach {
  const chosen = chosenTarget(options, environment);
  const tls = chosenTls(options, environment.variables, chosen.context?.tls ?? null);
  const ofContext = chosen.context?.credentials ?? null;
  const credentials = chosenCredentials(options, environment, ofContext, note);
  if (credentials !== null && 'certificatePath' in credentials) {
    environment.connectWithTls({ caPath: tls?.caPath ?? null, ...credentials });
  } else {
    if (tls !== null) environment.connectWithTls(tls);
    if (credentials !== null)
      environment.signAs(
        'keyPath' in credentials ? followingKeyFile(credentials, environment) : credentials,
      );
  }
  const { instead: addresses } = options;
  const target =
    addresses === undefined ? chosen.target : ({ kind: 'nameServers', addresses } as const);
  return { ...chosen, target, tls, credentials };
}

function targetFlagsOf(options: GlobalOptions): string {
  const given = (['context', 'namesrv', 'endpoints', 'ca', 'credentials'] as const).map((name) => {
    const value = options[name];
    return value === undefined ? '' : ` --${name} ${shellWord(value)}`;
  });
  return given.join('') + (options.tls === true ? ' --tls' : '');
}

/** The flag for suggested commands about the same broker group, with a leading space; empty if no group is named. */
export function groupFlag({ brokerGroup: { brokerGroup } }: Invocation): string {
  return brokerGroup === undefined ? '' : ` --broker-group ${shellWord(brokerGroup)}`;
}

/** Wraps text on a terminal only; elsewhere a program may read it line by line. */
export function brokenFor({ isTty, columns }: Output, text: string): string {
  if (!isTty) return text;
  return text
    .split('\n')
    .flatMap((line) => (line.length <= columns ? [line] : hanging(line, columns)))
    .join('\n');
}

const HANGING = '  ';

function hanging(line: string, columns: number): readonly string[] {
  return wrap(line, columns - HANGING.length).map((part, i) => (i === 0 ? part : HANGING + part));
}

const DURATION_MS_MAX = 24 * 3600 * 1000;

/** `500ms`, `5s`, `1h30m`; a plain number is seconds. */
export function parseDurationMs(text: string): number {
  // Within a day, M can only mean minutes.
  const ms = parseDuration(text.toLowerCase(), 1000);
  if (ms !== null && ms > 0 && ms <= DURATION_MS_MAX) return ms;
  throw usageError(`'${text}' is not a duration`, 'for example 500ms, 5s or 1h30m, a day at most');
}

/** The lifetime of a token or certificate. A bare number is refused: it could mean seconds or days. */
export function parseValidityMs(msMax: number, option = '--valid-for'): (text: string) => number {
  return (text) => {
    const ms = /[a-z]/i.test(text) ? parseDuration(text, 1) : null;
    if (ms !== null && ms >= 1_000 && ms <= msMax) return Math.round(ms);
    throw usageError(
      `${option} '${text}' is not a duration from 1s to ${msMax / DURATION_MS_MAX}d`,
      ambiguityOf(text, 'duration') ?? 'write it with a unit, as in 8h or 90d',
    );
  };
}

export function parseCount(option: string, min: number, max: number): (text: string) => number {
  return (text) => {
    const count = parseNumber(text);
    if (count !== null && count >= min && count <= max) return count;
    throw usageError(
      `${option} '${text}' is not a whole number from ${min} to ${max}`,
      ambiguityOf(text, 'amount'),
    );
  };
}

export function parseSizeBytes(option: string, min: number, max: number): (text: string) => number {
  return (text) => {
    const bytes = parseSize(text);
    if (bytes !== null && bytes >= min && bytes <= max) return bytes;
    throw usageError(
      `${option} '${text}' is not a size from ${min} to ${max} bytes`,
      ambiguityOf(text, 'amount') ?? 'for example 512, 1k or 2MiB',
    );
  };
}

/** Parses a date, or a date and time; UTC without a time zone. */
export function parseTimeMs(option: string): (text: string) => number {
  return (text) => {
    const atMs = parseTime(text);
    if (atMs !== null) return atMs;
    throw usageError(`${option} '${text}' is not a time`, 'for example 2026-11-20T10:03:00Z');
  };
}
