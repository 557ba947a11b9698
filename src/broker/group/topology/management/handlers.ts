/** The requests about topics and consumer groups. */

import { isReplacement } from '../../../../client/with-ids.ts';
import { expiryOf } from '../../../../protocol/requests/discards.ts';
import type { Deleted } from '../../../../protocol/requests/item-changes.ts';
import type { GroupContext } from '../../core/context.ts';
import { changed, decided, type Handler, type Handlers, read } from '../../core/leader/handlers.ts';
import { fenced, requireSameItems } from '../../core/metadata/item-ids.ts';
import { planDiscards, requirePlanned } from './discard-plans.ts';
import { Groups } from './groups.ts';
import { identify } from './identify.ts';
import { describeIfKnown, Topics } from './topics.ts';
import { UnusedGroups } from './unused-groups.ts';

type GroupKind =
  | 'groupPut'
  | 'groupChange'
  | 'groupDelete'
  | 'groupDescribe'
  | 'groupList'
  | 'groupUsages'
  | 'groupPrune';
type TopicKind =
  'topicChange' | 'topicPut' | 'topicSet' | 'topicDelete' | 'topicDescribe' | 'topicList';

export function metadataHandlers(
  context: GroupContext,
): Handlers<TopicKind | GroupKind | 'topicRoute' | 'identify' | 'discardPlan'> {
  const topics = new Topics(context);
  return {
    topicPut: changed(
      async (request) => ({
        kind: 'topicPut',
        created: await topics.put(request),
      }),
      ({ created }) => created,
    ),
    topicChange: read(async (request, call) => {
      if (request.isDryRun === true) {
        return { kind: 'topicChanged', created: false, topic: topics.preview(request) };
      }
      const before = request.confirmed && describeIfKnown(context, request.topic);
      const expiring = before ? expiryOf(before, request) : null;
      const recheck = await requirePlanned(context, expiring, request.confirmed, call);
      const created = await topics.change(request, recheck);
      return { kind: 'topicChanged', created, topic: topics.describe(request.topic) };
    }),
    topicSet: read(async ({ topic, minRetentionMs }) => ({
      kind: 'topic',
      topic: await topics.setMinRetention(topic, minRetentionMs),
    })),
    topicDelete: changed(
      async (request, call) => {
        const { actor, confirmed, topic } = request;
        const remove = async () => {
          const own = fenced(context, request);
          // If the topic is already gone here, a repeated request must not be refused for what other broker groups
          // still have to delete.
          const subject = context.state.topic(topic) && { topic };
          const recheck = await requirePlanned(context, subject, confirmed, call);
          // Check before the deletion blocks sends, so that an obvious refusal delays none.
          await recheck();
          return new Topics(own).delete(topic, actor, recheck);
        };
        return { kind: 'topicDeleted', ...(await outcomeOf(remove)) };
      },
      ({ existed }) => existed,
    ),
    topicDescribe: read(({ topic }) => ({ kind: 'topic', topic: topics.describe(topic) })),
    topicRoute: decided(({ topic }) => ({
      kind: 'topicRoute',
      route: {
        group: context.replica.status().groupId,
        topic: describeIfKnown(context, topic),
        nodes: context.liveNodes(),
        hasLeader: context.replica.leader() !== null,
      },
    })),
    topicList: read((request, { signal }) => topics.list(request, signal)),
    identify: read(async (request, call) => ({
      kind: 'identified',
      ids: await identify(context, request, call),
    })),
    discardPlan: read(async ({ kind: _, ...question }, call) => ({
      kind: 'discardsPlanned',
      ...(await planDiscards(context, question, call)),
    })),
    ...groupHandlers(context),
  };
}

/** A refused deletion is not an error: its target is already gone here, and other broker groups must still delete theirs. */
async function outcomeOf(remove: () => Promise<boolean>): Promise<Deleted> {
  try {
    return { existed: await remove() };
  } catch (error) {
    if (isReplacement(error)) return { existed: false, isReplaced: true };
    throw error;
  }
}

function groupHandlers(context: GroupContext): Handlers<GroupKind> {
  const [groups, unused] = [new Groups(context), new UnusedGroups(context)];
  return {
    groupPut: changed(
      async ({ group, maxAttempts }) => ({
        kind: 'groupPut',
        created: await groups.put(group, maxAttempts),
      }),
      ({ created }) => created,
    ),
    groupChange: read(async (request) => {
      if (request.dryRun === true) return { kind: 'groupChanged', ...groups.preview(request) };
      const created = await groups.change(request);
      return { kind: 'groupChanged', created, group: await groups.describe(request.group) };
    }),
    groupDelete: changed(
      async (request, call) => {
        const { confirmed, group } = request;
        const remove = async () => {
          requireSameItems(context, request);
          const subject = context.state.group(group) && { group };
          return groups.delete(request, await requirePlanned(context, subject, confirmed, call));
        };
        return { kind: 'groupDeleted', ...(await outcomeOf(remove)) };
      },
      ({ existed }) => existed,
    ),
    groupList: read(async (_, { signal }) => ({
      kind: 'groupList',
      groups: await groups.list(signal),
    })),
    groupDescribe: read(async ({ group }) => ({
      kind: 'group',
      group: await groups.describe(group),
    })),
    groupUsages: read(async (request) => ({
      kind: 'groupUsages',
      groups: await unused.list(request),
    })),
    groupPrune: changed(
      async (request) => ({ kind: 'groupPruned', existed: await unused.prune(request) }),
      ({ existed }) => existed,
    ),
  };
}

/** Records the uses of a consumer group that do not pass through `Metadata.groupForReceive`. */
export function withGroupUses({ uses }: GroupContext, all: Handlers): Handlers {
  const using = <R extends { readonly group: string; readonly dryRun?: boolean }, A>(
    handler: Handler<R, A>,
  ): Handler<R, A> => ({
    isOnlyRead: (answer) => handler.isOnlyRead(answer),
    answer: (request, call) => {
      const marking = request.dryRun === true ? null : uses.touch(request.group);
      const answer = () => handler.answer(request, call);
      return marking === null ? answer() : marking.then(answer);
    },
  });
  return {
    ...all,
    offsetPut: using(all.offsetPut),
    queueLock: using(all.queueLock),
    popMode: using(all.popMode),
    resetOffset: using(all.resetOffset),
    importOffsets: using(all.importOffsets),
    deadLetterReplay: using(all.deadLetterReplay),
  };
}
