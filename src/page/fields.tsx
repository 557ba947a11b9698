/** Labelled fields of forms. */
import type { VNode } from 'preact';
import { useWords } from './language.ts';

interface Field<Value> {
  readonly label: string;
  readonly value: Value;
  readonly onChange: (value: Value) => void;
}

export interface TextProps extends Field<string> {
  readonly isRequired?: boolean;
  readonly isWide?: boolean;
  /** Shown while the field is empty. */
  readonly example?: string;
  /** Unless it is empty, the browser shows this instead of submitting the form. */
  readonly problem?: string;
  /** The id of a list of suggestions. */
  readonly list?: string;
}

export function TextField({
  example,
  list,
  problem = '',
  isRequired = false,
  isWide = false,
  label,
  onChange,
  value,
}: TextProps): VNode {
  // The browser's own complaint would be in its language, not in the page's.
  const { required } = useWords().common;
  return (
    <label class={isWide ? 'wide' : ''}>
      {label}
      <input
        type="text"
        autocomplete="off"
        autocapitalize="none"
        spellcheck={false}
        required={isRequired}
        placeholder={example}
        list={list}
        ref={(input) =>
          input?.setCustomValidity(problem || (isRequired && value.trim() === '' ? required : ''))
        }
        value={value}
        onInput={(event) => onChange(event.currentTarget.value)}
      />
    </label>
  );
}

export function CheckField({ label, onChange, value }: Field<boolean>): VNode {
  return (
    <label class="check wide">
      <input type="checkbox" checked={value} onChange={() => onChange(!value)} />
      {label}
    </label>
  );
}

export function ChoiceField<Value extends string>({
  choices,
  label,
  onChange,
  value,
}: Field<Value> & { readonly choices: Readonly<Record<Value, string>> }): VNode {
  return (
    <label>
      {label}
      {/* Only the values below can be chosen. */}
      <select value={value} onInput={(event) => onChange(event.currentTarget.value as Value)}>
        {Object.entries<string>(choices).map(([name, text]) => (
          <option key={name} value={name}>
            {text}
          </option>
        ))}
      </select>
    </label>
  );
}

/** Words that are separated by spaces or commas. */
export function wordsIn(text: string): readonly string[] {
  return text.split(/[\s,]+/).filter((word) => word !== '');
}
