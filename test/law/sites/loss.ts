/** What a fail-over has really lost, told from the two logs and the ledger, and what follows for the law and the list. */
import { topicOfLiteHome } from '../../../src/broker/common/names.ts';
import type { JudgedItem, JudgedMessage } from '../../../src/cli/site/reconcile/run.ts';
import { incarnationOfOffset, withoutJumps } from '../../../src/protocol/fork-offsets.ts';
import { messageIdOf, type StoredMessage } from '../../../src/protocol/message/message-record.ts';
import { incarnationOf } from '../../../src/raft/incarnation.ts';
import type { StoredEntry } from '../../../src/store/log/commit-log.ts';
import type { CommittedEntry } from '../../../src/store/state/derived-state.ts';
import { recordsOf } from '../../../src/store/state/features/records.ts';
import type { MemoryReplica } from '../../broker/memory-replica.ts';
import { codecOfFlags, tokenOf } from '../clients/bodies.ts';
import { type Account, type Reader, type Send, SKEW_MS_MAX, type Span } from '../model/facts.ts';
import type { Ledger } from '../model/ledger.ts';

const GZIP_FIRST_BYTE = 0x1f;
/** Shorter than any invisible time, also after a frozen connection. */
const PROMPT_MS = 500;

interface Disaster {
  /** When the standby stopped. */
  readonly fromMs: number;
  readonly keptCount: number;
  /** The log of the lost leader, with entries that were never committed. */
  readonly disk: readonly StoredEntry[];
  readonly old: MemoryReplica;
  readonly survivor: MemoryReplica;
}

export interface Loss extends Disaster {
  readonly incarnation: number;
  /** The tries that the survivors have a record of. */
  readonly keptTries: ReadonlySet<string>;
  /** Acknowledged sends of which they have none. */
  readonly lost: readonly Send[];
  readonly acknowledged: readonly (readonly [Reader, Send])[];
  readonly recalled: readonly Send[];
  readonly idsOf: ReadonlyMap<Send, string | null>;
}

/** Takes back from the ledger what the lost entries had promised. The messages themselves stay owed. */
export function allowForLoss(ledger: Ledger, disaster: Disaster): Loss {
  const { fromMs, keptCount, old, survivor } = disaster;
  const incarnation = incarnationOf(old.term());
  const keptMessages = messagesIn(old.applied.slice(0, keptCount));
  const kept = new Set(keptMessages.map((message) => sendOf(ledger, message)));
  const tail = messagesIn(old.applied.slice(keptCount));
  const idsOf = new Map<Send, string | null>();
  for (const message of [...keptMessages, ...tail]) {
    const send = sendOf(ledger, message);
    if (send !== null) idsOf.set(send, messageIdOf(message));
  }
  const lost = [...idsOf.keys()].filter((send) => !kept.has(send) && send.okMs !== null);
  const acknowledged: [Reader, Send][] = [];
  const recalled = ledger.sends.filter(
    ({ recall, story }) =>
      recall === 'done' && story.some(({ atMs, text }) => atMs >= fromMs && /recalled/.test(text)),
  );
  for (const send of ledger.sends) {
    // It comes again late, and out of order.
    if (!kept.has(send) && idsOf.has(send)) send.key = null;
    if (kept.has(send) && recalled.includes(send)) send.recall = 'asked';
    const topic = send.isLite ? `%LITE%${send.topic}` : send.topic;
    const places = send.places.filter(
      ({ queueId, queueOffset }) =>
        incarnationOfOffset(queueOffset) < incarnation ||
        (withoutJumps(queueOffset) < survivor.state.queueRange(topic, queueId).next &&
          kept.has(send)),
    );
    send.places.splice(0, Infinity, ...places);
    for (const reader of ledger.readers) {
      const account = ledger.accountOf(reader, send);
      const { acknowledged: ack, letters, replays } = account;
      if (isWrittenAfter(ledger, reader, ack, fromMs)) acknowledged.push([reader, send]);
      for (const replay of replays) if (replay.untilMs >= fromMs) replay.isDone = false;
      const anew = { fromMs: ledger.nowMs(), untilMs: ledger.nowMs() };
      // As after a reset, it may come again, and an old handle gets an OK that means nothing.
      const mayComeAgain = account.receivedMs.length > 0 && (ack?.atMs ?? Infinity) >= fromMs;
      if (mayComeAgain) replays.push({ ...anew, isDone: false });
      for (const letter of letters) {
        if (letter.diedMs < fromMs - SKEW_MS_MAX) continue;
        letter.lastSeenMs = Infinity;
        // Without its letter the reader is owed the message again, as after a replay.
        replays.push({ ...anew, isDone: letter.diedMs > fromMs + SKEW_MS_MAX });
      }
    }
  }
  // The survivors do not know of these readers yet.
  ledger.polls.splice(0, Infinity, ...ledger.polls.filter(({ untilMs }) => untilMs < fromMs));
  for (const decision of ledger.decisions) {
    if (decision.kind === 'reset' && decision.untilMs >= fromMs) decision.to.length = 0;
  }
  const keptTries = new Set(keptMessages.map(tryOf));
  return { ...disaster, incarnation, keptTries, lost, acknowledged, recalled, idsOf };
}

