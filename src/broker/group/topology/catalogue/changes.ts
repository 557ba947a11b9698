/**
 * Takes administrative changes to the catalogue, whichever broker group is asked. Another group passes the request on,
 * copies the result and answers for itself. So a command that asks every group hears of each
 * group that lacks the change.
 *
 * An item that the group has in a form of its own gets the change here as well, as it did without a catalogue.
 */

import { levelOfSetting } from '../../../../protocol/cluster-settings.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { catalogueItemsOf, routeOf } from '../../../../protocol/requests/broker-requests.ts';
import { isBaseless } from '../../../../store/state/features/catalogue/overrides.ts';
import {
  catalogueItems,
  itemKey,
  STANDING,
} from '../../../../store/state/features/catalogue/tables.ts';
import type { BrokerRequest, BrokerResponse } from '../../../common/broker-api.ts';
import { requireCaller } from '../../../common/slices.ts';
import type { AnyHandler, Handlers, ServeContext } from '../../core/leader/handlers.ts';
import type { Catalogue } from './catalogue.ts';
import type { Surroundings } from './head.ts';
import { exists, itemOf } from './items.ts';
import { CATALOGUE } from './limits.ts';
import { hasBase, namedBy } from './overrides.ts';
import { isScoped, ScopedChanges } from './scoped-changes.ts';

const SERVED_WHILE_NEW: readonly BrokerRequest['kind'][] = [
  'status',
  'historyPut',
  'spanList',
  'lossFence',
  'catalogueStanding',
  'catalogueJoin',
  'catalogueRejoin',
];

/** The items that a request changes; null if it is no change of the catalogue. */
function keysOf(request: BrokerRequest): readonly string[] | null {
  return catalogueItemsOf(request)?.map((item) => itemKey(...item)) ?? null;
}

export class Changes {
  readonly #context: Surroundings;
  readonly #catalogue: Catalogue;
  readonly #handlers: Handlers;
  readonly #scoped: ScopedChanges;

  constructor(context: Surroundings, catalogue: Catalogue, handlers: Handlers) {
    this.#context = context;
    this.#catalogue = catalogue;
    this.#handlers = handlers;
    this.#scoped = new ScopedChanges(context, catalogue, handlers);
  }

  /** Any request that the leader answers. */
  answer(request: BrokerRequest, call: ServeContext): Promise<BrokerResponse> | BrokerResponse {
    const { head, home, isHere } = this.#catalogue;
    if (head.row.joining === 'new' && !SERVED_WHILE_NEW.includes(request.kind)) {
      return this.#catalogue.untilComplete(call).then(() => this.answer(request, call));
    }
    const keys = keysOf(request);
    if (home === null) {
      const mayCreate = keys !== null || request.kind === 'topicPut';
      return mayCreate ? this.#alone(request, call) : this.#here(request, call);
    }
    // A name that is too long for a key is refused by the request's own checks.
    if (keys?.every((key) => Buffer.byteLength(key) <= CATALOGUE.keyLengthMax)) {
      const everywhere = (each: BrokerRequest) =>
        isHere ? this.#atHome(each, keys, call) : this.#elsewhere(home, each, keys, call);
      if (!isScoped(request)) return everywhere(request);
      const { isForThisGroup: _, ...unscoped } = request;
      return this.#scoped.answer(request, call).then((answer) => answer ?? everywhere(unscoped));
    }
    const isPassed = !isHere && routeOf(request).to === 'catalogue';
    return isPassed ? this.#ask(home, request, call) : this.#here(request, call);
  }

