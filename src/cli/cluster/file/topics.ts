/** The `topics` of a cluster file: parsing, comparing and exporting their declared settings. */
import { parseDuration } from '../../../base/quantities.ts';
import { mapTopicSettings, TOPIC_SETTING_LIST } from '../../../protocol/topic-settings.ts';
import { durationValue } from '../../definitions/model.ts';
import type { ClusterFile } from './cluster-file.ts';
import type { Part } from './file-reader.ts';
import type { Step } from './member-steps.ts';
import type { RunningGroup } from './survey.ts';

type Topics = ClusterFile['topics'];

export function parseTopics(part: Part): Topics {
  const options = TOPIC_SETTING_LIST.map(({ option }) => option);
  const topics = part.entries('payments: { once: 7d }').map((topic) => {
    // A leading hyphen would be read as an option of the step's command.
    if (!/^[%|\w][%|\w-]*$/.test(topic.name)) topic.fail(`'${topic.name}' is not a topic name`);
    const given = new Map(
      topic
        .entries('once: 7d')
        .map((each) => [each.requireAmong(options, 'a topic setting of this file'), each]),
    );
    return [
      topic.name,
      mapTopicSettings('name', {
        duration: (each) => parseMs(given.get(each.option), each),
        switch: ({ option }) => given.get(option)?.as('true or false', parseSwitch),
      }),
    ] as const;
  });
  return new Map(topics);
}

function parseSwitch(text: string): boolean | undefined {
  return [true, false].find((value) => String(value) === text.toLowerCase());
}

function parseMs(
  part: Part | undefined,
  { minMs, maxMs }: Record<'minMs' | 'maxMs', number>,
): number | undefined {
  return part?.as(
    `a duration from ${durationValue(minMs)} to ${durationValue(maxMs)}, or off`,
    (text) => {
      if (['0', 'off', 'none'].includes(text.toLowerCase())) return 0;
      const ms = parseDuration(text, Number.NaN);
      return ms !== null && ms >= minMs && ms <= maxMs ? ms : undefined;
    },
  );
}

export function topicSteps(
  topics: Topics,
  groups: readonly RunningGroup[],
  awaits: string | null,
): readonly Step[] {
  return [...topics].flatMap(([topic, wanted]): Step[] => {
    const copies = groups.flatMap((group) => group.topics.get(topic) ?? []);
    const differences = copies.flatMap((copy) =>
      TOPIC_SETTING_LIST.map(({ name }) =>
        wanted[name] === undefined ? 0 : Number(wanted[name]) - Number(copy[name] ?? 0),
      ),
    );
    if (copies.length > 0 && differences.every((each) => each === 0)) return [];
    const flags = TOPIC_SETTING_LIST.flatMap(({ name, option }) => {
      const value = wanted[name];
      if (value === undefined) return [];
      if (typeof value === 'boolean') return [value ? `--${option}` : `--no-${option}`];
      return [`--${option}`, value === 0 ? '0' : durationValue(value)];
    });
    const words = ['topic', copies.length === 0 ? 'create' : 'set', topic, ...flags];
    return [{ words, awaits, kind: differences.some((each) => each < 0) ? 'topicLoss' : 'topic' }];
  });
}

/** The topics that have a setting turned on. */
export function exportedTopics(groups: readonly RunningGroup[]): Topics {
  const all = groups.flatMap(({ topics }) => [...topics]);
  return new Map(all.filter(([, topic]) => TOPIC_SETTING_LIST.some(({ name }) => topic[name])));
}

export function topicsValue(topics: Topics): ReadonlyMap<string, object> {
  const textOf = (ms?: number) => (ms === undefined ? undefined : durationValue(ms));
  return new Map(
    [...topics].map(([topic, values]) => [
      topic,
      mapTopicSettings('option', {
        duration: ({ name }) => textOf(values[name]),
        switch: ({ name }) => values[name],
      }),
    ]),
  );
}
