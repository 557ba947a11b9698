/** What the binary and the JSON header of a frame have in common. */
import type { ExtFields } from './object-fields.ts';

export interface FrameHeader {
  /** Request code in a request, response code in an answer. */
  readonly code: number;
  readonly opaque: number;
  readonly isResponse: boolean;
  /** Nobody waits for an answer, and none is sent. */
  readonly isOneway: boolean;
  /** Language of the sender, by RocketMQ's names. */
  readonly language: Language;
  /** Version of the sender, as an ordinal of RocketMQ's versions. */
  readonly version: number;
  readonly remark: string | null;
  readonly fields: ExtFields;
}

/** Bits of the header's `flag`. */
const RESPONSE = 1;
const ONEWAY = 2;

export function flagOf({
  isResponse,
  isOneway,
}: Pick<FrameHeader, 'isResponse' | 'isOneway'>): number {
  return (isResponse ? RESPONSE : 0) | (isOneway ? ONEWAY : 0);
}

export function isResponse(flag: number): boolean {
  return (flag & RESPONSE) !== 0;
}

export function isOneway(flag: number): boolean {
  return (flag & ONEWAY) !== 0;
}

/** Client languages, indexed by their number in a binary header. */
export const LANGUAGES = [
  'JAVA',
  'CPP',
  'DOTNET',
  'PYTHON',
  'DELPHI',
  'ERLANG',
  'RUBY',
  'OTHER',
  'HTTP',
  'GO',
  'PHP',
  'OMS',
  'RUST',
  'NODE_JS',
] as const;
export type Language = (typeof LANGUAGES)[number];

/** Decodes a name or a number. Old Java clients send neither. */
export function languageOf(said: unknown): Language {
  if (said === undefined) return 'JAVA';
  const byNumber = typeof said === 'number' ? LANGUAGES[said] : undefined;
  return byNumber ?? LANGUAGES.find((language) => language === said) ?? 'OTHER';
}