  async #alone(request: BrokerRequest, call: ServeContext): Promise<BrokerResponse> {
    await this.#catalogue.seekIfNew();
    requireCaller(call.signal);
    const isAlone = this.#catalogue.home === null && this.#catalogue.head.row.joining !== 'new';
    return isAlone ? this.#here(request, call) : this.answer(request, call);
  }

  async #atHome(
    request: BrokerRequest,
    [key = '']: readonly string[],
    call: ServeContext,
  ): Promise<BrokerResponse> {
    const { admissions, overrides } = this.#catalogue;
    await this.#catalogue.requireHere();
    await this.#catalogue.requireSole();
    if ((request.kind === 'topicPut' || request.kind === 'topicChange') && creates(request)) {
      await this.#requireDeletionCopied(request.topic, call);
    }
    const change = async () => {
      requireCaller(call.signal);
      return this.#here(request, call);
    };
    if (request.kind === 'groupDelete') return overrides.exclusively(key, change);
    const named = namedBy(request, {});
    const isOfSettings = Object.keys(named).length > 0 || request.kind === 'groupChange';
    const answer = await (isOfSettings ? overrides.everywhere(key, named, change) : change());
    if (request.kind === 'topicDelete') await this.#requireDeletionCopied(request.topic, call);
    if (
      request.kind === 'topicPut' ||
      request.kind === 'topicChange' ||
      request.kind === 'topicSet'
    ) {
      await (creates(request)
        ? admissions.extend(request.topic)
        : admissions.enterTopic(request.topic));
    }
    if (request.kind === 'settingPut' && request.topic !== undefined) {
      await admissions.enterTopic(request.topic);
    }
    return answer;
  }

  /** Uses half the time, so that the caller is still waiting when it is told which broker group did not answer. */
  #requireDeletionCopied(topic: string, { remainingMs }: ServeContext): Promise<void> {
    return this.#catalogue.deletions.requireCopied(topic, remainingMs / 2);
  }

  async #elsewhere(
    home: string,
    request: BrokerRequest,
    keys: readonly string[],
    call: ServeContext,
  ): Promise<BrokerResponse> {
    const { consumersOf, groupId: from, state } = this.#context;
    const { copy } = this.#catalogue;
    // The catalogue cannot know of these consumers, so let the local handler refuse the deletion.
    if (request.kind === 'groupDelete' && consumersOf(request.group).length > 0) {
      return this.#here(request, call);
    }
    // This broker group's feature level is too low for the change, so let the local handler refuse it.
    if (request.kind === 'settingPut' && state.featureLevel < levelOfSetting(request.key))
      return this.#here(request, call);
    if ('holdsOrder' in request && request.holdsOrder && state.featureLevel < LEVEL_OF.letterHolds)
      return this.#here(request, call);
    // The copy catches up first, so that nothing is passed to a catalogue with another history.
    await copy.catchUp();
    // A deletion must not begin long after its caller has given up.
    requireCaller(call.signal);
    const [key = ''] = keys;
    const had = exists(itemOf(state, key));
    const isOnlyHere = had && !hasBase(itemOf(state, key));
    if (isOnlyHere && !creates(request) && !isDeletion(request)) {
      // A change of a user's rules must not spread a user that only this group has.
      if ('user' in request) return this.#here(request, call);
      await this.#ask(home, { kind: 'catalogueTake', key, from, mayReplace: false }, call);
    }
    const answer = await this.#ask(home, request, call);
    await copy.catchUp();
    if (request.kind === 'groupDelete' && isBaseless(itemOf(state, key).overrides))
      return this.#scoped.deleteGroup(request, call);
    const own = keys.filter((each) => !this.#follows(each));
    if (isOneValue(request)) await this.#settleValues(own);
    else if (own.length > 0) return this.#alsoHere(request, own, call, answer, had);
    return this.#forThisGroup(request, answer, call, had);
  }

  async #alsoHere(
    request: BrokerRequest,
    keys: readonly string[],
    call: ServeContext,
    theirs: BrokerResponse,
    had: boolean,
  ): Promise<BrokerResponse> {
    const answer = await this.#here(request, call);
    const rows = this.#context.state.rows(catalogueItems);
    if (keys.some((key) => rows.get({ key }) !== null)) {
      await this.#catalogue.copy.revisit(keys, 'compare');
    }
    if (!('existed' in answer && 'existed' in theirs)) return answer;
    return {
      ...answer,
      existed: answer.existed || theirs.existed || (had && !('isReplaced' in answer)),
    };
  }

  /** A quota or a setting is a single value, so the change replaces this broker group's own version entirely. */
  async #settleValues(keys: readonly string[]): Promise<void> {
    const rows = this.#context.state.rows(catalogueItems);
    const differing = keys.filter((key) => rows.get({ key }) !== null);
    for (let at = 0; at < differing.length; at += CATALOGUE.itemsPerPageMax) {
      const some = differing.slice(at, at + CATALOGUE.itemsPerPageMax);
      await this.#catalogue.copy.revisit(some, 'settle');
    }
  }

  /** Descriptions have the queues of the answering group. */
  async #forThisGroup(
    request: BrokerRequest,
    answer: BrokerResponse,
    call: ServeContext,
    had: boolean,
  ): Promise<BrokerResponse> {
    const { topicDescribe, groupDescribe } = this.#handlers;
    if ((answer.kind === 'topicChanged' || answer.kind === 'topic') && 'topic' in request) {
      const asked = { kind: 'topicDescribe', topic: answer.topic.topic } as const;
      const { topic } = await topicDescribe.answer(asked, call);
      return answer.kind === 'topic'
        ? { ...answer, topic }
        : { ...answer, topic, created: answer.created || !had };
    }
    if (answer.kind !== 'groupChanged') return answer;
    const asked = { kind: 'groupDescribe', group: answer.group.group } as const;
    return { ...answer, group: (await groupDescribe.answer(asked, call)).group };
  }

  #follows(key: string): boolean {
    return this.#context.state.rows(catalogueItems).get({ key })?.standing === STANDING.same;
  }

  #here(request: BrokerRequest, call: ServeContext): Promise<BrokerResponse> | BrokerResponse {
    const handler: AnyHandler = this.#handlers[request.kind];
    return handler.answer(request, call);
  }

  async #ask(home: string, request: BrokerRequest, call: ServeContext): Promise<BrokerResponse> {
    // The caller may have given up, and gone on to a change that this one would undo.
    if (call.signal.aborted) throw brokerError('callerGone');
    const timeoutMs = Math.max(call.remainingMs / 2, call.remainingMs - CATALOGUE.replyMs);
    return this.#context.brokerGroups().ask(home, request, timeoutMs, call.signal);
  }
}

function creates(request: BrokerRequest): boolean {
  const { kind } = request;
  if (kind === 'topicPut' || kind === 'groupPut' || isOneValue(request)) return true;
  return 'mayCreate' in request && request.mayCreate;
}

function isOneValue(request: BrokerRequest): boolean {
  if (request.kind === 'certificateRecord' || request.kind === 'certificateRevoke') return true;
  return (
    request.kind === 'quotaPut' || (request.kind === 'settingPut' && request.topic === undefined)
  );
}

function isDeletion({ kind }: BrokerRequest): boolean {
  return kind === 'topicDelete' || kind === 'groupDelete' || kind === 'userDelete';
}
