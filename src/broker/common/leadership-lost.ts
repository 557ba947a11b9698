import { CorruptionError } from '../../base/errors.ts';
import { BrokerError } from './broker-api.ts';

/**
 * The broker could not finish here because this node does not lead (any more). Never leaves the
 * broker layer: the gateway asks again, here or elsewhere, until the caller's deadline.
 *
 * Whether the effect of the call is in the log is open; every request can be asked again safely.
 */
export class LeadershipLost extends Error {
  override readonly name = 'LeadershipLost';
  constructor() {
    super('This node does not lead the group');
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
