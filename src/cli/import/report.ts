/** Prints the plan and the state of an import. */
import { mapBounded } from '../../base/map-bounded.ts';
import { IN_FLIGHT_MAX } from '../../client/rocketmq/classic-connection.ts';
import type { SourceCluster } from '../../client/rocketmq/source-cluster.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { jsonLine } from '../output/json.ts';
import { labelled } from '../output/log-words.ts';
import { cell, plural, printable, tableLines } from '../output/text.ts';
import {
  countsText,
  type MigrationState,
  namesText,
  nextStep,
  phaseOf,
  phaseText,
  waitingTexts,
} from './advice.ts';
import { firstOffsetOf } from './copier.ts';
import type { ImportPlan } from './plan.ts';
import type { Finding } from './readiness.ts';

const LABELS_AT = 10;
const COLUMNS = [
  { title: 'topic', align: 'left' },
  { title: 'queues', align: 'right' },
  { title: 'messages', align: 'right' },
] as const;

export async function showPlan(
  { environment, output, paint, print }: Invocation,
  source: SourceCluster,
  plan: ImportPlan,
  findings: readonly Finding[],
): Promise<void> {
  const rows = await mapBounded(plan.topics, IN_FLIGHT_MAX, async (planned) => {
    const { topic, queueCount, queues, retriesOf, isReadOnly } = planned;
    let messageCount = 0;
    for (const queue of queues) {
      // RocketMQ answers for a static topic only at the owner of each queue.
      if (findings.some((each) => each.topic === topic && each.isBlocking)) break;
      const end = await source.end(queue);
      const world = { clock: environment.clock, source };
      messageCount += end - (await firstOffsetOf(world, queue, end, retriesOf !== null));
    }
    return { topic, queueCount, messageCount: String(messageCount), isReadOnly };
  });
  const blockerCount = findings.filter(({ isBlocking }) => isBlocking).length;
  if (output === 'json') {
    const groups = plan.groups.map(({ group, maxAttempts, isPaused }) => ({
      group,
      maxAttempts,
      isPaused,
    }));
    const listed = findings.map(({ subject, problem, todo, isBlocking = false }) => {
      return { subject, problem, todo, isBlocking };
    });
    print(
      jsonLine({
        kind: 'importPlan',
        topics: rows,
        groups,
        findings: listed,
        isReady: blockerCount === 0,
      }),
    );
    return;
  }
  const cells = rows.map((row) =>
    [row.topic, String(row.queueCount), row.messageCount].map((text) => cell(text)),
  );
  const names = plan.groups.map(({ group }) => group);
  const readOnly = rows.filter(({ isReadOnly }) => isReadOnly).map(({ topic }) => topic);
  const paused = plan.groups.filter(({ isPaused }) => isPaused).map(({ group }) => group);
  const { columns } = environment.stdout;
  const lines = [
    ...tableLines(COLUMNS, cells, paint),
    names.length === 0
      ? 'no consumer groups'
      : `${plural(names.length, 'consumer group')}: ${names.join(', ')}`,
    ...(readOnly.length === 0 ? [] : [`read-only, here too: ${readOnly.join(', ')}`]),
    ...(paused.length === 0 ? [] : [`paused, here too: ${paused.join(', ')}`]),
    ...findings.flatMap(({ subject, problem, todo, isBlocking }) => [
      ...labelled(
        isBlocking ? 'stops' : 'differs',
        printable(`${subject}: ${problem}`),
        LABELS_AT,
        columns,
      ),
      ...labelled('  to do', printable(todo), LABELS_AT, columns),
    ]),
    blockerCount === 0
      ? `ready to import${findings.length === 0 ? '' : `, with ${plural(findings.length, 'difference')}`}`
      : `not ready: ${plural(blockerCount, 'problem')} would stop the import`,
  ];
  print(`${lines.join('\n')}\n`);
}

/** A text that is equal for states that differ only in their counts. */
export function outlineOf(state: MigrationState): string {
  const phases = state.groups.map((each) => [each.group, phaseOf(each)]);
  const texts = [nextStep(state), ...waitingTexts(state), ...state.unknown];
  return JSON.stringify([phases, texts.map((text) => text.replaceAll(/\b\d+\b|s\b/g, ''))]);
}

export function showState(
  { environment, output, paint, print }: Invocation,
  copiedCount: number,
  state: MigrationState,
): void {
  const next = nextStep(state);
  if (output === 'json') {
    print(jsonLine({ kind: 'importState', ...stateJson(copiedCount, state), next }));
    return;
  }
  const { columns } = environment.stdout;
  const row = (label: string, text: string): readonly string[] =>
    labelled(`  ${label}  `, printable(text), Math.max(LABELS_AT, label.length + 4), columns);
  const waiting = waitingTexts(state);
  const lines = [
    countsText(copiedCount, state.isBehindKnown ? state.behindCount : 'unknown'),
    ...state.groups.flatMap((each) => row(each.group, phaseText(each))),
    ...(waiting.length === 0 ? [] : row('waiting there:', waiting.join(', '))),
    ...(state.unknown.length === 0 ? [] : row('unknown:', namesText(state.unknown))),
    ...labelled(paint('next', 'bold').padEnd(6), printable(next), 6, columns),
  ];
  print(`${lines.join('\n')}\n`);
}

function stateJson(copiedCount: number, { groups, ...state }: MigrationState): object {
  const members = Object.entries({ copiedCount, ...state }).map(([name, value]) => [
    name,
    typeof value === 'number' ? String(value) : value,
  ]);
  const phases = groups.map((each) => ({
    group: each.group,
    phase: phaseOf(each),
    memberCount: each.memberCount,
    missingCount: String(each.missingCount),
    repeatedCount: String(each.repeatedCount),
    says: phaseText(each),
  }));
  return { ...Object.fromEntries(members), groups: phases };
}
