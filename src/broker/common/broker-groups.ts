/** How the services of one broker group reach the others. */

import { brokerError } from '../../protocol/failures/errors.ts';
import type { AnswerTo, BrokerRequest } from './broker-api.ts';

export interface BrokerGroups {
  /** The broker groups, including this node's, sorted by name. */
  readonly groups: readonly string[];
  /** Asks the name servers again. @returns false while none has answered, so that `groups` may lack some */
  refresh?(): Promise<boolean>;
  /**
   * Only the named broker group answers.
   *
   * @param signal that of the caller whose change is passed on. Without it, retries outlive that caller
   * @throws BrokerError
   */
  ask<R extends BrokerRequest>(
    brokerGroup: string,
    request: R,
    timeoutMs: number,
    signal?: AbortSignal,
  ): Promise<AnswerTo<R>>;
}

export const NO_BROKER_GROUPS: BrokerGroups = {
  groups: [],
  ask: async (brokerGroup) => {
    throw brokerError('groupUnreachable', { brokerGroup });
  },
};
