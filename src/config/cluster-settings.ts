/** The settings of the cluster (protocol/cluster-settings.ts) as a broker's flags, variables and file keys. */
import * as z from 'zod';
import {
  declarationOf,
  OWN_SETTING_KEYS,
  type OwnSettingKey,
  type OwnSettings,
  type SettingKey,
  type SettingValues,
  unrecordedDefault,
  valueProblem,
} from '../protocol/cluster-settings.ts';
import { type Origin, valueOfText } from './resolve-settings.ts';
import type { Setting } from './setting.ts';

/** In a file, `keep-unconsumed` defaults to null, which means the value that a leader last recorded. */
type Values = Pick<SettingValues, Exclude<OwnSettingKey, 'keep-unconsumed'>> & {
  readonly 'keep-unconsumed': boolean | null;
};
type Table = { readonly [Key in OwnSettingKey]: Setting<z.ZodType<Values[Key]>> };

function settingOf(key: SettingKey): Setting {
  const line = declarationOf(key);
  const standard = key === 'keep-unconsumed' ? null : line.standard;
  const { standardText, help, more, example } = line;
  const schema = z.unknown().superRefine((value, context) => {
    const message = value === standard ? null : valueProblem(key, value);
    if (message !== null) context.addIssue({ code: 'custom', message });
  });
  const words = { standard, help, more, example, ...(standardText && { standardText }) };
  const common = { ...words, schema, isOfCluster: true } as const;
  if (line.form === 'number') return { ...common, form: 'number', value: line.unit };
  if (line.form === 'switch') return { ...common, form: 'switch', value: 'true|false' };
  return { ...common, form: 'text', value: 'text' };
}

/** Reads a value as people write it, such as `90d`. The result is not checked. */
export function settingValueOf(key: SettingKey, text: string): unknown {
  return valueOfText(text, settingOf(key));
}

// Each schema accepts only values of its key's form.
export const clusterSettings = Object.fromEntries(
  OWN_SETTING_KEYS.map((key) => [key, settingOf(key)]),
) as Table;

/** The settings that the operator has given. @param origins if omitted, a value counts as given unless it is the default */
export function ownSettingsOf(values: Values, origins?: ReadonlyMap<string, Origin>): OwnSettings {
  const given = OWN_SETTING_KEYS.filter((key) =>
    origins ? origins.get(key)?.kind !== 'default' : values[key] !== unrecordedDefault(key),
  );
  return Object.fromEntries(
    given.flatMap((key) => (values[key] === null ? [] : [[key, values[key]]])),
  );
}
