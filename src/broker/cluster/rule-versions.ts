/**
 * The leader's check of what another node has authorized. That node's copy may lack a change, and a call
 * may have waited since. Rights that were only added invalidate nothing, so granting one fails no request.
 */

import { brokerError } from '../../protocol/failures/errors.ts';
import { worded } from '../../protocol/failures/reasons.ts';
import type { Replica } from '../../replica/replica.ts';
import { authorizedUserOf, keepsRights } from '../common/authorized-users.ts';
import type { AuthorizedUser, BrokerError, BrokerRequest } from '../common/broker-api.ts';
import { FRESHNESS } from '../common/freshness.ts';
import type { User } from '../common/views.ts';

interface History {
  readonly user: User;
  /** Versions of the rules that allow nothing more than the current version, which comes last. */
  readonly accepted: readonly number[];
}

/** Invariant: a user has a history only while it exists, and the history ends with the current version of its rules. */
export class RuleVersions {
  readonly #state: Replica['state'];
  readonly #histories = new Map<string, History>();

  /** @param onChange runs when a user may have changed */
  constructor(state: Replica['state'], onChange: () => void) {
    this.#state = state;
    const noteAll = (): void => {
      const names = state.access.users().map(({ user }) => user);
      for (const name of [...this.#histories.keys(), ...names]) this.#note(name);
    };
    noteAll();
    state.watch((changes) => {
      if (changes === null) noteAll();
      else for (const change of changes) if (change.kind === 'user') this.#note(change.name);
      if (changes === null || changes.some(({ kind }) => kind === 'user')) onChange();
    });
  }

  /** Returns a temporary error; the caller's node gives the final refusal once it has the change. null: all decisions stand. */
  objectionTo(authorizedUsers: readonly AuthorizedUser[]): BrokerError | null {
    const outdated = authorizedUsers.find((authorizedUser) => !this.#stands(authorizedUser));
    return outdated === undefined ? null : rightsChanged(outdated);
  }

  /**
   * @returns the request to serve. Sends of several users share one, and only those of an outdated user are marked as refused.
   * @throws BrokerError if the whole request is refused
   */
  admit(request: BrokerRequest, authorizedUsers: readonly AuthorizedUser[]): BrokerRequest {
    const objection = this.objectionTo(authorizedUsers);
    if (objection === null) return request;
    const outdated = authorizedUsers.filter((authorizedUser) => !this.#stands(authorizedUser));
    const named = request.kind === 'sendDrafts' ? request.quotaUsers.map(({ user }) => user) : [];
    if (named.length < 2 || !outdated.every(({ user }) => named.includes(user))) throw objection;
    const refusals = new Map(outdated.map((each) => [each.user, rightsChanged(each)]));
    const marked = { ...request, refusals };
    return marked;
  }

  #stands({ user: name, rules, secret }: AuthorizedUser): boolean {
    const history = this.#note(name);
    if (history === null || !history.user.isEnabled || !history.accepted.includes(rules))
      return false;
    const { user } = history;
    const isProved = (sealedSecret: string) =>
      authorizedUserOf(user, sealedSecret).secret === secret;
    if (isProved(user.sealedSecret) || isProved('')) return true;
    return user.oldSecrets?.some(({ sealedSecret }) => isProved(sealedSecret)) === true;
  }

  #note(name: string): History | null {
    const [user, before] = [this.#state.access.user(name), this.#histories.get(name)];
    if (user === null) {
      this.#histories.delete(name);
      return null;
    }
    if (before?.user === user) return before;
    const kept = before !== undefined && keepsRights(before.user, user) ? before.accepted : [];
    const accepted = [
      ...kept.slice(-FRESHNESS.formerVersionsMax),
      authorizedUserOf(user, '').rules,
    ];
    this.#histories.set(name, { user, accepted });
    return { user, accepted };
  }
}

function rightsChanged({ user }: AuthorizedUser): BrokerError {
  return brokerError('staleRules', { why: worded('rightsChanged', { user }) });
}
