/**
 * Errors as the user sees them: what happened, why, and what to do. Every expected client error is translated here; any
 * other error is a bug.
 */

import { TextFileError } from '../../base/text-file.ts';
import { GroupUnclear } from '../../client/admin-client.ts';
import { NoNodesKnown } from '../../client/node-directory.ts';
import { isReplacement } from '../../client/with-ids.ts';
import { AdminError, type AdminFailureCode } from '../../protocol/admin/admin.ts';
import { BrokerError, type BrokerErrorCode } from '../../protocol/broker-api.ts';
import { hasReason } from '../../protocol/failures/reasons.ts';
import { wrap } from '../output/text.ts';
import { UserFileError } from './environment.ts';
import { CLI_EXIT, type CliExit } from './exit-codes.ts';

export interface ErrorReport {
  readonly exit: CliExit;
  readonly what: string;
  /** null if `what` is enough. */
  readonly why: string | null;
  readonly todo: string | null;
  /** The cause of this refusal usually ends by itself. */
  readonly isTransient?: boolean;
}

export class CliError extends Error implements ErrorReport {
  override readonly name = 'CliError';
  readonly exit: CliExit;
  readonly what: string;
  readonly why: string | null;
  readonly todo: string | null;
  readonly isTransient: boolean;

  constructor(problem: ErrorReport, options?: ErrorOptions) {
    super(problem.what, options);
    this.exit = problem.exit;
    this.what = problem.what;
    this.why = problem.why;
    this.todo = problem.todo;
    this.isTransient = problem.isTransient === true;
  }
}

export function usageError(what: string, todo: string | null = null): CliError {
  return new CliError({ exit: CLI_EXIT.usage, what, why: null, todo });
}

/** Whether a command that waits should try again after this error. */
export function isTransient(report: ErrorReport | null): report is ErrorReport {
  const isUnanswered = report?.exit === CLI_EXIT.unknown || report?.exit === CLI_EXIT.unavailable;
  return isUnanswered || report?.isTransient === true;
}

/** The exit codes which promise that nothing was changed. */
const UNCHANGED_EXITS: readonly CliExit[] = [
  CLI_EXIT.refused,
  CLI_EXIT.conflict,
  CLI_EXIT.declined,
];

/** The error of a later step, as that of the whole command. */
export function afterChanges(report: ErrorReport, changes: readonly string[]): ErrorReport {
  if (changes.length === 0) return report;
  const { exit, what, why, todo } = report;
  const kept = exit === CLI_EXIT.unavailable ? CLI_EXIT.unknown : exit;
  return {
    exit: UNCHANGED_EXITS.includes(exit) ? CLI_EXIT.failure : kept,
    what: what.replace('nothing was changed', 'this step changed nothing'),
    why: [...(why === null ? [] : [why]), ...changes.map((each) => `done before: ${each}`)].join(
      '\n',
    ),
    todo,
    isTransient: report.isTransient === true,
  };
}

/** What the user was doing, for the error message. */
export interface Doing {
  /** `send orders`: the command as it was typed. */
  readonly what: string;
  readonly isWrite: boolean;
  readonly topic?: string;
  readonly hasSeveralGroups?: boolean;
  /** What the user types to start this program. */
  readonly program: string;
  /** Advice if no node is found; it depends on how the cluster was selected. */
  readonly findTodo: string;
}

/** @returns null when the error is none of the expected ones. */
export function errorReportOf(error: unknown, doing: Doing): ErrorReport | null {
  if (error instanceof CliError) return error;
  if (error instanceof NoNodesKnown) {
    return {
      // No request was sent, so nothing can have been written.
      exit: doing.isWrite ? CLI_EXIT.unavailable : CLI_EXIT.unknown,
      what: `${doing.what}: no node was found`,
      why: error.message,
      todo: doing.findTodo,
    };
  }
  if (error instanceof Error && hasNoUsersYet(error)) {
    const what = `${doing.what}: the broker group is not ready`;
    return { exit: CLI_EXIT.refused, what, why: error.message, todo: null, isTransient: true };
  }
  if (error instanceof BrokerError) return reportOfBrokerError(error, doing);
  if (error instanceof UserFileError) {
    return {
      exit: error.cause instanceof TextFileError ? CLI_EXIT.usage : CLI_EXIT.failure,
      what: `${doing.what}: ${error.message}`,
      why: null,
      todo: null,
    };
  }
  return reportOfAdminError(error, doing);
}

export function hasNoUsersYet(error: unknown): boolean {
  return (
    (error instanceof BrokerError || error instanceof AdminError) && hasReason(error, 'noUsersYet')
  );
}

/** Follows the advice for a broker group that has not answered. */
export const LOST_HINT =
  '; if a broker group is permanently lost, see `mq-raft cluster declare-lost`';

const EXIT_OF: Readonly<Partial<Record<BrokerErrorCode, CliExit>>> = {
  topicNotFound: CLI_EXIT.notFound,
  groupNotFound: CLI_EXIT.notFound,
  forbidden: CLI_EXIT.refused,
  unauthenticated: CLI_EXIT.refused,
  busy: CLI_EXIT.refused,
  quotaExceeded: CLI_EXIT.refused,
  diskFull: CLI_EXIT.refused,
  standbyBehind: CLI_EXIT.refused,
  typeNotAccepted: CLI_EXIT.refused,
  unsupported: CLI_EXIT.refused,
  timeout: CLI_EXIT.unknown,
  internal: CLI_EXIT.failure,
};

