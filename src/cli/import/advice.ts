/** The state of a migration, and the operator's next step. No sentence claims what was not seen. */
import { plural } from '../output/text.ts';

const NAMES_SHOWN_MAX = 5;

export interface GroupState {
  readonly group: string;
  /** Running consumers at RocketMQ. */
  readonly memberCount: number;
  /** Messages consumed at RocketMQ and not yet imported. */
  readonly missingCount: number;
  /** Messages consumed at RocketMQ that can be delivered again here. */
  readonly repeatedCount: number;
  /** The group's offsets here are ahead of those at RocketMQ. */
  readonly isAhead: boolean;
  /** Why it is not known whether the group has stopped at RocketMQ. */
  readonly doubt?: string;
  /** What the group has yet to consume at RocketMQ, and this import does not cover. */
  readonly lack?: string;
  readonly isPaused?: boolean;
}

export interface MigrationState {
  /** Messages not yet imported; a lower bound unless `isBehindKnown`. */
  readonly behindCount: number;
  readonly isBehindKnown: boolean;
  /** Messages that arrived at RocketMQ since the last poll. */
  readonly arrivedCount: number;
  /** Messages that are in no queue of RocketMQ yet (client/rocketmq/pending-counts.ts). They are imported once they reach one. */
  readonly delayedCount: number;
  readonly timerCount: number;
  readonly transactionCount: number;
  readonly deliveryCount: number;
  readonly abandonedCount: number;
  /** The producer groups of the open transactions. */
  readonly transactionGroups: readonly string[];
  /** The groups in `transactionGroups` that RocketMQ cannot ask. */
  readonly absentGroups: readonly string[];
  /** Producer groups that are connected to RocketMQ. */
  readonly producerGroups: readonly string[];
  /** Topics that the operator has left out. */
  readonly omittedTopics: readonly string[];
  /** Topics in which a queue selector picks another queue here than the one with the key's imported messages. */
  readonly rekeyedTopics: readonly string[];
  /** What could not be seen, in words. */
  readonly unknown: readonly string[];
  readonly groups: readonly GroupState[];
}

/**
 * there: the group consumes at RocketMQ. both: consumes here too, and gets messages twice. unknown: may consume at RocketMQ.
 * following: stopped at RocketMQ, its last messages are being imported. partial: would miss messages here. ready: may
 * start here. here: has started here.
 */
export type GroupPhase = 'there' | 'both' | 'unknown' | 'following' | 'partial' | 'ready' | 'here';

export function phaseOf({
  memberCount,
  missingCount,
  isAhead,
  doubt,
  lack,
}: GroupState): GroupPhase {
  if (memberCount > 0) return isAhead ? 'both' : 'there';
  if (doubt !== undefined) return 'unknown';
  if (lack !== undefined) return 'partial';
  if (isAhead) return 'here';
  return missingCount > 0 ? 'following' : 'ready';
}

export function phaseText(state: GroupState): string {
  const { memberCount, missingCount, repeatedCount, doubt, lack, isPaused } = state;
  const members = plural(memberCount, 'consumer');
  const again =
    repeatedCount === 0
      ? ''
      : `; it gets up to ${plural(repeatedCount, 'message')} again, because others lie between them here`;
  switch (phaseOf(state)) {
    case 'there':
      return `${members} at RocketMQ`;
    case 'both':
      return `${members} at RocketMQ, and some here: it gets messages twice`;
    case 'unknown':
      return `unknown whether it has stopped at RocketMQ: ${doubt}`;
    case 'following':
      return `has stopped at RocketMQ; wait for ${plural(missingCount, 'message')}`;
    case 'partial':
      return `has stopped at RocketMQ, but this import lacks ${lack}`;
    case 'ready':
      return `may start here${isPaused === true ? ', and is paused as it was there' : ''}${again}`;
    case 'here':
      return 'consumes here';
  }
}

/** How many messages are still to be imported. */
export type Behind = number | 'unknown' | 'unconfirmed';

export function countsText(copiedCount: number, behind: Behind): string {
  const words = { unknown: 'the remaining count is unknown', unconfirmed: 'looking for more' };
  const rest = typeof behind === 'number' ? `${behind} to come` : words[behind];
  return `${plural(copiedCount, 'message')} imported, ${rest}`;
}