/** An acknowledgement also gets an OK, and writes nothing, if its delivery has expired or a decision has ended it. */
function isWrittenAfter(
  ledger: Ledger,
  reader: Reader,
  ack: Account['acknowledged'],
  fromMs: number,
): boolean {
  if (ack === null || !reader.acknowledgesEach || ack.receivedMs <= fromMs + SKEW_MS_MAX)
    return false;
  const mayEnd = (each: Span) => each.untilMs >= fromMs && each.fromMs <= ack.atMs;
  return ack.atMs - ack.receivedMs < PROMPT_MS && !ledger.decisions.some(mayEnd);
}

/** To the law it is one more try of the send. */
export function noteResent(ledger: Ledger, { found, index, state }: JudgedMessage): void {
  const send = sendOf(ledger, found.message);
  if (send === null) return;
  ledger.tell(send, `reconcile finds it in entry ${index}: ${state}`);
  send.lastTryMs = ledger.nowMs();
}

/** @param items from the best disk of every lost site */
export function judgeList(ledger: Ledger, losses: readonly Loss[], items: readonly JudgedItem[]) {
  for (const { acknowledged, idsOf, incarnation, keptTries, lost, old, recalled } of losses) {
    const own = items.filter((item) => 'term' in item && incarnationOf(item.term) === incarnation);
    const listed = new Set<Send | null>();
    for (const item of own) {
      if (item.kind === 'unreadable') continue;
      const send = item.kind === 'message' ? sendOf(ledger, item.found.message) : null;
      if (item.isCommitted && item.index > old.applied.length) {
        ledger.violate('misListed', `entry ${item.index} was never committed`, send, null);
      }
      if (item.kind !== 'message' || item.found.role === 'sentBack') continue;
      listed.add(send);
      if (send === null || keptTries.has(tryOf(item.found.message))) {
        ledger.violate('misListed', `entry ${item.index} has only a copy`, send, null);
      }
    }
    for (const send of lost.filter((each) => !listed.has(each))) {
      ledger.violate('unlisted', `the list lacks ${send.name}`, send, null);
    }
    const isAbout = (item: JudgedItem, send: Send) =>
      'about' in item && item.about?.messageId === idsOf.get(send);
    for (const [reader, send] of acknowledged) {
      const isIts = (item: JudgedItem) =>
        item.kind === 'acknowledgement' && item.group === reader.group;
      if (own.some((item) => isIts(item) && isAbout(item, send))) continue;
      ledger.violate(
        'unlisted',
        `the list lacks that ${reader.name} acknowledged it`,
        send,
        reader,
      );
    }
    for (const send of recalled) {
      if (own.some((item) => item.kind === 'decision' && isAbout(item, send))) continue;
      ledger.violate('unlisted', `the list lacks the recall of ${send.name}`, send, null);
    }
  }
}

function messagesIn(entries: readonly CommittedEntry[]): readonly StoredMessage[] {
  return entries.flatMap(({ payload }) =>
    [...recordsOf(payload)].flatMap((record) =>
      record.kind === 'message' ? [record.message] : [],
    ),
  );
}

/** null for a copy in a retry or dead-letter topic. */
function sendOf(ledger: Ledger, { body, bornTimestampMs, sysFlag, topic }: StoredMessage) {
  const token = tokenOf(body, body[0] === GZIP_FIRST_BYTE ? 'gzip' : codecOfFlags(sysFlag));
  return ledger.find({ topic: topicOfLiteHome(topic) ?? topic, token, bornMs: bornTimestampMs });
}

/** The same for a message and every copy that a broker makes of it. */
function tryOf(message: StoredMessage): string {
  return `${messageIdOf(message)} ${message.bornTimestampMs}`;
}
