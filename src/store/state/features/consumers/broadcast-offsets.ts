/**
 * How far each member of a broadcasting group has come, so that retention keeps the rest (ADR-35). Only the member has its
 * true offset. The leader records a lower bound from its pulls (broker/group/messaging/retention/broadcast-progress.ts).
 */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { listOf } from '../../../../protocol/requests/call-fields.ts';
import { field, list, queueOffset, text, u32 } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { broadcastOffsets, readers } from '../../tables/consumers/reader-tables.ts';
import { defineCommand } from '../define-command.ts';
import { staleFiles } from './stale-files.ts';

const broadcastOffsetsPutFormat = commandFormat(
  'broadcastOffsetsPut',
  156,
  {
    offsets: field(
      1,
      list({
        topicNumber: field(1, u32),
        group: field(2, text),
        clientId: field(3, text),
        queueId: field(4, u32),
        queueOffset: field(5, queueOffset),
      }),
    ),
  },
  { since: LEVEL_OF.keepOwed },
);

export const broadcastOffsetsPut = defineCommand(broadcastOffsetsPutFormat, {
  summary: 'records up to which offsets broadcasting members have finished',
  apply: (tables, { offsets }): { readonly kind: 'broadcastOffsetsPut' } => {
    for (const row of offsets) {
      const topic = tables.topics.byNumber(row.topicNumber)?.config.topic;
      const known = topic === undefined ? null : tables.of(readers).get({ ...row, topic });
      if (known !== null) tables.of(broadcastOffsets).put(row);
    }
    return { kind: 'broadcastOffsetsPut' };
  },
  digest: (words) => words.u32(156),
});

const broadcastersForgetFormat = commandFormat(
  'broadcastersForget',
  157,
  { group: field(1, text), topic: field(2, text), clientIds: field(3, listOf(text)) },
  { since: LEVEL_OF.unsubscribe },
);

export const broadcastersForget = defineCommand(broadcastersForgetFormat, {
  summary: 'ends the subscriptions of single members of a broadcasting group',
  apply: (tables, { clientIds, group, topic }): { readonly kind: 'broadcastersForget' } => {
    const topicNumber = tables.topics.get(topic)?.number ?? 0;
    for (const clientId of clientIds) {
      tables.of(readers).delete({ group, topic, clientId });
      tables.of(staleFiles).clear({ group, topic, clientId });
      tables.of(broadcastOffsets).clear({ topicNumber, group, clientId });
    }
    return { kind: 'broadcastersForget' };
  },
  digest: (words) => words.u32(157),
});
