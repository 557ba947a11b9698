/**
 * Errors that are not bugs (for bugs, see InvariantError in assert.ts). Operators and supervisors rely on the exit
 * codes.
 */

/** Exit codes of the server processes. 70 is an InvariantError. */
export const EXIT_CODE = {
  invariantBroken: 70,
  /** A write or sync of the log or superblock failed, so the page cache cannot be trusted (hazard H2). */
  diskFailed: 74,
  badConfiguration: 78,
  directoryLocked: 75,
  /** The log has damage that recovery cannot attribute to a crash. */
  logDamaged: 76,
  /** The stored identity or vote is invalid, or belongs to another node, group or cluster. */
  identityRefused: 77,
  addressInUse: 79,
  /** A majority of the group does not recognise this node's directory, or reports the node as removed. */
  refusedByGroup: 80,
  /** The node was removed from its group. Its id is never reused, so a restart does not help. */
  removedFromGroup: 82,
  /** The group refused the new node: the token, the address or the directory is wrong. */
  joinRefused: 83,
  /** The disk failed three times within an hour. Starts are refused until an operator clears the record (H2). */
  diskDistrusted: 81,
  /** A newer version wrote the log or the state, or a member's version is too old for this one. Nothing is damaged. */
  programTooOld: 84,
  /** The node's broker group has failed over to another site. The directory may hold data that the other site lacks. */
  superseded: 85,
} as const;
export type FatalReason = keyof typeof EXIT_CODE;

/** A failure of the environment. The process prints the message and exits with the reason's code. */
export class FatalError extends Error {
  override readonly name = 'FatalError';
  readonly reason: FatalReason;
  constructor(reason: FatalReason, message: string, options?: ErrorOptions) {
    super(message, options);
    this.reason = reason;
  }
}

/** Bytes that fail validation. Recovery or the caller handles it; it is never ignored. */
export class CorruptionError extends Error {
  override readonly name = 'CorruptionError';
}

/** A record has a number beyond the safe integers, or lacks a required field. */
export class BadField extends CorruptionError {}
