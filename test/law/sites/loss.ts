/** What a failover has really lost, told from the two logs and the ledger, and what follows for the law and the list. */

import type { AssessedItem, AssessedMessage } from '../../../src/cli/site/reconcile/run.ts';
import { messageIdOf, type StoredMessage } from '../../../src/protocol/message/message-record.ts';
import { incarnationOf } from '../../../src/raft/incarnation.ts';
import type { StoredEntry } from '../../../src/store/log/commit-log.ts';
import type { CommittedEntry } from '../../../src/store/state/derived-state.ts';
import type { Command } from '../../../src/store/state/features/commands.ts';
import { recordsOf } from '../../../src/store/state/features/records.ts';
import type { MemoryReplica } from '../../broker/memory-replica.ts';
import { chosenFromMs, hasReturnedSince, isRecallUndone, lettersOf } from '../model/copies.ts';
import { excuseOfLostRepeat } from '../model/duplicates.ts';
import type { CopyEvent, Delivery, Place, Reader, Send } from '../model/facts.ts';
import type { Ledger } from '../model/ledger.ts';
import { OUTLIVES } from '../model/undone.ts';
import { retryAddresseeOf, sendOf } from '../witness.ts';

/** Shorter than any invisible time, also after a frozen connection. */
const PROMPT_MS = 500;

export interface LostGroup {
  readonly name: string;
  readonly keptCount: number;
  /** The log of the lost leader, with entries that were never committed. */
  readonly disk: readonly StoredEntry[];
  readonly old: MemoryReplica;
  readonly survivor: MemoryReplica;
}

interface Disaster {
  /** When the standbys stopped. */
  readonly fromMs: number;
  readonly groups: readonly LostGroup[];
  /** The logs of the other broker groups. */
  readonly spared: readonly MemoryReplica[];
}

export interface Loss extends Disaster {
  /** Acknowledged sends of which no broker group has a record any more. */
  readonly lost: readonly Send[];
  readonly acknowledged: readonly (readonly [Reader, Send])[];
  readonly recalled: readonly Send[];
  readonly idsOf: ReadonlyMap<Send, string | null>;
}

/** Takes back from the ledger what the lost entries had promised. The messages themselves stay owed. */
export function allowForLoss(ledger: Ledger, disaster: Disaster): Loss {
  const { fromMs, groups, spared } = disaster;
  const sendsIn = (entries: readonly CommittedEntry[]) =>
    new Map(
      messagesIn(entries).flatMap((message) => {
        const send = sendOf(ledger, message);
        return send === null ? [] : [[send, messageIdOf(message)] as const];
      }),
    );
  const elsewhere = sendsIn(spared.flatMap(({ applied }) => applied));
  const keptIn = new Map(groups.map(({ name, survivor }) => [name, sendsIn(survivor.applied)]));
  const kept = new Map([elsewhere, ...keptIn.values()].flatMap((each) => [...each]));
  const tail = sendsIn(groups.flatMap(({ keptCount, old }) => old.applied.slice(keptCount)));
  const idsOf = new Map([...kept, ...tail]);
  // The half message of a bundle stands for its parts.
  const isKept = (send: Send) =>
    kept.has(send) || (send.transaction !== null && kept.has(send.bundle ?? send));
  const lost = [...tail.keys()].filter((send) => !isKept(send) && send.okMs !== null);
  const acknowledged: [Reader, Send][] = [];
  const brokerGroups = groups.map(({ name }) => name);
  const isLostRecall = ({ atMs, kind }: CopyEvent) => kind === 'recall' && atMs >= fromMs;
  const recalled = ledger.sends.filter(
    (send) =>
      send.recall === 'done' &&
      send.copies.some(
        (copy) =>
          brokerGroups.includes(copy.brokerGroup) &&
          copy.events.some(isLostRecall) &&
          (isRecallUndone(send) || tail.has(send)),
      ),
  );
  for (const send of ledger.sends) {
    if (!kept.has(send) && idsOf.has(send)) send.isLate = true;
    if (kept.has(send) && recalled.includes(send)) {
      ledger.judges(OUTLIVES, 'decisionLost');
      send.recall = 'asked';
    }
    const places = send.places.filter((place) => {
      const survivor = groups.find(({ name }) => name === place.brokerGroup)?.survivor;
      return (
        survivor === undefined ||
        (keptIn.get(place.brokerGroup)?.has(send) && holds(survivor, send, place))
      );
    });
    send.places.splice(0, Infinity, ...places);
    for (const reader of ledger.readers) {
      const done = ledger
        .accountOf(reader, send)
        .deliveries.findLast(({ acknowledgedMs }) => (acknowledgedMs ?? -1) >= fromMs);
      if (done !== undefined && isAcknowledgementLost(ledger, done, brokerGroups, fromMs))
        acknowledged.push([reader, send]);
    }
  }
  ledger.siteLosses.push({ brokerGroups, fromMs, untilMs: ledger.nowMs() });
  forgetSince(ledger, fromMs);
  return { ...disaster, lost, acknowledged, recalled, idsOf };
}

