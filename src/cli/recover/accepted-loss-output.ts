/** What a recovery from lost entries keeps, drops and loses, as text and as JSON. */

import type { EntryRange } from '../../store/offline/disaster-recovery/entry-marks.ts';
import type {
  LossAccount,
  OffsetRange,
  QueueLoss,
} from '../../store/offline/disaster-recovery/loss-account.ts';
import { givenUpRange } from '../../store/offline/disaster-recovery/loss-files.ts';
import { type LossPlan, lostCountOf } from '../../store/offline/disaster-recovery/loss-plan.ts';
import { membershipBefore } from '../../store/offline/disaster-recovery/recovery-plan.ts';
import type { WalkedEntry } from '../../store/offline/inspect/walk-options.ts';
import { carriedIn } from '../../store/state/features/records.ts';
import { entryJson } from '../log/log-dump-output.ts';
import { decodedRecords } from '../log/log-records.ts';
import { jsonLine } from '../output/json.ts';
import { keptSitesFacts, keptSitesOf } from '../output/kept-sites.ts';
import { labelled } from '../output/log-words.ts';
import { type Column, cell, type Paint, plural, printable, tableLines } from '../output/text.ts';
import { rangeJson, rangesText } from './lost-range-output.ts';
import { lossText as boundText } from './recovery-output.ts';

const LABEL_AT = 14;
const QUEUE_COLUMNS: readonly Column[] = [
  { title: 'topic', align: 'left' },
  { title: 'queue', align: 'right' },
  { title: 'lost', align: 'right' },
  { title: 'at offsets', align: 'left' },
  { title: 'given up', align: 'right' },
  { title: 'of offsets', align: 'left' },
];
const GROUP_COLUMNS: readonly Column[] = [
  { title: 'group', align: 'left' },
  { title: 'topic', align: 'left' },
  { title: 'lost', align: 'right' },
  { title: 'given up', align: 'right' },
];
/** Limit for a table cell; JSON lists all ranges. */
const RANGES_SHOWN_MAX = 3;

/** Messages that can no longer be delivered. */
export function goneCountOf({ lostCount, givenUpCount }: LossAccount): number {
  return lostCount + givenUpCount;
}

export function givenUpFileOf({ winner, newClusterId }: LossPlan): string {
  return `${winner.survivor.directory}/given-up-before-${newClusterId}.jsonl`;
}

export function lossPlanText(
  plan: LossPlan,
  account: LossAccount,
  columns: number,
  paint: Paint,
): string {
  const facts = factsOf(plan, account).flatMap(([label, text, isLoss]) =>
    labelled(label, text, LABEL_AT, columns).map((line) => (isLoss ? paint(line, 'bad') : line)),
  );
  const parts = ['', ...facts, ''];
  if (account.queues.length > 0) {
    parts.push(...tableLines(QUEUE_COLUMNS, account.queues.map(queueRow), paint), '');
  }
  if (account.groups.length === 0) {
    parts.push('unconsumed: none, in consumer groups that have received from these topics', '');
  } else {
    const rows = account.groups.map((each) => [
      cell(printable(each.group)),
      cell(printable(each.topic)),
      cell(each.unconsumedLostCount, each.unconsumedLostCount > 0 ? 'bad' : 'plain'),
      cell(each.unconsumedGivenUpCount),
    ]);
    parts.push('unconsumed, by group', ...tableLines(GROUP_COLUMNS, rows, paint), '');
  }
  return parts.join('\n');
}

type Fact = readonly [label: string, text: string, isLoss: boolean];

function factsOf(plan: LossPlan, account: LossAccount): readonly Fact[] {
  const { winner, snapshot, lost, provenIndex, keptFrom, lastIndex, bound, out } = plan;
  const { survivor } = winner;
  const count = lostCountOf(plan);
  const entries = count === 1 ? 'entry' : `${count} entries,`;
  const committed = lost.every(({ to }) => to <= provenIndex)
    ? 'the broker group had committed all of it'
    : `the broker group had committed entries up to ${provenIndex}`;
  const kept =
    keptFrom === null
      ? 'no message: the log starts empty'
      : `messages from entry ${keptFrom} to ${lastIndex}`;
  const { from, to } = givenUpRange(plan);
  const facts: Fact[] = [
    ['continues', `${survivor.nodeId}, alone, from ${survivor.directory}`, false],
    [
      'lost',
      count === 0
        ? 'nothing relevant: the broker group had already deleted these entries'
        : `${entries} ${rangesText(lost)}, with ${plural(account.lostCount, 'message')} that cannot be read; ${committed}`,
      count > 0,
    ],
    [
      'given up',
      `${plural(account.givenUpCount, 'message')} that can be read, of entries ${from} to ${to}: they are dropped with the start of the log, and are written to ${givenUpFileOf(plan)} first`,
      account.givenUpCount > 0,
    ],
    [
      'kept',
      `${kept}; topics, consumer groups, offsets, deliveries and the de-duplication window as they are after entry ${lastIndex}, from the snapshot at ${snapshot.info.appliedIndex}`,
      false,
    ],
  ];
  if (lost.length > 0) {
    const text =
      'the ids of lost messages: if one is sent again it is stored as new, even if it had been consumed';
    facts.push(['not known', text, true]);
  }
  if (bound !== null) facts.push(['may be lost', boundText(bound), true]);
  const sites = keptSitesOf(membershipBefore(survivor), plan.membership);
  return [
    ...facts,
    [
      'cluster',
      `${plan.newClusterId} instead of ${survivor.clusterId}, from term ${plan.newTerm} on`,
      false,
    ],
    [
      'excluded',
      `${out.join(', ')}: never start them again; wipe their directories, and do not reuse their ids`,
      false,
    ],
    ...keptSitesFacts(sites).map(([label, text]) => [label, text, false] as const),
  ];
}

