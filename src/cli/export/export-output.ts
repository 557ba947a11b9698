/** Prints the state of an export. */
import type { Invocation } from '../invocation/invocation.ts';
import { jsonLine } from '../output/json.ts';
import { labelled } from '../output/log-words.ts';
import { plural } from '../output/text.ts';
import { type ExportState, nextStep, phaseOf, phaseText, waitingText } from './advice.ts';

const LABEL_WIDTH = 7;

/** The parts of the state whose change is worth printing the state again. */
export function outlineOf(state: ExportState): string {
  const { groups, waiting, lostCount, repeatedCount } = state;
  const phases = groups.map((each) => [each.group, phaseOf(each)]);
  const kinds = waiting.map(({ kind, topic }) => [kind, topic]);
  return JSON.stringify([
    phases,
    kinds,
    state.rekeyedTopics,
    lostCount,
    repeatedCount,
    nextStep(state),
  ]);
}

export function showState(
  { environment, output, paint, print }: Invocation,
  state: ExportState,
): void {
  if (output === 'json') {
    print(jsonLine(jsonOf(state)));
    return;
  }
  const { columns } = environment.stdout;
  const { copiedCount, behindCount, repeatedCount, lostCount, groups, broadcasting } = state;
  const line = (label: string, text: string) => labelled(label, text, LABEL_WIDTH, columns);
  const width = Math.max(0, ...groups.map(({ group }) => group.length)) + 4;
  const repeated = repeatedCount === 0 ? '' : `; ${repeatedCount} may be at RocketMQ twice`;
  const lost = `${plural(lostCount, 'message')} expired or were purged before the export`;
  const local = `broadcasting consumers of ${broadcasting.join(', ')} keep their own offsets: start them without their offset files`;
  const rekeyed = `keys of ${state.rekeyedTopics.join(', ')} get other queues at RocketMQ: where order matters, let the consumers finish before a producer moves`;
  const lines = [
    `${plural(copiedCount, 'message')} exported, ${behindCount} to go${repeated}`,
    ...groups.flatMap((each) => labelled(`  ${each.group}`, phaseText(each), width, columns)),
    ...state.waiting.flatMap((each) => line('waits', waitingText(each))),
    ...(broadcasting.length === 0 ? [] : line('note', local)),
    ...(state.rekeyedTopics.length === 0 ? [] : line('note', rekeyed)),
    ...(lostCount === 0 ? [] : line('lost', lost).map((text) => paint(text, 'bad'))),
    ...line('next', nextStep(state)),
  ];
  print(`${lines.join('\n')}\n`);
}

function jsonOf(state: ExportState): object {
  const { groups, waiting, broadcasting, rekeyedTopics, ...counts } = state;
  return {
    kind: 'exportState',
    ...Object.fromEntries(Object.entries(counts).map(([name, count]) => [name, String(count)])),
    groups: groups.map((each) => {
      const { group, hereCount, thereCount, repeatedCount } = each;
      return {
        group,
        phase: phaseOf(each),
        hereCount,
        thereCount,
        repeatedCount: String(repeatedCount),
      };
    }),
    waiting: waiting.map((each) => ({ ...each, count: String(each.count) })),
    broadcasting,
    rekeyedTopics,
    next: nextStep(state),
  };
}
