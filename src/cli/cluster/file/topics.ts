/** The `topics` of a cluster file: comparing and exporting their declared settings. */
import { mapTopicSettings, TOPIC_SETTING_LIST } from '../../../protocol/topic-settings.ts';
import { durationValue } from '../../definitions/model.ts';
import type { ClusterFile } from './cluster-file.ts';
import type { Step } from './member-steps.ts';
import type { RunningGroup } from './survey.ts';

type Topics = ClusterFile['topics'];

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