/** Removes from the ledger the facts that only the lost entries recorded. */
function forgetSince(ledger: Ledger, fromMs: number): void {
  const { fixings, subscriptions } = ledger;
  const outlives = (atMs: number) => ledger.judges(OUTLIVES, atMs < fromMs ? null : 'decisionLost');
  fixings.splice(0, Infinity, ...fixings.filter(({ untilMs }) => outlives(untilMs)));
  for (const each of subscriptions) if (!outlives(each.fromMs)) each.untilMs = each.fromMs;
}

function holds({ state }: MemoryReplica, send: Send, { queueId, queueOffset }: Place): boolean {
  const topic = send.isLite ? `%LITE%${send.topic}` : send.topic;
  const queue = state.shownQueue(topic, queueId);
  const local = queue.local(queueOffset);
  return local < state.queueRange(topic, queueId).next && queue.shown(local) === queueOffset;
}

/** An acknowledgement also gets an OK, and writes nothing, if its delivery has expired or a decision has ended it. */
function isAcknowledgementLost(
  ledger: Ledger,
  done: Delivery,
  lost: readonly string[],
  fromMs: number,
): boolean {
  const { acknowledgedMs, place, reader, receivedMs, send } = done;
  // A retry is in any broker group that has a copy.
  const areLost = (place === null ? send.copies : [place]).map(({ brokerGroup }) =>
    lost.includes(brokerGroup),
  );
  if (!reader.acknowledgesEach || !areLost.includes(true)) return false;
  const mayEnd = ({ atMs, group, kind }: CopyEvent) =>
    kind !== 'siteLoss' &&
    (group ?? reader.group) === reader.group &&
    atMs >= Math.min(fromMs, chosenFromMs(done)) &&
    atMs <= acknowledgedMs!;
  // A repeated poll gives one delivery twice. The listener may fail the one and acknowledge the other.
  const hasDied = lettersOf(send, reader).some(
    ({ storedMs }) => storedMs >= chosenFromMs(done) && storedMs <= acknowledgedMs!,
  );
  const isEnded = hasDied || send.copies.some(({ events }) => events.some(mayEnd));
  const unsure = receivedMs <= fromMs || areLost.includes(false) ? 'endUndone' : null;
  const expired = acknowledgedMs! - receivedMs < PROMPT_MS ? null : 'deliveryExpired';
  const excuse = isEnded ? 'takenUnfinished' : (expired ?? unsure);
  return ledger.judges('a lost acknowledgement is listed', excuse);
}

