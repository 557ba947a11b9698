/** The form fields for the declared settings of a topic. */
import { useState } from 'preact/hooks';
import {
  mapTopicSettings,
  TOPIC_SETTING_LIST,
  type TopicSettings,
} from '../../protocol/topic-settings.ts';
import { TextField } from '../fields.tsx';
import { useWords } from '../language.ts';

export const HOUR_MS = 3_600_000;

export const hoursOf = (ms = 0): string => (ms === 0 ? '' : String(ms / HOUR_MS));

export function useTopicSettings(current: TopicSettings) {
  const { topics } = useWords();
  const [before] = useState(mapTopicSettings('name', ({ name }) => hoursOf(current[name])));
  const [draft, setDraft] = useState(before);
  const lowered = TOPIC_SETTING_LIST.filter(
    ({ name }) => Number(draft[name]) < Number(before[name]),
  );
  return {
    edited: mapTopicSettings('name', ({ name }) =>
      draft[name] === before[name] ? undefined : Math.round(Number(draft[name]) * HOUR_MS),
    ),
    /** Empty if no value was lowered. */
    warning: lowered.map((setting) => topics.setting(setting).warning).join(' '),
    fields: TOPIC_SETTING_LIST.map((setting) => (
      <TextField
        key={setting.name}
        label={topics.optional(topics.inHours(topics.setting(setting).label))}
        value={draft[setting.name]}
        onChange={(value) => setDraft((now) => ({ ...now, [setting.name]: value.trim() }))}
        isWide
      />
    )),
  };
}
