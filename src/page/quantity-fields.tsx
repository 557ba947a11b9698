/** Fields that take amounts as the command line does. The browser does not submit a form while one cannot be read. */
import type { VNode } from 'preact';
import { exactDurationText, parseNumber, parsePeriod } from '../base/quantities.ts';
import { TextField, type TextProps } from './fields.tsx';
import { useWords } from './language.ts';

const PARSERS = { duration: parsePeriod, count: (text: string) => parseNumber(text) || null };

type Kind = keyof typeof PARSERS;

/** Milliseconds or a count; 0 for an empty field, and NaN for one that cannot be read. */
export function quantityOf(kind: Kind, text: string): number {
  return text.trim() === '' ? 0 : (PARSERS[kind](text) ?? Number.NaN);
}

/** The exact text of a duration field. */
export function durationInput(ms = 0): string {
  return ms === 0 ? '' : exactDurationText(ms);
}

export function QuantityField({ kind, ...field }: TextProps & { readonly kind: Kind }): VNode {
  const { example, problem } = useWords().common.quantities[kind];
  const quantity = quantityOf(kind, field.value);
  const isValid = field.isRequired ? quantity > 0 : quantity >= 0;
  return <TextField {...field} example={example} problem={isValid ? '' : problem} />;
}