function reportOfBrokerError(error: BrokerError, doing: Doing): ErrorReport {
  const { code, message } = error;
  const { program } = doing;
  // The remaining codes mean an invalid value, which is a usage error.
  const exit = EXIT_OF[code] ?? CLI_EXIT.usage;
  if (code === 'topicNotFound' && doing.topic !== undefined && !isReplacement(error)) {
    return {
      exit,
      what: `Topic ${doing.topic} does not exist`,
      why: null,
      todo: `${program} topic create ${doing.topic}`,
    };
  }
  if (code === 'timeout') {
    const outcome = doing.isWrite ? 'outcome unknown, no answer in time' : 'no answer in time';
    return {
      exit,
      what: `${doing.what}: ${outcome}`,
      why: message,
      todo: `look at \`${program} status\`${doing.hasSeveralGroups ? LOST_HINT : ''}`,
    };
  }
  if (code === 'unauthenticated') {
    const todo = 'write accessKey and secretKey into a file, and give it with --credentials';
    return { exit, what: `${doing.what}: refused`, why: message, todo };
  }
  if (code === 'busy') {
    const todo = `nothing was stored; try again, and look at \`${program} status\``;
    return { exit, what: `${doing.what}: refused for now`, why: message, todo, isTransient: true };
  }
  if (code === 'quotaExceeded') {
    const todo = `reduce the rate, or see \`${program} quota list\``;
    return { exit, what: `${doing.what}: refused by a quota`, why: message, todo };
  }
  if (code === 'diskFull') {
    const todo = `free space on the disk of the leader: see \`${program} status\``;
    return { exit, what: `${doing.what}: refused, the disk is full`, why: message, todo };
  }
  return { exit, what: `${doing.what}: refused by the broker`, why: message, todo: null };
}

/** @param columns width to wrap at; null: no wrapping, for programs */
export function errorText(
  { exit, isTransient: isPassing, what, why, todo }: ErrorReport,
  columns: number | null,
): string {
  const parts = [
    [isPassing && exit === CLI_EXIT.pending ? 'under way: ' : 'error: ', what],
    ['  why:   ', why],
    ['  to do: ', todo],
  ] as const;
  const lines = parts.flatMap(([label, text]) => {
    if (text === null) return [];
    const broken = text
      .split('\n')
      .flatMap((line) => (columns === null ? [line] : wrap(line, columns - label.length)));
    return broken.map((line, i) => (i === 0 ? label : ' '.repeat(label.length)) + line);
  });
  return `${lines.join('\n')}\n`;
}

/** @returns null if the error is not an admin error */
function reportOfAdminError(error: unknown, doing: Doing): ErrorReport | null {
  if (error instanceof GroupUnclear) {
    const names = error.groups.join(', ');
    return {
      exit: CLI_EXIT.usage,
      what: `${doing.what}: ${error.message}`,
      why: names === '' ? null : `there are ${names}`,
      todo: 'name one with --broker-group',
    };
  }
  if (!(error instanceof AdminError)) return null;
  const { code, message } = error;
  if (code === 'timeout') return reportOfTimeout(message, doing);
  return {
    exit: ADMIN_EXIT_OF[code],
    what: `${doing.what}: ${ADMIN_WHAT_OF[code]}`,
    why: message,
    todo: ADMIN_TODO_OF[code],
    isTransient: code === 'busy' || code === 'underRepair',
  };
}

function reportOfTimeout(message: string, doing: Doing): ErrorReport {
  if (!doing.isWrite) {
    return {
      exit: CLI_EXIT.unknown,
      what: `${doing.what}: no answer in time`,
      why: message,
      todo: 'without a leader, --stale shows the local view of one node',
    };
  }
  return {
    exit: CLI_EXIT.unknown,
    what: `${doing.what}: outcome unknown, no answer in time`,
    why: message,
    todo: 'rerun the command to see the outcome and resume; `mq-raft member list` shows the members',
  };
}

const ADMIN_EXIT_OF: Readonly<Record<AdminFailureCode, CliExit>> = {
  badRequest: CLI_EXIT.usage,
  forbidden: CLI_EXIT.refused,
  unsupported: CLI_EXIT.failure,
  underRepair: CLI_EXIT.refused,
  busy: CLI_EXIT.refused,
  timeout: CLI_EXIT.unknown,
  joinRefused: CLI_EXIT.refused,
  internal: CLI_EXIT.failure,
};

const ADMIN_WHAT_OF: Readonly<Record<AdminFailureCode, string>> = {
  badRequest: 'invalid request',
  forbidden: 'permission denied',
  unsupported: 'not supported by the broker group',
  underRepair: 'the node is repairing its log',
  busy: 'refused for now',
  timeout: 'no answer in time',
  joinRefused: 'the broker group refused the join',
  internal: 'internal error on the node',
};

const ADMIN_TODO_OF: Readonly<Record<AdminFailureCode, string | null>> = {
  badRequest: null,
  forbidden: null,
  unsupported: 'upgrade the nodes that run an older version',
  underRepair: '`mq-raft node status` shows the progress',
  busy: 'try again',
  timeout: null,
  joinRefused: null,
  internal: 'see the log of the node',
};
