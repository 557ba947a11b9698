/** The state of an export, and the operator's next step. Pure. */
import { plural } from '../output/text.ts';

export interface GroupState {
  readonly group: string;
  /** Running consumers; null: unknown. */
  readonly hereCount: number | null;
  readonly thereCount: number;
  /** Everything that the group has consumed here is exported, and its offsets at RocketMQ have advanced as far as allowed. */
  readonly isSet: boolean;
  /** Messages that the group has finished here and gets again at RocketMQ, because they lie after an unfinished one. */
  readonly repeatedCount: number;
  /** Topics with copies for this group alone, which it has not finished and would not get at RocketMQ. */
  readonly unfinishedTopics: readonly string[];
}

const WAITING_KINDS = ['delayed', 'transaction', 'retry', 'notExported'] as const;

/** Messages that are here and in no exported queue. */
export interface Waiting {
  readonly kind: (typeof WAITING_KINDS)[number];
  readonly topic: string;
  readonly count: number;
}

export interface ExportState {
  /** Messages copied by this process. */
  readonly copiedCount: number;
  /** Messages that the export has yet to read. Imported ones may be among them. */
  readonly behindCount: number;
  /** Messages that were exported since the last state. */
  readonly arrivedCount: number;
  readonly repeatedCount: number;
  readonly lostCount: number;
  readonly waiting: readonly Waiting[];
  readonly groups: readonly GroupState[];
  /** Groups whose members keep their own offsets. */
  readonly broadcasting: readonly string[];
  /** Topics in which a producer at RocketMQ selects another queue for a key. */
  readonly rekeyedTopics: readonly string[];
}

/**
 * here, there, both: where the group has consumers. unknown: a node that may have some is silent. following: the group
 * has stopped, and its offsets are being set. partial: it would miss messages at RocketMQ. ready: it may start there.
 */
export type GroupPhase = 'here' | 'there' | 'both' | 'unknown' | 'following' | 'partial' | 'ready';

export function phaseOf({
  hereCount,
  thereCount,
  isSet,
  unfinishedTopics,
}: GroupState): GroupPhase {
  if (hereCount === null) return 'unknown';
  if (hereCount > 0) return thereCount > 0 ? 'both' : 'here';
  if (unfinishedTopics.length > 0) return 'partial';
  if (thereCount > 0) return 'there';
  return isSet ? 'ready' : 'following';
}

export function phaseText(state: GroupState): string {
  const { hereCount, repeatedCount } = state;
  const here = `${plural(hereCount ?? 0, 'consumer')} here`;
  const again = `; it gets ${plural(repeatedCount, 'message')} again`;
  const texts: Record<GroupPhase, string> = {
    here,
    there: 'consumes at RocketMQ',
    both: `${here}, and some at RocketMQ: it gets messages twice`,
    unknown: 'unknown: a node that may have consumers of it does not answer',
    following: 'has stopped here; wait until its offsets are set',
    partial: `must first consume ${state.unfinishedTopics.join(', ')} here: messages for this consumer group alone are not exported`,
    ready: `may start at RocketMQ${repeatedCount > 0 ? again : ''}`,
  };
  return texts[phaseOf(state)];
}

export function waitingText({ kind, topic, count }: Waiting): string {
  const texts: Record<Waiting['kind'], string> = {
    delayed: `${plural(count, 'delayed message')} of ${topic}`,
    transaction: `${plural(count, 'open transaction')} of ${topic}, for which a producer must stay here`,
    retry: `${plural(count, 'delayed redelivery').replace(/ys$/, 'ies')} in ${topic}`,
    notExported: `${plural(count, 'message')} of ${topic}, which ${count === 1 ? 'is' : 'are'} not exported`,
  };
  return texts[kind];
}

/** Consumers move first, because nothing that is sent to RocketMQ comes here without an import; then producers. */
export function nextStep({ groups, waiting, ...counts }: ExportState): string {
  const inPhase = (...phases: readonly GroupPhase[]): string =>
    groups.flatMap((each) => (phases.includes(phaseOf(each)) ? each.group : [])).join(', ');
  const here = inPhase('here', 'both');
  if (here !== '')
    return `stop one consumer group here (${here}), and start them at RocketMQ when it may start`;
  const unset = inPhase('unknown', 'following');
  if (unset !== '') return `wait for ${unset}`;
  const ready = inPhase('ready');
  const starts = ready === '' ? '' : `start the consumers of ${ready} at RocketMQ; `;
  const partial = inPhase('partial');
  if (partial !== '') return `${starts}run the consumers of ${partial} here until they have no lag`;
  if (counts.behindCount > 0 || counts.arrivedCount > 0)
    return `${starts}move the producers to RocketMQ, one by one`;
  if (waiting.some(({ kind }) => kind !== 'notExported'))
    return `${starts}leave the export running: messages are waiting here`;
  if (waiting.length > 0)
    return `${starts}consume here what is not exported, then delete its topic`;
  if (counts.lostCount > 0) return `${starts}all that this cluster still has is at RocketMQ`;
  return `${starts}nothing is left here. When its producers have stopped, run mq-raft export --end`;
}
