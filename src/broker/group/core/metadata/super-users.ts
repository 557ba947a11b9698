/** A broker group keeps an enabled super user: without one, only the cluster key could administer it. */
import { brokerError } from '../../../../protocol/failures/errors.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import type { MessageLocks } from '../leader/message-locks.ts';

type Standing = { readonly isSuper: boolean; readonly isEnabled: boolean };

export function isAdministrator(user: Standing | null | undefined): boolean {
  return user?.isSuper === true && user.isEnabled;
}

export function isLastAdministrator(state: DerivedState, user: string): boolean {
  const [first, second] = state.access.users().filter(isAdministrator);
  return first?.user === user && second === undefined;
}

/**
 * One lock serialises all changes that remove a super user, so that two concurrent changes cannot remove the last two.
 * @throws BrokerError
 */
export function keepingSuperUser<T>(
  { locks, state }: { readonly locks: MessageLocks; readonly state: DerivedState },
  user: string,
  takeAway: () => Promise<T>,
): Promise<T> {
  if (!isAdministrator(state.access.user(user))) return takeAway();
  return locks.withLock('users: super', async () => {
    if (isLastAdministrator(state, user)) throw brokerError('lastSuperUser', { user });
    return takeAway();
  });
}
