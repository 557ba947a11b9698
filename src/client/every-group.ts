/** Asks several broker groups and merges their answers, for requests that declare `routeBy: 'everyGroup'`. */
import { assert } from '../base/assert.ts';
import {
  type AnswerTo,
  BrokerError,
  type BrokerRequest,
  type BrokerResponse,
} from '../protocol/broker-api.ts';
import {
  BROKER_CALLS,
  checkedAnswer,
  withNamedHandles,
} from '../protocol/requests/broker-requests.ts';

/** An item with the broker group that has it. Absent: the cluster has one group. */
export type Located<Item> = Item & { readonly brokerGroup?: string };

/** The broker group does not have the topic or consumer group, and is left out of the merged answer. */
export function isAbsence({ code }: BrokerError): boolean {
  return code === 'topicNotFound' || code === 'groupNotFound';
}

/** @throws BrokerError of the first broker group that fails; changes in the others are not undone */
export async function askEvery<R extends BrokerRequest>(
  brokerGroups: readonly string[],
  request: R,
  ask: (brokerGroup: string) => Promise<BrokerResponse>,
): Promise<AnswerTo<R>> {
  const { merge, locate } = BROKER_CALLS.formOf(request).routing;
  assert(merge !== undefined, 'a request to every group declares its merge');
  const absences: BrokerError[] = [];
  const parts = await Promise.all(
    brokerGroups.map(async (brokerGroup): Promise<readonly BrokerResponse[]> => {
      try {
        const part = withNamedHandles(request, await ask(brokerGroup), brokerGroup);
        return [locate?.(part, (items) => items.map((item) => ({ ...item, brokerGroup }))) ?? part];
      } catch (error) {
        if (!(error instanceof BrokerError)) throw error;
        if (!isAbsence(error)) {
          throw new BrokerError(error.code, `Broker group ${brokerGroup}: ${error.message}`);
        }
        absences.push(error);
        return [];
      }
    }),
  );
  const [first, ...others] = parts.flat();
  if (first !== undefined) return checkedAnswer(request, others.reduce(merge, first));
  const [absence] = absences;
  assert(absence !== undefined, 'a group answers or fails');
  throw absence;
}
