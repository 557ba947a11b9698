/** Failures of calls that got no answer, and nodes that cannot serve. reasons.ts explains the form. */
export const CALLS = {
  unstorable: ['badRequest', 'Cannot store {command}: {why}.'],
  logBusy: [
    'busy',
    'The log has reached its limit of uncommitted bytes. Reduce the send rate, or try again in a moment.',
  ],
  entryTooLarge: [
    'badRequest',
    'The request needs {sizeBytes} bytes of log, more than one entry holds. Split it into smaller requests.',
  ],
  groupSilent: [
    'timeout',
    'Broker group {brokerGroup} does not answer (if it is gone for good, see `mq-raft cluster declare-lost`): <why>',
  ],
  messageDamaged: [
    'internal',
    'The message is damaged on the disk of this node, and not repaired yet. Repeat the request; if it keeps failing, run mq-raft status.',
  ],
  noLeader: [
    'timeout',
    'The broker group had no leader before the deadline. No data was lost; repeat the request.',
  ],
  leaderChanged: [
    'timeout',
    'The leader changed or fell silent during {request}. Whether it took effect is unknown: check before you retry.',
  ],
  groupTimedOut: [
    'timeout',
    'The broker group did not answer in time: no majority, or too much load. Whether a write took effect is unknown; repeat it with the same message id.',
  ],
  callerGone: ['timeout', 'The caller disconnected before the answer.'],
  shuttingDown: ['timeout', 'This node is shutting down. Try another node.'],
  noSuchBrokerGroup: ['badRequest', 'There is no broker group {brokerGroup}.'],
  leaderless: ['timeout', 'The broker group has no leader.'],
  leaderDiskFull: [
    'diskFull',
    'The disk of the leader is full: {freeBytes} of {totalBytes} bytes are free, and the last {reserveBytes} are kept for acknowledgements and the log itself. Nothing was stored. Free space on its disk, or make it larger; sends resume within a second, without a restart.<explanation>',
  ],
  featureLevel: [
    'unsupported',
    'Not yet available: the broker group has not raised its feature level. `mq-raft cluster features` names the nodes that need an upgrade.',
  ],
  secondSiteMissing: ['busy', '<why>'],
  leaderTooOld: [
    'unsupported',
    'Node "{leader}" leads, and its version of mq-raft does not know "{request}". Upgrade that node.',
  ],
  noNodesKnown: ['timeout', '{why}'],
  outcomeUnknown: [
    'timeout',
    '{request}: No answer came, and whether it took effect is unknown: check before you retry.',
  ],
  noAnswer: [
    'timeout',
    'No answer to {request} within {timeoutMs} ms after {attemptCount} attempts',
  ],
  /** If none of the attempts timed out, this failure and the next take the class of their attempts. */
  attemptsFailed: [
    'timeout',
    'No answer to {request} within {timeoutMs} ms after {attemptCount} attempts; <attempts>',
  ],
  adminAttemptsFailed: ['timeout', 'No answer within {timeoutMs} ms; <attempts>'],
  nodeRemoved: ['timeout', 'This node was removed from its broker group. Try another node.'],
  leaderWaitersMax: [
    'busy',
    'The broker group has no leader and {count} calls wait for one; the limit is {countMax}. Try again in a moment.',
  ],
  secondSiteLost: ['timeout', '<why>'],
  wrongAnswer: ['internal', 'The leader answered {answer} to {request}.'],
  groupUnreachable: ['timeout', 'This node cannot reach broker group {brokerGroup} yet.'],
  numberOutOfRange: ['badRequest', 'A number of the request is negative or too large ({given}).'],
  callerGaveUp: ['timeout', 'The caller has given up.'],
  readsWaitingMax: [
    'busy',
    'Too many reads are waiting for the broker group. Try again in a moment.',
  ],
  expansionBusy: [
    'busy',
    '{sizeBytes} bytes of compressed bodies wait to be expanded on this node; the limit is {sizeBytesMax}. Try again later.',
  ],
  expansionFailed: ['internal', 'The thread that expands bodies has failed.'],
  nodeTooOld: [
    'unsupported',
    '{address} runs an older mq-raft, which does not support this request. Upgrade it.',
  ],
} as const;
