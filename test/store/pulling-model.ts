/** What concerns members that pull, of one topic, as plainly as it can be said, for comparison in tests. */
import { unreachable } from '../../src/base/assert.ts';
import type { QueueOffset } from '../../src/base/units.ts';
import type { DerivedState } from '../../src/store/state/derived-state.ts';
import type { Command } from '../../src/store/state/features/commands.ts';
import { popModes } from '../../src/store/state/features/consumers/pop-modes.ts';
import type { QueueLock } from '../../src/store/state/features/consumers/pulling-view.ts';

export type PullingCommand = Extract<
  Command,
  { kind: 'pullSwitch' | 'queueLock' | 'queueReset' | 'popModePut' }
>;

export function isOfPulling(command: Command): command is PullingCommand {
  return ['pullSwitch', 'queueLock', 'queueReset', 'popModePut'].includes(command.kind);
}

/** By group and queue. */
export class PullingModel {
  readonly pulled = new Set<string>();
  readonly locks = new Map<string, QueueLock>();
  readonly resets = new Map<string, QueueOffset>();
  /** Groups. */
  readonly popping = new Set<string>();

  /** @param queueCount of the topic; 0 without one */
  apply(command: PullingCommand, queueCount: number): unknown {
    switch (command.kind) {
      case 'pullSwitch': {
        for (const queueId of command.queueIds.filter((each) => each < queueCount)) {
          if (command.isPulled) this.pulled.add(`${command.group}/${queueId}`);
          else this.pulled.delete(`${command.group}/${queueId}`);
        }
        return { kind: 'pullSwitched' };
      }
      case 'queueReset': {
        for (const { queueId, queueOffset } of command.queues) {
          const key = `${command.group}/${queueId}`;
          if (queueId >= queueCount) continue;
          if (!command.isDone) this.resets.set(key, queueOffset);
          else if (this.resets.get(key) === queueOffset) this.resets.delete(key);
        }
        return { kind: 'queueReset' };
      }
      case 'popModePut': {
        if (queueCount > 0 && command.isPop) this.popping.add(command.group);
        else this.popping.delete(command.group);
        return { kind: 'popModePut' };
      }
      case 'queueLock': {
        const { atMs, clientId, group, untilMs } = command;
        const queueIds = command.queueIds.filter((queueId) => {
          const held = this.locks.get(`${group}/${queueId}`);
          const isOthers = held !== undefined && held.clientId !== clientId && held.untilMs > atMs;
          if (queueId >= queueCount || isOthers) return false;
          if (untilMs === 0) this.locks.delete(`${group}/${queueId}`);
          else this.locks.set(`${group}/${queueId}`, { clientId, untilMs });
          return true;
        });
        return { kind: 'queueLocked', queueIds };
      }
      default:
        return unreachable(command);
    }
  }

  forget(group: string): void {
    this.popping.delete(group);
    for (const byQueue of [this.pulled, this.locks, this.resets]) {
      for (const key of [...byQueue.keys()]) if (key.startsWith(`${group}/`)) byQueue.delete(key);
    }
  }

  observed(groups: readonly string[], queueCount: number): unknown {
    return eachQueue(groups, queueCount, (group, queueId) => {
      const key = `${group}/${queueId}`;
      const [lock, reset] = [this.locks.get(key) ?? null, this.resets.get(key) ?? null];
      return [this.pulled.has(key), lock, reset, this.popping.has(group)];
    });
  }
}

export function observedPulling(
  state: DerivedState,
  topic: string,
  groups: readonly string[],
  queueCount: number,
): unknown {
  const { pulling } = state;
  const topicNumber = state.topicNumber(topic);
  return eachQueue(groups, queueCount, (group, queueId) => {
    const isPopping = state.rows(popModes).get({ topicNumber, group }) !== null;
    const lock = pulling.locks(group, topic).get(queueId) ?? null;
    const reset = pulling.reset({ group, topic, queueId });
    return [pulling.queues(group, topic).has(queueId), lock, reset, isPopping];
  });
}

function eachQueue(
  groups: readonly string[],
  queueCount: number,
  of: (group: string, queueId: number) => unknown,
): unknown {
  return groups.map((group) =>
    Array.from({ length: queueCount }, (_, queueId) => of(group, queueId)),
  );
}
