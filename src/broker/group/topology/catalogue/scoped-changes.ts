/**
 * Changes that RocketMQ's tools address to one broker. They act on the asked broker group alone. A tool that means the
 * cluster asks every group in turn, and the groups are equal again at the end.
 *
 * A change becomes an override in the catalogue (overrides.ts), which the group then copies. A group that has kept its own
 * form since it joined detaches the item instead, and changes it itself.
 */

import { isDeepStrictEqual } from 'node:util';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import {
  catalogueItems,
  itemKey,
  STANDING,
} from '../../../../store/state/features/catalogue/tables.ts';
import type {
  BrokerRequest,
  BrokerResponse,
  TopicChangeRequest,
} from '../../../common/broker-api.ts';
import { isReservedKind } from '../../../common/names.ts';
import { requireCaller } from '../../../common/slices.ts';
import type { AnyHandler, Handlers, ServeContext } from '../../core/leader/handlers.ts';
import { successorOf } from '../../core/metadata/item-ids.ts';
import { PERMISSION } from '../../core/metadata/metadata.ts';
import type { Catalogue } from './catalogue.ts';
import { isConfiguredGroup } from './copy-step.ts';
import type { Surroundings } from './head.ts';
import { exists, itemOf } from './items.ts';
import {
  DEFAULT_GROUP,
  differing,
  hasBase,
  namedBy,
  OVERRIDABLE,
  settingsIn,
  withOverride,
} from './overrides.ts';
import { activeMembers } from './topic-shares.ts';

type Kind = 'topicChange' | 'topicDelete' | 'groupChange' | 'groupDelete' | 'settingPut';
type ScopedRequest = Extract<BrokerRequest, { readonly kind: Kind }>;
type OfKind<K extends Kind> = Extract<ScopedRequest, { readonly kind: K }>;

export function isScoped(request: BrokerRequest): request is ScopedRequest {
  return 'isForThisGroup' in request && request.isForThisGroup === true;
}

export class ScopedChanges {
  readonly #context: Surroundings;
  readonly #catalogue: Catalogue;
  readonly #handlers: Handlers;

  constructor(context: Surroundings, catalogue: Catalogue, handlers: Handlers) {
    this.#context = context;
    this.#catalogue = catalogue;
    this.#handlers = handlers;
  }

