/** What a quota applies to, and what it limits. The log stores these words. */
import { isNone, parseNumber, parseSize } from '../base/quantities.ts';
export const QUOTA_SCOPES = ['user', 'topic', 'group'] as const;
export type QuotaScope = (typeof QUOTA_SCOPES)[number];

/** All but `connections` are per second. */
export const QUOTA_MEASURES = [
  'send-messages',
  'send-bytes',
  'receive-messages',
  'receive-bytes',
  'connections',
] as const;
export type QuotaMeasure = (typeof QUOTA_MEASURES)[number];

/** The name of the default quota, which applies separately to each user, topic or group without a limit of its own. */
export const DEFAULT_QUOTA = '*';

export interface QuotaKey {
  readonly scope: QuotaScope;
  readonly name: string;
  readonly measure: QuotaMeasure;
}

export interface Quota extends QuotaKey {
  readonly limit: number;
}

/** The id is unique, because only its last part is free text. */
export function quotaId({ scope, name, measure }: QuotaKey): string {
  return `${scope} ${measure} ${name}`;
}

/** The amount of a typed limit, without the `/s` that a rate may have. */
export function amountIn(measure: QuotaMeasure, text: string): string {
  const clean = text.normalize('NFKC').trim().toLowerCase();
  return measure === 'connections' ? clean : clean.replace(/\s*\/\s*s(ec(ond)?)?$/, '');
}

/** @returns 0 for no limit; null for invalid text. The number 0 is invalid, because it reads as "allow nothing". */
export function limitOfText(measure: QuotaMeasure, text: string): number | null {
  if (isNone(text)) return 0;
  return (measure.endsWith('bytes') ? parseSize : parseNumber)(amountIn(measure, text)) || null;
}
