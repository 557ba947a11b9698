/** Commands that take what a queue still owes out of the oldest part of the log, so that the rest can expire (ADR-35). */
import { assert } from '../../../../base/assert.ts';
import { viewOf } from '../../../../base/bytes.ts';
import { advance } from '../../../../base/units.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { messageIndexFieldsAt } from '../../../../protocol/message/message-index-fields.ts';
import { word } from '../../../../protocol/requests/call-fields.ts';
import {
  bytes,
  field,
  list,
  physicalOffset,
  queueOffset,
  text,
  u32,
  u64,
} from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { carriedTermHash, MORE_KEYS } from '../../tables/messages/carried-messages.ts';
import { IndexTerms, termSizeBytesAt } from '../../tables/messages/index-terms.ts';
import { QueueCut } from '../account/queue-cut.ts';
import { occasionOf, removeCut } from '../account/unconsumed-removals.ts';
import { defineCommand } from '../define-command.ts';
import { Needs } from '../keeping/needs.ts';
import { debtsOf, digestOf } from './debts.ts';

const messagesCarryFormat = commandFormat(
  'messagesCarry',
  250,
  {
    topic: field(1, text),
    queueId: field(2, u32),
    /** The physical offset tells a message from one in a later topic of the same name. */
    messages: field(
      3,
      list({
        queueOffset: field(1, queueOffset),
        physicalOffset: field(2, physicalOffset),
        sizeBytes: field(3, u32),
      }),
    ),
    /** Their records, unchanged. This field ends the command, so the place of each copy is known. */
    records: field(4, bytes),
  },
  { since: LEVEL_OF.keepOwed },
);

export const messagesCarry = defineCommand(messagesCarryFormat, {
  summary: 'has copies of queued messages, from which they are read once the originals are gone',
  apply: (tables, command, { end }): { readonly kind: 'messagesCarry' } => {
    const { queueId, messages, records } = command;
    const topicNumber = tables.topics.get(command.topic)?.number ?? 0;
    let nextOffset = advance(end, -records.length);
    const units = messages.flatMap(({ queueOffset, physicalOffset, sizeBytes }) => {
      const copyOffset = nextOffset;
      nextOffset = advance(nextOffset, sizeBytes);
      const unit = tables.queues.unit(topicNumber, queueId, queueOffset);
      if (unit?.physicalOffset !== physicalOffset) return [];
      const termHashes = termHashesOf(records, copyOffset - (end - records.length));
      return [{ ...unit, queueOffset, copyOffset, termHashes }];
    });
    assert(nextOffset === end, 'the command has the records that it lists');
    tables.queues.carried.put(topicNumber, queueId, units);
    return { kind: 'messagesCarry' };
  },
  digest: (words) => words.u32(250),
});

/** LOG. Of many terms, the id and 16 keys are kept, and the last ones: hold id, once key and order key. */
const TERMS_KEPT = { firstCount: 17, lastCount: 3 } as const;

function termHashesOf(records: Uint8Array, at: number): string {
  const [buffer, view] = [
    Buffer.from(records.buffer, records.byteOffset, records.length),
    viewOf(records),
  ];
  const { encoded } = new IndexTerms().read(buffer, view, messageIndexFieldsAt(buffer, view, at));
  const [all, terms]: [string, string[]] = [encoded.toString(), []];
  for (let from = 0; from < all.length; from += termSizeBytesAt(encoded.view, from))
    terms.push(all.slice(from, from + termSizeBytesAt(encoded.view, from)));
  const { firstCount, lastCount } = TERMS_KEPT;
  const leftOut = terms.splice(firstCount, Math.max(0, terms.length - firstCount - lastCount));
  return terms.map(carriedTermHash).join('') + (leftOut.length > 0 ? MORE_KEYS : '');
}

const queueThinFormat = commandFormat(
  'queueThin',
  251,
  {
    topic: field(1, text),
    queueId: field(2, u32),
    beforeOffset: field(3, physicalOffset),
    /** From this offset on, the filters with this digest accept only messages that are carried. */
    sifted: field(
      4,
      list({ group: field(1, text), from: field(2, queueOffset), filters: field(3, text) }),
    ),
    cause: field(5, word(['age', 'size'] as const)),
    atMs: field(6, u64),
  },
  { since: LEVEL_OF.keepOwed },
);

export interface QueueThinnedResult {
  readonly kind: 'queueThinned';
  /** False if the command did nothing, because it would have removed a message that is owed. */
  readonly isThinned: boolean;
  readonly messageCount: number;
}

export const queueThin = defineCommand(queueThinFormat, {
  summary: 'removes the messages of a queue that have no copy at or after a physical offset',
  apply: (tables, command, place): QueueThinnedResult => {
    const refusal = { kind: 'queueThinned', isThinned: false, messageCount: 0 } as const;
    const [topic, needs] = [tables.topics.get(command.topic), new Needs(tables)];
    if (topic === null || !needs.keeps(command.topic)) return refusal;
    const { beforeOffset, queueId } = command;
    const cut = new QueueCut(tables.queues, topic.number, queueId, beforeOffset, 'copyOffset');
    const { unread, others } = debtsOf(tables, needs, topic, queueId, cut.end);
    const sifted = new Map(command.sifted.map((each) => [each.group, each]));
    for (const { group, from, filters } of unread) {
      const known = sifted.get(group);
      const isSifted =
        known !== undefined && known.from <= from && known.filters === digestOf(filters);
      if (!isSifted && cut.countFrom(from) > 0) return refusal;
    }
    for (const offsets of others) for (const at of offsets) if (cut.takes(at)) return refusal;
    const occasion = occasionOf(tables, command, command.cause, place);
    const { messageCount } = removeCut(tables, topic, cut, occasion, needs);
    return { kind: 'queueThinned', isThinned: true, messageCount };
  },
  digest: (words, { isThinned, messageCount }) => {
    words.u32(isThinned ? 251 : 252);
    words.u64(messageCount);
  },
});
