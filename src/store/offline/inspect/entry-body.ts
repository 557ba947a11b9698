/** Describes the payload of an entry and its damage in the terms of an inspection report. */
import { unreachable } from '../../../base/assert.ts';
import { crc32 } from '../../../base/crc32.ts';
import { type FoundEntry, hex32, payloadOf } from '../../log/walk/examine-entry.ts';

export type EntryBody =
  | { readonly kind: 'good'; readonly payload: Uint8Array }
  /** `payload` is null when it cannot be read. */
  | {
      readonly kind: 'bad';
      readonly payload: Uint8Array | null;
      readonly problem: BodyProblem;
    };

export interface BodyProblem {
  readonly kind: 'payload' | 'padding' | 'unreadable';
  readonly position: number;
  readonly sizeBytes: number;
  readonly expected: string;
  readonly found: string;
  /** The name of the problem in start-up's messages. */
  readonly word: string;
}

export const UNREADABLE_TEXT = 'nothing: the disk cannot read it (EIO), or the file ends';

export function bodyOf(entry: FoundEntry): EntryBody {
  const { damage } = entry;
  if (damage === null) return { kind: 'good', payload: payloadOf(entry) };
  const { position, sizeBytes } = damage;
  const bad = (
    kind: BodyProblem['kind'],
    word: string,
    expected: string,
    found: string,
  ): EntryBody => ({
    kind: 'bad',
    payload: kind === 'payload' ? payloadOf(entry) : null,
    problem: { kind, position, sizeBytes, expected, found, word },
  });
  switch (damage.kind) {
    case 'badPayloadCrc': {
      const expected = `payload CRC ${hex32(entry.header.desc.payloadCrc)}`;
      return bad('payload', damage.kind, expected, `payload CRC ${hex32(crc32(payloadOf(entry)))}`);
    }
    case 'badPadding':
      return bad('padding', 'badPadding', 'zeros after the payload', 'a byte that is not zero');
    case 'badFiller':
      return bad('padding', 'badPadding', 'zeros after the filler', 'a byte that is not zero');
    case 'unreadablePayload':
      return bad('unreadable', 'EIO', 'a payload', UNREADABLE_TEXT);
    case 'unreadableFiller':
      return bad('unreadable', 'EIO', 'zeros', UNREADABLE_TEXT);
    default:
      return unreachable(damage.kind);
  }
}
