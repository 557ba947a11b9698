/**
 * When each reader began to consume a topic. A reader is a consumer group, or one member of a broadcasting group. It gets
 * every message that was stored after that time, also in queues that it learns of later.
 *
 * The rows outlive the topic, as the offsets in a client's memory or file do.
 */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { field, list, text, u32, u64 } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { readers } from '../../tables/consumers/reader-tables.ts';
import { defineCommand } from '../define-command.ts';
import { staleFiles } from './stale-files.ts';

/** Bits of `traits`. Stored in the log, so they must never change. */
export const TRAIT = {
  /** The reader has locked a queue, so it may rely on the order of a queue selector's keys. */
  orderly: 1,
  /** The reader has pulled with gRPC. */
  grpcPull: 2,
  /** The reader has pulled with a classic client that does not send the broker name. */
  namelessPull: 4,
  /** `sinceMs` is from the clock of another broker group. */
  told: 8,
  /** Pop consumers have taken the queues of the reader's pull members, which may only be pausing. */
  formerPull: 16,
  /** An operator has confirmed that the reader's `grpcPull` programs have ended, or may skip messages. */
  skipsAtConversion: 32,
  /** An operator has confirmed the same for the `namelessPull` programs. */
  skipsAtRetirement: 64,
  /** A pull member has saved an offset, or has tried to. */
  savesOffsets: 128,
  /** Before the first save, a member outside its epoch was served past the reader's offset. */
  selfPlaced: 256,
  /** The reader has pulled a deleted topic of this name, although its row is younger than that. */
  formerTopic: 512,
  /** Some broker group has a row for this broadcasting member in stale-files.ts. */
  staleFile: 1024,
} as const;

/** A set of queue ids is stored as the hexadecimal digits of a number with one bit for each. */
export function queueBitsOf(digits: string): bigint {
  return /^[0-9a-f]+$/.test(digits) ? BigInt(`0x${digits}`) : 0n;
}

export function digitsOf(queueBits: bigint): string {
  return queueBits === 0n ? '' : queueBits.toString(16);
}

const readerPutFormat = commandFormat(
  'readerPut',
  141,
  {
    group: field(1, text),
    topic: field(2, text),
    clientId: field(3, text),
    sinceMs: field(4, u64),
    traits: field(5, u32),
    ownQueues: field(6, text),
    fixedQueues: field(7, text),
    /** Readers of the same consumer group that make room for this one. */
    forgotten: field(8, list({ topic: field(1, text), clientId: field(2, text) })),
  },
  { since: LEVEL_OF.readers },
);

export const readerPut = defineCommand(readerPutFormat, {
  summary: 'records a reader of a topic: keeps the earlier start, and adds traits and queues',
  apply: (tables, { forgotten, ...put }): { readonly kind: 'readerPut' } => {
    const { group, topic, clientId } = put;
    const topicNumber = tables.topics.get(topic)?.number;
    if (tables.groups.get(group) === null || topicNumber === undefined)
      return { kind: 'readerPut' };
    const rows = tables.of(readers);
    for (const each of forgotten) {
      rows.delete({ group, ...each });
      tables.of(staleFiles).clear({ group, ...each });
    }
    const known = rows.get({ group, topic, clientId });
    const merged = (name: 'ownQueues' | 'fixedQueues'): string => {
      const before = known?.topicNumber === topicNumber ? known[name] : '';
      return digitsOf(queueBitsOf(before) | queueBitsOf(put[name]));
    };
    const keepsNumber = clientId === '' && tables.admin.featureLevel >= LEVEL_OF.pullFence;
    rows.put({
      group,
      topic,
      clientId,
      topicNumber: keepsNumber ? (known?.topicNumber ?? topicNumber) : topicNumber,
      sinceMs: Math.min(put.sinceMs, known?.sinceMs ?? put.sinceMs),
      traits: (put.traits | (known?.traits ?? 0)) >>> 0,
      ownQueues: merged('ownQueues'),
      fixedQueues: merged('fixedQueues'),
    });
    return { kind: 'readerPut' };
  },
  digest: (words) => words.u32(141),
});
