/**
 * The changes that the page can make, through the same requests and plans as the command line. Every field that comes from the
 * browser is validated here.
 */
import * as z from 'zod';
import { NODE_ID, NodeId, QueueOffset } from '../../../../base/units.ts';
import { resetAsPlanned, resetQuestion } from '../../../../client/removal-calls.ts';
import type { Changes } from '../../../../page/api.ts';
import { ALLOWANCES } from '../../../../protocol/admin/admin-plan.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { readHandle } from '../../../../protocol/message/named-handle.ts';
import { oncePropertiesOf } from '../../../../protocol/message/once-key.ts';
import { DECISIONS, type OutgoingMessage, type ResetTarget } from '../../../common/broker-api.ts';
import { chargedTo } from '../../quota-gate.ts';
import { API_LIMITS } from '../limits.ts';
import { catalogueChanges } from './catalogue-changes.ts';
import { type AnyChange, change, discardCountsForm, idsForm } from './change.ts';
import type { PageSources } from './page-sources.ts';

const QUEUES_MAX = 1_024;
const REPLAYED_MAX = 64;

const nodeId = z.string().regex(NODE_ID).transform(NodeId);
const count = z.number().int().nonnegative();
const offset = count.transform(QueueOffset);
const aboutNode = (kind: 'drain' | 'undrain' | 'snapshot' | 'scrub') =>
  z.object({ kind: z.literal(kind), nodeId });
const aboutNodes = (kind: 'promote' | 'remove') =>
  z.object({ kind: z.literal(kind), nodeIds: z.array(nodeId).min(1) });

const operation = z.object({
  group: z.string(),
  change: z.union([
    z.object({ kind: z.literal('transfer'), to: nodeId.nullable() }),
    aboutNode('drain'),
    aboutNode('undrain'),
    aboutNode('snapshot'),
    aboutNode('scrub'),
    aboutNodes('promote'),
    aboutNodes('remove'),
    z.object({ kind: z.literal('unlock') }),
  ]),
  dryRun: z.boolean(),
  ifPlan: z.string().nullable(),
  allow: z.array(z.enum(ALLOWANCES)),
});

const replay = z.object({
  group: z.string(),
  brokerGroup: z.string(),
  offsets: z.array(offset).min(1).max(REPLAYED_MAX),
  runId: z.string().min(1).max(64),
  isDiscard: z.boolean().exactOptional(),
});

const resetIntent = z.object({
  group: z.string(),
  topic: z.string(),
  to: z.union([
    z.enum(['earliest', 'latest']).transform((kind): ResetTarget => ({ kind })),
    z.object({ atMs: count }).transform(({ atMs }): ResetTarget => ({ kind: 'time', atMs })),
  ]),
});

const queuePlan = discardCountsForm.extend({
  againCount: count,
  isSkipping: z.boolean(),
  atMs: count.optional(),
});

const resetOrder = resetIntent.extend({
  queues: z
    .array(
      z.object({
        queueId: count,
        from: offset,
        to: offset,
        plan: queuePlan,
        brokerGroup: z.string().default(''),
      }),
    )
    .min(1)
    .max(QUEUES_MAX),
  ids: idsForm,
});

const decision = z.object({
  topic: z.string(),
  transactionId: z.string(),
  decision: z.enum(DECISIONS),
});

const recall = z.object({ topic: z.string(), handle: z.string() });

const testMessage = z.object({
  topic: z.string(),
  messageId: z.string().regex(/^[0-9A-F]{32}$/),
  bornAtMs: count,
  body: z.string().max(API_LIMITS.sentBodyLengthMax),
  tag: z.string(),
  keys: z.array(z.string()),
  messageGroup: z.string(),
  onceKey: z.string().optional(),
});

function messageOf(order: z.output<typeof testMessage>): OutgoingMessage {
  const { body, bornAtMs, keys, messageGroup, messageId, tag, topic } = order;
  return {
    topic,
    messageId,
    body: Buffer.from(body),
    bodyEncoding: 'identity',
    tag: tag || null,
    keys,
    userProperties: oncePropertiesOf(order.onceKey || undefined),
    bornTimestampMs: bornAtMs,
    bornHost: '127.0.0.1:0',
    traceContext: null,
    ...(messageGroup !== '' && { messageGroup }),
  };
}

export function changeHandlers(sources: PageSources): Readonly<Record<keyof Changes, AnyChange>> {
  const { administer, cluster } = sources;
  const { changeMs: timeoutMs } = API_LIMITS;
  return {
    ...catalogueChanges(sources),
    send: change<'send', typeof testMessage>(testMessage, async (order, { actor, principal }) => {
      const messages = [messageOf(order)];
      const request = chargedTo(principal, { kind: 'send', clientId: actor, messages });
      const deadlineAtMonotonicMs = sources.clock.monotonicMs() + API_LIMITS.listMs;
      const { signal } = new AbortController();
      await sources.gateway.call(request, { deadlineAtMonotonicMs, signal });
      return { messageId: order.messageId };
    }),
    operate: change<'operate', typeof operation>(operation, (order, { actor }) => {
      const { allow, change: request, dryRun, group: brokerGroup, ifPlan } = order;
      const how = { actor, ifConfig: null, steal: false };
      const options = { ...how, allow, dryRun, ifPlan };
      return administer(brokerGroup, request, { timeoutMs, change: options });
    }),
    replay: change<'replay', typeof replay>(
      replay,
      async ({ brokerGroup, isDiscard, ...order }) => {
        const rest = { copyTo: null, isRepeated: false, ...(isDiscard && { isDiscard }) };
        const request = { kind: 'deadLetterReplay', ...order, ...rest } as const;
        return { outcomes: (await cluster.ask(brokerGroup, request, timeoutMs)).outcomes };
      },
    ),
    planReset: change<'planReset', typeof resetIntent>(resetIntent, async (intent) => {
      const question = resetQuestion({ ...intent, queueId: null });
      const { answer, silent } = await cluster.askAll(question, API_LIMITS.listMs);
      const [away] = silent;
      if (away === undefined) return { queues: answer.queues, ids: answer.ids };
      const why = { message: away.why, reason: away.reason };
      throw brokerError('groupSilent', { brokerGroup: away.group, why });
    }),
    reset: change<'reset', typeof resetOrder>(
      resetOrder,
      async ({ queues, ids, ...intent }, { actor }) => {
        const [only = ''] = cluster.groups;
        const done = await resetAsPlanned(
          { ...intent, queueId: null, actor },
          { queues, ids },
          (brokerGroup, request) => cluster.ask(brokerGroup || only, request, timeoutMs),
        );
        return { queues: done };
      },
    ),
    recall: change<'recall', typeof recall>(recall, ({ handle: named, topic }) => {
      const { group, handle } = readHandle(named, cluster.groups);
      const request = { kind: 'recall', topic, handle } as const;
      return cluster.ask(group ?? sources.identity.groupId, request, timeoutMs);
    }),
    decide: change<'decide', typeof decision>(decision, async ({ transactionId, ...order }) => {
      const [only = ''] = cluster.groups;
      const { group: brokerGroup, handle } = readHandle(transactionId, cluster.groups);
      const request = { kind: 'transactionEnd', ...order, transactionId: handle } as const;
      return { repeated: (await cluster.ask(brokerGroup ?? only, request, timeoutMs)).repeated };
    }),
  };
}