export function namesText(names: readonly string[]): string {
  const more = names.length - NAMES_SHOWN_MAX;
  return `${names.slice(0, NAMES_SHOWN_MAX).join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}

/** What waits at RocketMQ outside its queues. */
export function waitingTexts(
  state: Pick<MigrationState, 'delayedCount' | 'timerCount' | 'transactionCount' | 'deliveryCount'>,
): readonly string[] {
  const { delayedCount, timerCount, transactionCount, deliveryCount } = state;
  const counts = [
    [delayedCount, plural(delayedCount, 'delayed message')],
    [timerCount, plural(timerCount, 'timer message')],
    [transactionCount, `up to ${plural(transactionCount, 'open transaction')}`],
    [deliveryCount, 'deliveries that can still end in a retry'],
  ] as const;
  return counts.filter(([count]) => count > 0).map(([, text]) => text);
}

/** Consumers move first, so that messages which are sent here find them; then producers. */
export function nextStep(state: MigrationState): string {
  const inPhase = (...phases: readonly GroupPhase[]): readonly string[] =>
    state.groups.filter((each) => phases.includes(phaseOf(each))).map(({ group }) => group);
  const there = inPhase('there', 'both');
  if (there.length > 0) {
    return `stop one consumer group there (${namesText(there)}), and start them here when it may start`;
  }
  // Messages that have only just arrived are not a backlog.
  if (state.behindCount > state.arrivedCount)
    return `wait: ${state.behindCount} messages are still to come`;
  // Retries of a group that consumes here can still be on their way.
  const following = state.groups.filter((each) => each.missingCount > 0).map(({ group }) => group);
  if (following.length > 0) return `wait for the last messages of ${namesText(following)}`;
  const ready = inPhase('ready');
  const starts = ready.length === 0 ? '' : `start the consumers of ${namesText(ready)} here; `;
  const unknown = inPhase('unknown');
  if (unknown.length > 0)
    return `${starts}leave RocketMQ running: it is unknown whether ${namesText(unknown)} still consumes there`;
  const partial = inPhase('partial');
  if (partial.length > 0)
    return `${starts}leave RocketMQ running: ${namesText(partial)} would miss messages here`;
  return starts + producersStep(state);
}

function producersStep(state: MigrationState): string {
  const { arrivedCount, producerGroups, omittedTopics, unknown } = state;
  if (arrivedCount > 0) {
    const rekeyed =
      state.rekeyedTopics.length === 0
        ? ''
        : `. Keys of ${namesText(state.rekeyedTopics)} change their queue: start its ordered producers only when its consumers have no lag`;
    return `move the producers here, one by one${checksAdvice(state)}${rekeyed}`;
  }
  const waiting = waitingTexts(state);
  if (waiting.length > 0)
    return `leave RocketMQ running: ${waiting.join(', ')} ${isOne(state) ? 'is' : 'are'} waiting there${checksAdvice(state)}`;
  if (unknown.length > 0)
    return `leave RocketMQ running: all visible messages are imported, but this is unknown: ${unknown.join('; ')}`;
  if (omittedTopics.length > 0)
    return `the chosen topics are imported; leave RocketMQ running for ${namesText(omittedTopics)}`;
  if (producerGroups.length > 0)
    return `all messages are imported; move or stop the producers that are connected there: ${namesText(producerGroups)}`;
  const left =
    state.abandonedCount === 0
      ? 'nothing is left at RocketMQ'
      : `RocketMQ has given up on ${plural(state.abandonedCount, 'undecided transaction')}: resolve the messages in its topic TRANS_CHECK_MAX_TIME_TOPIC. Nothing else is left there`;
  return `${left}. When its producers have stopped, switch it off`;
}

const isOne = ({ delayedCount, timerCount, transactionCount, deliveryCount }: MigrationState) =>
  deliveryCount === 0 && delayedCount + timerCount + transactionCount === 1;

function checksAdvice({
  transactionCount,
  transactionGroups,
  absentGroups,
}: MigrationState): string {
  if (transactionCount === 0) return '';
  if (absentGroups.length > 0)
    return `. Start a producer of ${namesText(absentGroups)} there: RocketMQ needs one to check its open transactions`;
  const whose = transactionGroups.length === 0 ? 'each group' : namesText(transactionGroups);
  return `. Keep one producer of ${whose} running there, for RocketMQ to ask about its open transactions`;
}
