import { CorruptionError } from '../../base/errors.ts';
import { BrokerError } from './broker-api.ts';

/**
 * This node does not lead, or lost leadership during the call. The error never leaves the broker layer: the gateway retries,
 * here or on another node, until the caller's deadline.
 *
 * The call may or may not have reached the log.
 */
export class LeadershipLost extends Error {
  override readonly name = 'LeadershipLost';
  constructor() {
    super('This node does not lead the broker group');
  }
}

/** What a service may fail with. CorruptionError: a record could not be read here. */
export function isExpected(error: unknown): boolean {
  return (
    error instanceof LeadershipLost ||
    error instanceof BrokerError ||
    error instanceof CorruptionError
  );
}
