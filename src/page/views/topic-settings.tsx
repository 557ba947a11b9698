/** The form fields for the declared settings of a topic. */
import { useState } from 'preact/hooks';
import {
  mapTopicSettings,
  TOPIC_SETTING_LIST,
  type TopicSettings,
} from '../../protocol/topic-settings.ts';
import { useWords } from '../language.ts';
import { durationInput, QuantityField, quantityOf } from '../quantity-fields.tsx';

export function useTopicSettings(current: TopicSettings) {
  const { topics } = useWords();
  const [before] = useState(mapTopicSettings('name', ({ name }) => durationInput(current[name])));
  const [draft, setDraft] = useState(before);
  const lowered = TOPIC_SETTING_LIST.filter(
    ({ name }) => quantityOf('duration', draft[name]) < quantityOf('duration', before[name]),
  );
  return {
    edited: mapTopicSettings('name', ({ name }) =>
      draft[name] === before[name] ? undefined : quantityOf('duration', draft[name]),
    ),
    /** Empty if no value was lowered. */
    warning: lowered.map((setting) => topics.setting(setting).warning).join(' '),
    fields: TOPIC_SETTING_LIST.map((setting) => (
      <QuantityField
        kind="duration"
        key={setting.name}
        label={topics.setting(setting).label}
        value={draft[setting.name]}
        onChange={(value) => setDraft((now) => ({ ...now, [setting.name]: value }))}
      />
    )),
  };
}
