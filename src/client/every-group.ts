/** Asks several broker groups and merges their answers, for requests that declare `routeBy: 'everyGroup'`. */

import { assert } from '../base/assert.ts';
import { mapBounded } from '../base/map-bounded.ts';
import {
  type AnswerTo,
  BrokerError,
  type BrokerRequest,
  type BrokerResponse,
} from '../protocol/broker-api.ts';
import { brokerError } from '../protocol/failures/errors.ts';
import {
  BROKER_CALLS,
  catalogueItemsOf,
  checkedAnswer,
  withNamedHandles,
} from '../protocol/requests/broker-requests.ts';
import { GROUPS_AT_ONCE_MAX } from './limits.ts';
import { NoNodesKnown } from './node-directory.ts';

/** An item with the broker group that has it. Absent: the cluster has one group. */
export type Located<Item> = Item & { readonly brokerGroup?: string };

/** Called for a broker group whose part is missing from an answer. */
export type OnSilentGroup = (brokerGroup: string, error: BrokerError) => void;

const REFUSING_CODES: readonly BrokerError['code'][] = ['badRequest', 'forbidden'];

/** Whether the broker group lacks the topic or consumer group. Such a group is left out of the merged answer. */
function isAbsence({ code }: BrokerError): boolean {
  return code === 'topicNotFound' || code === 'groupNotFound';
}

/**
 * Returns at least one answer, in the order of the groups. Changes in some groups are not undone when another fails.
 *
 * @param onSilentGroup allows a partial result. Absent: a group that fails ends the call
 * @throws BrokerError an absence only if every group reports one
 */
export async function partsOf<Part>(
  brokerGroups: readonly string[],
  ask: (brokerGroup: string) => Promise<Part>,
  onSilentGroup?: OnSilentGroup,
): Promise<readonly [Part, ...Part[]]> {
  const errors = new Map<string, BrokerError>();
  const parts = await mapBounded(
    brokerGroups,
    GROUPS_AT_ONCE_MAX,
    async (brokerGroup): Promise<readonly Part[]> => {
      try {
        return [await ask(brokerGroup)];
      } catch (thrown) {
        const error =
          thrown instanceof NoNodesKnown
            ? brokerError('noNodesKnown', { why: thrown.message })
            : thrown;
        if (!(error instanceof BrokerError)) throw error;
        if (!isAbsence(error) && onSilentGroup === undefined) throw failureOf(brokerGroup, error);
        errors.set(brokerGroup, error);
        return [];
      }
    },
  );
  const silent = brokerGroups.flatMap((brokerGroup) => {
    const error = errors.get(brokerGroup);
    return error === undefined || isAbsence(error) ? [] : [[brokerGroup, error] as const];
  });
  const [first, ...others] = parts.flat();
  if (first !== undefined) {
    for (const each of silent) onSilentGroup?.(...each);
    return [first, ...others];
  }
  // A refusal says more than a silence.
  const failure = silent.find(([, { code }]) => REFUSING_CODES.includes(code)) ?? silent[0];
  if (failure !== undefined) throw failureOf(...failure);
  const [absence] = errors.values();
  assert(absence !== undefined, 'a group answers or fails');
  throw absence;
}

function failureOf(brokerGroup: string, error: BrokerError): BrokerError {
  const { code, message, reason } = error;
  if (reason?.code === 'groupSilent' && reason.values['brokerGroup'] === brokerGroup) return error;
  return new BrokerError(code, `Broker group ${brokerGroup}: ${message}`, {
    reason: reason && { ...reason, values: { ...reason.values, fromGroup: brokerGroup } },
  });
}

/** How `askEvery` goes through the answers. A broker passes one that yields to its event loop. */
type ForEachPart = (
  parts: readonly BrokerResponse[],
  visit: (part: BrokerResponse) => void,
) => Promise<void> | void;

/** Merges the answers of `partsOf`. */
export async function askEvery<R extends BrokerRequest>(
  brokerGroups: readonly string[],
  request: R,
  ask: (brokerGroup: string) => Promise<BrokerResponse>,
  onSilentGroup?: OnSilentGroup,
  forEachPart: ForEachPart = (parts, visit) => parts.forEach(visit),
): Promise<AnswerTo<R>> {
  const { checkMerged, merge, locate } = BROKER_CALLS.formOf(request).routing;
  assert(merge !== undefined, 'a request to every group declares its merge');
  const answered: string[] = [];
  const askLocated = async (brokerGroup: string): Promise<BrokerResponse> => {
    const part = withNamedHandles(request, await ask(brokerGroup), brokerGroup);
    answered.push(brokerGroup);
    return locate?.(part, (items) => items.map((item) => ({ ...item, brokerGroup }))) ?? part;
  };
  const [first, ...others] = await partsOf(brokerGroups, askLocated, onSilentGroup);
  let merged = first;
  await forEachPart(others, (part) => {
    merged = merge(merged, part);
  });
  checkMerged?.(request, merged, answered);
  return checkedAnswer(request, merged);
}

/** These failures say nothing against the request, and end without it being repeated. */
const PASSING_CODES: readonly BrokerError['code'][] = [
  'timeout',
  'busy',
  'diskFull',
  'standbyBehind',
];

/** @param isRevocation the change takes a right away, which this broker group may still honour */
export type OnLackingGroup = (
  brokerGroup: string,
  error: BrokerError,
  isRevocation: boolean,
) => void;

function revokes(request: BrokerRequest): boolean {
  if (request.kind === 'accessPut')
    return request.isReplaced || request.rules.some(({ isDenied }) => isDenied);
  if (request.kind !== 'userChange')
    return request.kind === 'userDelete' || request.kind === 'accessTake';
  const { isEnabled, isSuper, keepOldMs, mayCreate, secret } = request;
  const endsSecret = secret === undefined ? keepOldMs === 0 : (keepOldMs ?? 0) === 0;
  return !mayCreate && (isEnabled === false || isSuper === false || endsSecret);
}

/**
 * A broker group confirms a change of the catalogue only after the catalogue has committed it, and the other groups copy
 * it by themselves. So one confirmation makes it a success.
 *
 * @param onLacking is called for each broker group that has not confirmed such a change
 * @returns the `onSilentGroup` for the request; undefined if it needs every broker group
 */
export function lackingAllowedFor(
  request: BrokerRequest,
  onLacking: OnLackingGroup,
): OnSilentGroup | undefined {
  // A deletion also removes what only each broker group has: messages, or offsets.
  const isDeletion = request.kind === 'topicDelete' || request.kind === 'groupDelete';
  if (isDeletion || catalogueItemsOf(request) === null) return undefined;
  return (brokerGroup, error) => {
    // A new secret must be shown in any case, and the change of a user may have ended the caller's own rights.
    const isOfUser = 'user' in request;
    if (!isOfUser && !PASSING_CODES.includes(error.code)) throw failureOf(brokerGroup, error);
    const hasRefusedCaller = error.code === 'unauthenticated' || error.code === 'forbidden';
    onLacking(brokerGroup, error, revokes(request) && !hasRefusedCaller);
  };
}