  /** @returns null if the request is to change the catalogue, and so every broker group */
  async answer(request: ScopedRequest, call: ServeContext): Promise<BrokerResponse | null> {
    const catalogue = this.#catalogue;
    await (catalogue.isHere ? catalogue.requireHere() : catalogue.copy.catchUp());
    requireCaller(call.signal);
    if (this.#others().length === 0) return null;
    // The name now belongs to a later item, so let the local handler refuse.
    if (successorOf(this.#context, request) !== null) return this.#here(request, call);
    if (request.kind === 'settingPut') return this.#confirmSetting(request, call);
    if (catalogue.isHere) await catalogue.requireSole();
    if (request.kind === 'topicChange') return this.#changeTopic(request, call);
    if (request.kind === 'topicDelete') return this.#deleteTopic(request, call);
    if (request.kind === 'groupDelete') return this.deleteGroup(request, call);
    const key = itemKey('group', request.group);
    return (
      (await this.#createHere(key, request, call)) ??
      (await this.#override(key, request, call)) ??
      this.#changeDetached(key, request, call)
    );
  }

  /** Only the asked broker group knows its consumers and can delete their offsets, so no copy does this. */
  async deleteGroup(request: OfKind<'groupDelete'>, call: ServeContext): Promise<BrokerResponse> {
    const { copy, isHere, overrides } = this.#catalogue;
    const key = itemKey('group', request.group);
    if (isHere) return overrides.deleteHere(key, () => this.#here(request, call));
    const answer = await this.#here(request, call);
    if ('isReplaced' in answer) return answer;
    const put = { key, id: 0, brokerGroup: this.#context.groupId, form: {}, names: [] };
    await this.#askCatalogue({ kind: 'catalogueOverride', ...put, isDeleted: true }, call);
    // A repeated deletion changes nothing in the catalogue, so the journal does not bring the row back.
    await copy.revisit([key], 'compare');
    return answer;
  }

  /** @returns null unless this request creates the consumer group in the catalogue's own broker group */
  async #createHere(key: string, request: OfKind<'groupChange'>, call: ServeContext) {
    const { admissions, isHere, overrides } = this.#catalogue;
    if (!isHere || hasBase(itemOf(this.#context.state, key))) return null;
    // An invalid request must leave no record.
    await this.#here({ ...request, dryRun: true }, call);
    const { held, silent } = await admissions.survey(key, true);
    const forms = new Map([
      ...silent.map((name) => [name, settingsIn({ group: DEFAULT_GROUP })] as const),
      ...[...held].map(([name, item]) => [name, settingsIn(item)] as const),
    ]);
    requireCaller(call.signal);
    return overrides.createHere(key, forms, () => this.#here(request, call));
  }

  async #changeDetached(
    key: string,
    request: OfKind<'topicChange' | 'groupChange'>,
    call: ServeContext,
  ) {
    const isChange = request.kind === 'groupChange' || (await this.#wouldChange(request, call));
    const answer = await this.#here(request, call);
    if (!isChange) return answer;
    await this.#catalogue.detach(key);
    await this.#catalogue.copy.revisit([key], 'compare');
    return answer;
  }

  /** A setting has one value in all broker groups, so only the value in force can be set for one of them. */
  async #confirmSetting(
    request: OfKind<'settingPut'>,
    call: ServeContext,
  ): Promise<BrokerResponse> {
    const { key, value } = request;
    const answer = await this.#handlers.settingPut.answer({ ...request, isDryRun: true }, call);
    if (answer.plans.every(({ before }) => before === value)) return answer;
    throw brokerError('settingNotScoped', { key, value });
  }

  async #changeTopic(request: TopicChangeRequest, call: ServeContext): Promise<BrokerResponse> {
    const { groupId: brokerGroup, state } = this.#context;
    const { topic } = request;
    const key = itemKey('topic', topic);
    const isAutomatic =
      state.topic(topic) !== null && state.rows(catalogueItems).get({ key }) === null;
    if (isAutomatic && !isReservedKind(topic)) {
      await this.#here({ ...request, isDryRun: true }, call);
      await this.#enter(key, 'changed', call);
    }
    if (!this.#isListed(key)) {
      const answer = await this.#here(request, call);
      if (answer.kind === 'topicChanged' && answer.created) await this.#enter(key, 'created', call);
      return answer;
    }
    const answer =
      (await this.#override(key, request, call)) ??
      (await this.#changeDetached(key, request, call));
    // A group that still has messages from before a move stays closed, or a repeated script would undo the move.
    const isClosed = state.layout(topic)?.placement.closed.includes(brokerGroup) === true;
    const isWritable = ((state.topic(topic)?.permission ?? 0) & PERMISSION.write) !== 0;
    if (isClosed && isWritable && (await this.#planPurge(topic, call)).messageCount === 0) {
      await this.#askCatalogue({ kind: 'catalogueShare', topic, brokerGroup, isTaken: true }, call);
    }
    return answer;
  }

  /** @returns null if the change cannot be an override */
  async #override(
    key: string,
    request: OfKind<'topicChange' | 'groupChange'>,
    call: ServeContext,
  ): Promise<BrokerResponse | null> {
    const { gate, groupId: brokerGroup, state } = this.#context;
    const { isHere, overrides } = this.#catalogue;
    const own = itemOf(state, key);
    const isNew = request.kind === 'groupChange' && !isConfiguredGroup(state, own);
    const isFollowed = state.rows(catalogueItems).get({ key })?.standing === STANDING.same;
    if (!(isHere || isNew || isFollowed)) return null;
    const dry = request.kind === 'topicChange' ? { isDryRun: true } : { dryRun: true };
    const checked = await this.#here({ ...request, ...dry }, call);
    const named = namedBy(request, own);
    if (isHere) return overrides.onlyHere(key, named, () => this.#here(request, call));
    if (!isNew && Object.keys(differing(named, own)).length === 0) return checked;
    if (!exists(own)) gate.requireRoom();
    const { id, topic, group } = withOverride(
      isNew ? { ...own, id: 0, group: DEFAULT_GROUP } : own,
      named,
    );
    const put = {
      key,
      id,
      brokerGroup,
      form: { topic, group },
      names: isNew ? OVERRIDABLE : Object.keys(named),
    };
    const { isStored } = await this.#askCatalogue({ kind: 'catalogueOverride', ...put }, call);
    // After an interrupted deletion the catalogue has this form already, so the journal does not bring it.
    if (isStored && isNew) await this.#catalogue.copy.revisit([key], 'compare');
    return isStored ? checked : null;
  }

  async #wouldChange(request: TopicChangeRequest, call: ServeContext): Promise<boolean> {
    const { topicChange, topicDescribe } = this.#handlers;
    const after = await topicChange.answer({ ...request, isDryRun: true }, call);
    const now = await topicDescribe.answer({ kind: 'topicDescribe', topic: request.topic }, call);
    return !isDeepStrictEqual(after.topic, now.topic);
  }

  /** The catalogue lists a topic as closed in the groups that lack it. */
  async #enter(key: string, scoped: 'created' | 'changed', call: ServeContext): Promise<void> {
    const request = { ...TAKE, key, from: this.#context.groupId, scoped };
    if (this.#catalogue.isHere) await this.#catalogue.admissions.take(request);
    else await this.#askCatalogue(request, call);
  }

  async #deleteTopic(
    request: OfKind<'topicDelete'>,
    call: ServeContext,
  ): Promise<BrokerResponse | null> {
    const { topic, actor, ids } = request;
    if (!this.#isListed(itemKey('topic', topic))) return this.#here(request, call);
    const share = { topic, brokerGroup: this.#context.groupId, isTaken: false, ids };
    const shared = await this.#askCatalogue({ kind: 'catalogueShare', ...share }, call);
    // A late deletion would remove messages that were stored after its caller was told of a failure.
    requireCaller(call.signal);
    if (shared.isLast) return null;
    const { beforeOffset } = await this.#planPurge(topic, call);
    const purge = { topic, beforeOffset, withDelayed: true, actor, ids };
    await this.#here({ kind: 'topicPurge', ...purge }, call);
    return { kind: 'topicDeleted', existed: true };
  }

  async #planPurge(topic: string, call: ServeContext) {
    const request = { kind: 'topicPurgePlan', topic } as const;
    const { plans } = await this.#handlers.topicPurgePlan.answer(request, call);
    return plans[0]!; // a broker group makes one plan
  }

  #isListed(key: string): boolean {
    const row = this.#context.state.rows(catalogueItems).get({ key });
    if (row === null || this.#catalogue.isHere) return row !== null;
    return row.standing === STANDING.same || row.standing === STANDING.kept;
  }

  #others(): readonly string[] {
    return activeMembers(this.#context).filter((each) => each !== this.#context.groupId);
  }

  async #here(request: BrokerRequest, call: ServeContext): Promise<BrokerResponse> {
    const handler: AnyHandler = this.#handlers[request.kind];
    return handler.answer(request, call);
  }

  /** Resolves once this group has copied the result. */
  async #askCatalogue<R extends BrokerRequest>(request: R, call: ServeContext) {
    const { copy, head, isHere } = this.#catalogue;
    const groups = this.#context.brokerGroups();
    const answer = await groups.ask(head.row.home, request, call.remainingMs, call.signal);
    if (!isHere) await copy.catchUp();
    return answer;
  }
}

const TAKE = { kind: 'catalogueTake', mayReplace: false } as const;