function queueRow({ topic, queueId, lost, lostCount, gone, givenUpCount }: QueueLoss) {
  return [
    cell(printable(topic)),
    cell(queueId),
    cell(lostCount, lostCount > 0 ? 'bad' : 'plain'),
    cell(offsetsText(lost)),
    cell(givenUpCount),
    cell(offsetsText([gone])),
  ];
}

function offsetsText(ranges: readonly OffsetRange[]): string {
  if (ranges.length === 0) return '-';
  const shown = ranges
    .slice(0, RANGES_SHOWN_MAX)
    .map(({ from, to }) => (from === to ? `${from}` : `${from}-${to}`));
  const rest = ranges.length - shown.length;
  return [...shown, ...(rest > 0 ? [`${rest} more`] : [])].join(', ');
}

export function lossPlanJson(plan: LossPlan, account: LossAccount): object {
  const { winner, snapshot, lost, provenIndex, keptFrom, lastIndex, bound, out } = plan;
  const { survivor } = winner;
  return {
    node: survivor.nodeId,
    directory: survivor.directory,
    clusterId: survivor.clusterId,
    groupId: survivor.groupId,
    newClusterId: plan.newClusterId,
    newTerm: String(plan.newTerm),
    out,
    sites: keptSitesOf(membershipBefore(survivor), plan.membership),
    snapshot: { path: snapshot.path, index: String(snapshot.info.appliedIndex) },
    lostEntries: lost.map(rangeJson),
    provenIndex: String(provenIndex),
    lastIndex: String(lastIndex),
    keptFrom: keptFrom === null ? null : String(keptFrom),
    givenUpEntries: rangeJson(givenUpRange(plan)),
    givenUpFile: givenUpFileOf(plan),
    lostMessages: String(account.lostCount),
    givenUpMessages: String(account.givenUpCount),
    queues: account.queues.map((queue) => ({
      topic: queue.topic,
      queueId: queue.queueId,
      lost: queue.lost.map(offsetRangeJson),
      lostMessages: String(queue.lostCount),
      gone: offsetRangeJson(queue.gone),
      givenUpMessages: String(queue.givenUpCount),
    })),
    groups: account.groups.map((each) => ({
      group: each.group,
      topic: each.topic,
      unconsumedLost: String(each.unconsumedLostCount),
      unconsumedGivenUp: String(each.unconsumedGivenUpCount),
    })),
    unseen:
      bound === null
        ? null
        : {
            messagesPerSecond: bound.messagesPerSecond,
            unseenMs: bound.unseenMs,
            messagesMax: String(bound.messagesMax),
          },
  };
}

function offsetRangeJson({ from, to }: OffsetRange): object {
  return { from: String(from), to: String(to) };
}

/** The entry's messages as `mq-raft log dump --bodies text -o json` prints them; null if the entry has none. */
export function givenUpLine(entry: WalkedEntry, directory: string): string | null {
  if (entry.header.desc.type !== 'data' || entry.body.kind === 'bad') return null;
  const decoded = decodedRecords(entry.body.payload);
  const records = decoded.records.flatMap((each) =>
    each.kind === 'message' ? each : carriedIn(each),
  );
  if (records.length === 0) return null;
  const form = { directory, columns: 0, paint: (text: string) => text, bodies: 'text' } as const;
  return entryJson(entry, { ...decoded, records }, form);
}

/** The placeholder line for unreadable entries. */
export function lostEntriesLine({ from, to }: EntryRange): string {
  return jsonLine({ kind: 'lostEntries', from: String(from), to: String(to) });
}
