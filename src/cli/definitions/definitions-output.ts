/** A definitions file as YAML, and the plan for applying one. */

import { API_VERSION, jsonLine } from '../output/json.ts';
import { type Paint, printable } from '../output/text.ts';
import type { Entry } from './model.ts';
import { type Change, lossOf, type Plan, type Step, subjectOf } from './plan.ts';

const MARKS = { create: ['+', 'good'], update: ['~', 'accent'], delete: ['-', 'bad'] } as const;
/** Text that every YAML reader takes for a string without quotes. */
const PLAIN =
  /^(?!(true|false|null|yes|no|on|off|y|n)$)([a-z][\w.+*-]*|\d+(ms|[smhd])(\.\.\w+)?)$/i;

/** Writes the YAML directly: the shape is fixed, and a YAML library is slow for 10,000 topics. */
export function definitionsYaml(sections: Readonly<Record<string, readonly Entry[]>>): string {
  const parts = Object.entries(sections).map(([section, entries]) =>
    entries.length === 0
      ? `${section}: []\n`
      : `${section}:\n${entries.map((entry) => itemYaml(entry, '  ')).join('')}`,
  );
  return `apiVersion: ${API_VERSION}\nkind: definitions\n${parts.join('')}`;
}

function itemYaml(item: object, indent: string): string {
  const lines = Object.entries(item).map(([key, value]: [string, unknown]) => {
    if (!Array.isArray(value)) return `${key}: ${scalarYaml(value)}\n`;
    if (typeof value[0] !== 'object') return `${key}: [${value.map(scalarYaml).join(', ')}]\n`;
    return `${key}:\n${value.map((each) => itemYaml(each, `${indent}    `)).join('')}`;
  });
  return `${indent}- ${lines.join(`${indent}  `)}`;
}

function scalarYaml(value: unknown): string {
  return typeof value === 'string' && PLAIN.test(value) ? value : JSON.stringify(value);
}

export function definitionsPlanText(
  { steps, unchangedCount }: Plan,
  brokerGroupCount: number,
  paint: Paint,
): string {
  const lines = steps.flatMap((step) => {
    const [mark, style] = MARKS[step.action];
    const where = brokerGroupCount > 1 ? ` in ${step.brokerGroup}` : '';
    const loss = lossOf(step);
    const head = `${mark} ${subjectOf(step)}${where}${loss === null ? '' : `: loses ${loss}`}`;
    return [
      paint(printable(head), style),
      ...step.changes.map((change) => `    ${printable(changeText(change))}`),
    ];
  });
  const counts = Object.keys(MARKS).map(
    (action) => `${steps.filter((step) => step.action === action).length} to ${action}`,
  );
  return `${[...lines, `${counts.join(', ')}, ${unchangedCount} unchanged`].join('\n')}\n`;
}

function changeText({ field, from, to }: Change): string {
  if (field === 'rule') return to === null ? `- ${from}` : `+ ${to}`;
  return `${field}: ${from === null ? '' : `${from} -> `}${to}`;
}

export function definitionsPlanJson({ steps, unchangedCount }: Plan, isDryRun: boolean): string {
  return jsonLine({
    kind: 'definitionsApplied',
    isDryRun,
    unchangedCount,
    steps: steps.map(stepObject),
  });
}

function stepObject(step: Step): object {
  const { action, brokerGroup, changes, name, section } = step;
  return {
    action,
    section,
    name,
    brokerGroup: brokerGroup || null,
    changes,
    isDestructive: lossOf(step) !== null,
  };
}