/** To the law it is one more try of the send. */
export function noteResent(ledger: Ledger, name: string, item: AssessedMessage): void {
  const send = sendOf(ledger, item.found.message);
  if (send === null) return;
  ledger.tell(
    send,
    `reconcile finds it in entry ${item.index} of ${name}: ${item.state} ${item.reason}`,
  );
  // A recall in an entry that the lost leader had not committed counts: its caller heard no outcome.
  const lost = send.copies.find(({ bornMs }) => bornMs === item.found.message.bornTimestampMs);
  if (item.state === 'withdrawn' && send.recall !== null)
    lost?.events.push({ kind: 'recall', group: null, atMs: ledger.nowMs() });
  const { bornTimestampMs } = item.found.message;
  if (!item.isCommitted)
    send.uncommittedBornMs = [...(send.uncommittedBornMs ?? []), bornTimestampMs];
  send.lastTryMs = ledger.nowMs();
}

/** @param lists by broker group, from the best disk of every lost site */
export function judgeLists(
  ledger: Ledger,
  losses: readonly Loss[],
  lists: ReadonlyMap<string, readonly AssessedItem[]>,
): void {
  for (const { acknowledged, fromMs, groups, idsOf, lost, recalled } of losses) {
    const own = groups.flatMap((group) =>
      trueItemsOf(ledger, group, fromMs, lists.get(group.name) ?? []),
    );
    const listed = new Set(
      own.map((item) => (item.kind === 'message' ? sendOf(ledger, item.found.message) : null)),
    );
    for (const send of lost.filter((each) => !listed.has(each))) {
      ledger.violate('unlisted', `the list lacks ${send.name}`, send, null);
    }
    const isAbout = (item: AssessedItem, send: Send) =>
      'about' in item && item.about?.messageId === idsOf.get(send);
    for (const [reader, send] of acknowledged) {
      const isIts = (item: AssessedItem) =>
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

/** Checks the items of one loss of a broker group. @returns them, without retries and dead letters */
function trueItemsOf(
  ledger: Ledger,
  { name, old, keptCount }: LostGroup,
  fromMs: number,
  all: readonly AssessedItem[],
) {
  const keptTries = new Set(messagesIn(old.applied.slice(0, keptCount)).map(tryOf));
  return all.filter((item) => {
    if (item.kind === 'unreadable' || incarnationOf(item.term) !== incarnationOf(old.term()))
      return false;
    const send = item.kind === 'message' ? sendOf(ledger, item.found.message) : null;
    if (item.isCommitted && item.index > old.applied.length) {
      ledger.violate('misListed', `entry ${item.index} was never committed`, send, null);
    }
    if (item.kind !== 'message') return true;
    if (item.found.role === 'sentBack' || item.found.role === 'deadLetter') return false;
    const { message } = item.found;
    if (retryAddresseeOf(message) !== null) return false;
    const itsTry = { brokerGroup: name, bornMs: message.bornTimestampMs };
    const isKept =
      keptTries.has(tryOf(message)) &&
      !(send && hasReturnedSince(send, itsTry, fromMs, !item.isCommitted));
    const excuse =
      isKept && send !== null ? excuseOfLostRepeat(ledger, send, itsTry, fromMs) : null;
    if (ledger.judges('a listed message was lost', excuse) && (send === null || isKept)) {
      ledger.violate('misListed', `entry ${item.index} has only a copy`, send, null);
    }
    return true;
  });
}

export function messagesIn(entries: readonly CommittedEntry[]): readonly StoredMessage[] {
  return entries.flatMap(({ payload, type }) =>
    [...(type === 'data' ? recordsOf(payload) : [])].flatMap((record) =>
      record.kind === 'message' ? [record.message] : [],
    ),
  );
}

export function commandsIn(entries: readonly CommittedEntry[]): readonly Command[] {
  return entries
    .flatMap(({ payload, type }) => (type === 'data' ? [...recordsOf(payload)] : []))
    .flatMap((record) => (record.kind === 'command' ? record.command : []));
}

/** The same for a message and every copy that a broker makes of it. */
function tryOf(message: StoredMessage): string {
  return `${messageIdOf(message)} ${message.bornTimestampMs}`;
}
