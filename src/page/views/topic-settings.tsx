/** The form fields for the declared settings of a topic. */
import { useState } from 'preact/hooks';
import {
  type AllTopicSettings,
  mapAllTopicSettings,
  mapTopicSettings,
  TOPIC_SETTING_LIST,
} from '../../protocol/topic-settings.ts';
import { CheckField } from '../fields.tsx';
import { useWords } from '../language.ts';
import { durationInput, QuantityField, quantityOf } from '../quantity-fields.tsx';

export function useTopicSettings(current: AllTopicSettings) {
  const { topics } = useWords();
  const [before] = useState(
    mapAllTopicSettings('name', {
      duration: ({ name }) => durationInput(current[name]),
      switch: ({ name }) => current[name] === true,
    }),
  );
  const [draft, setDraft] = useState(before);
  const lowered = TOPIC_SETTING_LIST.filter(
    ({ name }) => numberOf(draft[name]) < numberOf(before[name]),
  );
  return {
    edited: mapTopicSettings('name', {
      duration: ({ name }) => (draft[name] === before[name] ? undefined : numberOf(draft[name])),
      switch: ({ name }) => (draft[name] === before[name] ? undefined : draft[name]),
    }),
    /** Empty if no value was lowered. */
    warning: lowered.map((setting) => topics.setting(setting).warning).join(' '),
    fields: TOPIC_SETTING_LIST.map((setting) => {
      const { form, name } = setting;
      const field = {
        label: topics.setting(setting).label,
        onChange: (value: string | boolean) => setDraft((now) => ({ ...now, [name]: value })),
      };
      return form === 'switch' ? (
        <CheckField key={name} value={draft[name]} {...field} />
      ) : (
        <QuantityField key={name} kind="duration" value={draft[name]} {...field} />
      );
    }),
  };
}

function numberOf(input: string | boolean): number {
  return typeof input === 'string' ? quantityOf('duration', input) : Number(input);
}
