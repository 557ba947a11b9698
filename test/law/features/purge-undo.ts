/**
 * The brokers' part of `archive replay --purged`, with their logs in place of the archive. The account has to say where the
 * messages were that a purge took from a consumer group, and a copy for that group must reach it and no other.
 */
import type { StoredMessage } from '../../../src/protocol/message/message-record.ts';
import type { Loss } from '../../../src/protocol/requests/account.ts';
import { keptCopiesOf, lettersOf, movesOf, removalOf, takingsOf } from '../model/copies.ts';
import type { Excuse } from '../model/excuses.ts';
import type { Copy, Reader, Send } from '../model/facts.ts';
import { heardFromMs } from '../model/known.ts';
import type { Ledger } from '../model/ledger.ts';
import { isBeforeStart } from '../model/starts.ts';
import { mayBeUndone } from '../model/undone.ts';
import { messagesIn } from '../sites/loss.ts';
import { sendOf } from '../witness.ts';
import { purge } from './decisions.ts';
import type { Feature, Stage } from './feature.ts';
import { putBack } from './old-messages.ts';
import { sendBurst } from './sends.ts';

const COPY_COUNT = 4;

interface Undo {
  readonly reader: Reader;
  readonly topic: string;
  /** When the purge began. */
  readonly fromMs: number;
}

export const PURGE_UNDO: Feature = {
  name: 'purge undone',
  perMinute: 0.5,
  act: async (stage) => {
    const { cluster, groups, ledger, random } = stage;
    const group = random.pick(groups);
    const { reader } = group;
    const topic = random.pick(reader.topics);
    const seats = group.seats.filter(({ program }) => program !== null);
    for (const seat of seats) group.stop(seat);
    await sendBurst(stage);
    const undo = { reader, topic, fromMs: ledger.nowMs() };
    await purge(stage, topic, false);
    if (!group.isClosed) for (const seat of seats) group.start(seat);
    // The account does not follow members that keep their own offsets.
    for (const name of reader.isBroadcasting ? [] : cluster.names)
      await judgePlaces(stage, undo, name);
    for (let count = 0; count < COPY_COUNT; count++) await putBack(stage, topic, reader.group);
    return true;
  },
};

async function judgePlaces(stage: Stage, undo: Undo, brokerGroup: string): Promise<void> {
  const { cluster, ledger } = stage;
  const { fromMs, reader, topic } = undo;
  const untilMs = ledger.nowMs();
  const losses = await lossesIn(stage, undo, brokerGroup);
  const log = cluster.named(brokerGroup)?.options.log.applied ?? [];
  const placed = new Set(
    messagesIn(log)
      .filter((message) => losses?.some((loss) => isPlaceOf(loss, message)))
      .map((message) => sendOf(ledger, message)),
  );
  const isPurged = (copy: Copy) => {
    const removal = removalOf(copy, untilMs - 1);
    return copy.brokerGroup === brokerGroup && removal?.kind === 'purge' && removal.atMs >= fromMs;
  };
  for (const send of ledger.sends.filter(
    (each) => each.topic === topic && isLacked(ledger, reader, each),
  )) {
    for (const copy of keptCopiesOf(send).filter(isPurged)) {
      const failed = losses === null || log.length === 0 ? 'lookUpFailed' : null;
      const excuse = placed.has(send) ? null : (failed ?? excuseOf(ledger, undo, send, copy));
      if (ledger.judges('a purged message can be found again', excuse) && !placed.has(send))
        ledger.violate(
          'miscounted',
          `the losses of ${reader.group} lack ${send.name}`,
          send,
          reader,
        );
    }
  }
}

/** @returns null if the broker group refuses */
async function lossesIn(
  { operator }: Stage,
  { reader: { group }, topic }: Undo,
  brokerGroup: string,
) {
  const request = { kind: 'topicLosses', topic, group, day: null, withPlaces: true } as const;
  const losses: Loss[] = [];
  for (let from = 0; ;) {
    const page = await operator.ask({ ...request, from }, brokerGroup);
    if (page === null) return null;
    losses.push(...page.losses);
    if (page.next === null) return losses;
    from = page.next;
  }
}

function isPlaceOf({ places, queueId }: Loss, message: StoredMessage): boolean {
  const { physicalOffset, queueOffset } = message;
  if (places === undefined || queueId !== message.queueId) return false;
  if (physicalOffset < places.firstOffset || physicalOffset > places.lastOffset) return false;
  return places.runs.some(({ end, from }) => from <= queueOffset && queueOffset < end);
}

function isLacked(ledger: Ledger, reader: Reader, send: Send): boolean {
  const hasCome =
    ledger.accountOf(reader, send).receivedMs.length + lettersOf(send, reader).length > 0;
  return !hasCome && reader.accepts(send) && reader.isLite === send.isLite;
}

function excuseOf(ledger: Ledger, { fromMs, reader }: Undo, send: Send, copy: Copy): Excuse | null {
  const untilMs = ledger.nowMs();
  if (mayBeUndone(ledger, { fromMs, untilMs })) return 'decisionLost';
  if (heardFromMs(ledger, { reader, send }, copy, untilMs) >= fromMs) return 'pollUntold';
  if (ledger.leavingOf(send, copy) !== undefined) return 'leftBehind';
  if (isBeforeStart(ledger, reader, send, { fromMs: 0, untilMs })) return 'start';
  // A removal that a failover has undone still keeps the copy from a member that was moved over it.
  const takings = takingsOf(ledger, { reader, send }, copy, fromMs);
  if (takings.some(({ undoneMs }) => undoneMs !== undefined)) return 'takenUnfinished';
  return movesOf(copy, reader).some(({ kind }) => kind !== 'rewind') ? 'takenUnfinished' : null;
}
