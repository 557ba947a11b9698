/** The state of a migration, and the operator's next step. */

export interface GroupState {
  readonly group: string;
  /** Running consumers at RocketMQ. */
  readonly memberCount: number;
  /** Messages consumed at RocketMQ and not yet imported. */
  readonly missingCount: number;
  /** Messages consumed at RocketMQ that will be delivered again here. */
  readonly repeatedCount: number;
  /** The group's offsets here are ahead of those at RocketMQ. */
  readonly isAhead: boolean;
}

export interface MigrationState {
  /** Messages not yet imported. */
  readonly behindCount: number;
  /** Messages that arrived at RocketMQ since the last poll. */
  readonly arrivedCount: number;
  /** Delayed messages at RocketMQ; they are imported once they are due. */
  readonly delayedCount: number;
  readonly groups: readonly GroupState[];
}

/**
 * there: consumes at RocketMQ. both: consumes here too, and gets messages twice. following: stopped at RocketMQ, its
 * last messages are being imported. ready: may start here. here: has started here.
 */
export type GroupPhase = 'there' | 'both' | 'following' | 'ready' | 'here';

export function phaseOf({ memberCount, missingCount, isAhead }: GroupState): GroupPhase {
  if (memberCount > 0) return isAhead ? 'both' : 'there';
  if (isAhead) return 'here';
  return missingCount > 0 ? 'following' : 'ready';
}

export function phaseText(state: GroupState): string {
  const { memberCount, missingCount, repeatedCount } = state;
  const members = `${memberCount} ${memberCount === 1 ? 'consumer' : 'consumers'}`;
  const again =
    repeatedCount === 0
      ? ''
      : `; it gets ${repeatedCount} messages again, because producers moved here before it`;
  switch (phaseOf(state)) {
    case 'there':
      return `${members} at RocketMQ`;
    case 'both':
      return `${members} at RocketMQ, and some here: it gets messages twice`;
    case 'following':
      return `has stopped at RocketMQ; wait for ${missingCount} messages`;
    case 'ready':
      return `may start here${again}`;
    case 'here':
      return 'consumes here';
  }
}

/** Consumers move first, so that messages which are sent here find them; then producers. */
export function nextStep({ groups, ...state }: MigrationState): string {
  const inPhase = (...phases: readonly GroupPhase[]): readonly string[] =>
    groups.filter((each) => phases.includes(phaseOf(each))).map(({ group }) => group);
  const there = inPhase('there', 'both');
  if (there.length > 0) {
    return `stop the consumers of one group there (${there.join(', ')}), and start them here when it may start`;
  }
  const ready = inPhase('ready');
  if (state.behindCount > 0 || inPhase('following').length > 0) {
    return `wait: ${state.behindCount} messages are still to come`;
  }
  const starts = ready.length === 0 ? '' : `start the consumers of ${ready.join(', ')} here; `;
  if (state.arrivedCount > 0) return `${starts}move the producers here, one by one`;
  if (state.delayedCount > 0) {
    return `${starts}leave RocketMQ running: ${state.delayedCount} delayed messages are waiting there`;
  }
  return `${starts}nothing is left at RocketMQ. When its producers have stopped, switch it off`;
}
