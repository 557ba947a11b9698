/** `mq-raft export --dry-run`. */
import { partsByTopic } from '../../client/stored-queues.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { jsonLine } from '../output/json.ts';
import { cell, leftColumns, rightColumns, tableLines } from '../output/text.ts';
import { waitingText } from './advice.ts';
import { groupsHere, surveyThere } from './destinations.ts';
import { type ExportOptions, isChosen } from './export-context.ts';
import { behindCountOf, sum, waitingOf } from './tally.ts';

export async function showPlan(
  { output, paint, print }: Invocation,
  options: ExportOptions,
): Promise<CliExit> {
  const there = await surveyThere(options);
  const surveys = await options.here.surveyAll();
  const all = [...partsByTopic(surveys)].filter(([topic]) => isChosen(options, topic));
  const topics = all
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([topic, parts]) => ({
      topic,
      queueCount: new Set(parts.map(({ queue }) => queue.queueId)).size,
      thereQueueCount: there.topics.get(topic)?.queueCount ?? null,
      messageCount: String(sum(parts.map(behindCountOf))),
    }));
  const isEverywhere = (name: string): boolean =>
    there.brokers.every(({ groups }) => groups.some(({ group }) => group === name));
  const newGroups = (await groupsHere(options.here))
    .map(({ group }) => group)
    .filter((group) => !isEverywhere(group));
  const waiting = waitingOf(surveys, (topic) => isChosen(options, topic));
  if (output === 'json') {
    const counted = waiting.map((each) => ({ ...each, count: String(each.count) }));
    print(jsonLine({ kind: 'exportPlan', topics, newGroups, waiting: counted }));
    return CLI_EXIT.ok;
  }
  const columns = [
    ...leftColumns('topic'),
    ...rightColumns('queues', 'at RocketMQ', 'messages at most'),
  ];
  const rows = topics.map(({ topic, queueCount, thereQueueCount, messageCount }) =>
    [topic, queueCount, thereQueueCount ?? 'new', messageCount].map((text) => cell(text)),
  );
  const lines = [
    ...tableLines(columns, rows, paint),
    ...(newGroups.length === 0 ? [] : [`new consumer groups at RocketMQ: ${newGroups.join(', ')}`]),
    ...waiting.map((each) => `waits  ${waitingText(each)}`),
  ];
  print(`${lines.join('\n')}\n`);
  return CLI_EXIT.ok;
}
