import { EXIT_CODE } from '../../base/errors.ts';

/** Exit codes of commands; scripts rely on them. */
export const CLI_EXIT = {
  ok: 0,
  failure: 1,
  usage: 2,
  notFound: 3,
  /** A precondition does not hold; nothing was changed. */
  refused: 4,
  /** Unreachable or out of time. Whether a write took effect is unknown. */
  unknown: 6,
  /** Started, but not finished within --wait; the same command resumes it. */
  pending: 7,
  unhealthy: 8,
  /** The membership or the plan is not the one that was named; nothing was changed. */
  conflict: 9,
  declined: 10,
  /** No leader, or no node reachable; nothing was changed. */
  unavailable: 11,
  /** `prove` has too little evidence for a verdict. */
  inconclusive: 12,
  interrupted: 130,
} as const;
export type CliExit = (typeof CLI_EXIT)[keyof typeof CLI_EXIT];

/** The meaning of each exit code, for help and docs. */
export const EXIT_MEANINGS: readonly (readonly [CliExit, string])[] = [
  [CLI_EXIT.ok, 'done, or nothing to do'],
  [CLI_EXIT.failure, 'failure'],
  [CLI_EXIT.usage, 'wrong usage'],
  [CLI_EXIT.notFound, 'not found'],
  [CLI_EXIT.refused, 'refused by a check; nothing was changed'],
  [CLI_EXIT.unknown, 'unreachable or timed out: whether a write took effect is unknown'],
  [CLI_EXIT.pending, 'started but not finished in time; rerun the command to resume'],
  [CLI_EXIT.unhealthy, 'unhealthy or damaged'],
  [CLI_EXIT.conflict, 'the membership or plan has changed; nothing was changed'],
  [CLI_EXIT.declined, 'declined by the user'],
  [CLI_EXIT.unavailable, 'no leader, or no node reachable; nothing was changed'],
  [CLI_EXIT.inconclusive, 'prove has too little evidence for a verdict'],
  [CLI_EXIT.interrupted, 'interrupted'],
];

const MEANINGS: Readonly<Record<keyof typeof EXIT_CODE, string>> = {
  invariantBroken: 'a bug in mq-raft: an invariant did not hold',
  diskFailed: 'the disk refused a write or a sync',
  badConfiguration: 'the configuration is not valid',
  directoryLocked: 'another process uses its directory',
  logDamaged: 'its log or state is damaged; the next start repairs it if possible',
  identityRefused: 'the directory belongs to another node, broker group or cluster',
  refusedByGroup: 'its broker group refuses it: wiped, an older image of its directory, or removed',
  removedFromGroup: 'it was removed from its broker group: the id is never used again',
  joinRefused:
    'the broker group refused its join: the token, the address or the directory is wrong',
  addressInUse: 'it cannot listen on one of its addresses',
  programTooOld:
    'a newer mq-raft wrote its data, or a running member is too old; nothing is damaged',
  superseded:
    'its broker group has failed over without it, or is lost: keep the directory for `site reconcile`',
  diskDistrusted:
    'its disk failed three times within an hour; it stays down until an operator has checked it',
};

export function exitCodeMeaning(code: number): string {
  if (code === 0) return 'it stopped by itself';
  for (const [reason, meaning] of Object.entries(MEANINGS)) {
    if (EXIT_CODE[reason as keyof typeof EXIT_CODE] === code) return meaning;
  }
  return 'an unexpected exit';
}
