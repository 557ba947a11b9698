/**
 * A log whose first segments are gone, and in which retention has carried three messages of `g`: `b` is in flight, `d` and
 * `e` are unread. `b` was carried once more after `f`, which lies where it was written.
 */
import { concatBytes } from '../../src/base/bytes.ts';
import { LogIndex, type PhysicalOffset, QueueOffset, Term } from '../../src/base/units.ts';
import { LEVEL_OF } from '../../src/protocol/level-of.ts';
import { encodeMembership } from '../../src/protocol/log/membership-codec.ts';
import { type Command, encodeCommandRecord } from '../../src/store/state/features/commands.ts';
import { messageRecord } from './command-log.ts';
import { appendRecords } from './inspect-fixture.ts';
import { baseAt, EntryChain } from './log-fixture.ts';
import { aDelivery, committed } from './loss-fixture.ts';
import { RECOVERED_GROUP, RECOVERED_IDENTITY } from './recovery-fixture.ts';

export const CARRIED_MS = 1_700_000_000_000;
const { segmentSizeBytes } = RECOVERED_IDENTITY;
const QUEUE = { topic: 'a', queueId: 0 };

class Writer {
  readonly chain = new EntryChain(segmentSizeBytes);
  readonly #records = new Map<string, { bytes: Uint8Array; physicalOffset: PhysicalOffset }>();
  #fillerCount = 0;

  /** @returns the index of the entry */
  command(command: Command): LogIndex {
    return this.#append(encodeCommandRecord(command), 'command');
  }

  send(ids: string): void {
    for (const messageId of ids) {
      const place = { ...QUEUE, queueOffset: offsetOf(messageId) };
      const index = this.#append(
        messageRecord({ ...place, messageId, storeTimestampMs: CARRIED_MS }),
        'message',
      );
      const { payload: bytes, payloadOffset: physicalOffset } = committed(this.chain.at(index));
      this.#records.set(messageId, { bytes, physicalOffset });
    }
  }

  carry(ids: string): LogIndex {
    const all = [...ids].map((id) => ({ ...this.#records.get(id)!, queueOffset: offsetOf(id) }));
    const messages = all.map(({ bytes, ...place }) => ({ ...place, sizeBytes: bytes.length }));
    const records = concatBytes(all.map(({ bytes }) => bytes));
    return this.command({ kind: 'messagesCarry', ...QUEUE, messages, records });
  }

  /** Writes to a topic without readers until a new segment begins. @returns its first entry */
  fill() {
    const segmentOf = () =>
      Math.floor(this.chain.at(this.chain.lastIndex).desc.physicalOffset / segmentSizeBytes);
    for (const first = segmentOf(); segmentOf() === first;) {
      const place = { topic: 'b', queueId: 0, queueOffset: this.#fillerCount++ };
      const contents = { body: new Uint8Array(1_500), storeTimestampMs: CARRIED_MS + 1 };
      this.#append(messageRecord({ ...place, ...contents, messageId: 'filler' }), 'message');
    }
    return this.chain.at(this.chain.lastIndex).desc;
  }

  #append(bytes: Uint8Array, kind: 'message' | 'command'): LogIndex {
    const { chain } = this;
    appendRecords(chain, [{ bytes, kind }], { term: Term(1), leaderCommit: chain.lastIndex });
    return chain.lastIndex;
  }
}

function offsetOf(messageId: string): QueueOffset {
  return QueueOffset('abcdef'.indexOf(messageId));
}

export function aCarriedLog() {
  const log = new Writer();
  const { chain } = log;
  const atMs = CARRIED_MS;
  chain.append({ payload: new Uint8Array(0), term: Term(1), type: 'noop' });
  chain.append({ payload: encodeMembership(RECOVERED_GROUP), term: Term(1), type: 'config' });
  const line = { actor: 'n1', action: 'raise', phase: 'done', planHash: '', details: '', atMs };
  const deed = { kind: 'setFeatureLevel', level: LEVEL_OF.keepOwed } as const;
  log.command({ kind: 'admin', line: { ...line, configIndex: LogIndex(0) }, deed });
  for (const topic of 'ab')
    log.command({ kind: 'topicPut', topic, queueCount: 1, permission: 6, messageTypes: [1], atMs });
  log.command({ kind: 'groupPut', group: 'g', maxAttempts: 3, fifo: false, atMs });
  const setUpIndex = chain.lastIndex;
  log.send('abcde');
  log.command(aDelivery('g', 'a', 0, 0, 3));
  const deliveries = [0, 2].map((at) => ({
    queueId: 0,
    queueOffset: QueueOffset(at),
    deliveryId: `dg${at}`,
  }));
  log.command({ kind: 'acknowledge', group: 'g', topic: 'a', deliveries, atMs });
  const { index: firstIndex, physicalOffset } = log.fill();
  log.fill();
  log.carry('b');
  const carryIndex = log.carry('de');
  log.command({
    kind: 'queueThin',
    ...QUEUE,
    beforeOffset: physicalOffset,
    sifted: [],
    cause: 'age',
    atMs,
  });
  log.command({
    kind: 'advanceLogStart',
    firstIndex,
    physicalOffset,
    reason: 'age',
    storeTimestampMs: 0,
    atMs,
  });
  log.fill();
  log.send('f');
  const secondIndex = log.fill().index;
  log.fill();
  log.carry('b');
  log.fill();
  const base = baseAt(chain, physicalOffset - (physicalOffset % segmentSizeBytes));
  return { chain, base, setUpIndex, firstIndex, carryIndex, secondIndex };
}
