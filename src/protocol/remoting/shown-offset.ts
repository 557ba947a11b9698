/**
 * A physical offset as classic clients see it: 64 bits, with the number of the broker group above bit 53. Without a
 * number it belongs to the broker group that is asked.
 */
import { viewOf } from '../../base/bytes.ts';
import { PhysicalOffset } from '../../base/units.ts';
import { PHYSICAL_OFFSET_AT, TOTAL_SIZE_AT } from '../message/message-record.ts';
import { BadField, type ExtField } from './ext-fields.ts';

const OFFSET_BITS = 53;
/** The largest number that leaves Java's sign bit clear. It names no broker group. */
export const UNKNOWN_GROUP_NUMBER = 1_023;

export interface MessagePlace {
  readonly physicalOffset: PhysicalOffset;
  readonly groupNumber?: number;
}

/** The upper 32 bits. */
export function highWordOf(physicalOffset: number, groupNumber = 0): number {
  return Math.floor(physicalOffset / 2 ** 32) + groupNumber * 2 ** (OFFSET_BITS - 32);
}

/** @returns null if the offset is negative as a signed number */
export function placeOfShown(shown: bigint): MessagePlace | null {
  const groupNumber = Number(shown >> BigInt(OFFSET_BITS));
  if (groupNumber > UNKNOWN_GROUP_NUMBER) return null;
  const physicalOffset = PhysicalOffset(Number(BigInt.asUintN(OFFSET_BITS, shown)));
  return { physicalOffset, ...(groupNumber > 0 && { groupNumber }) };
}

/** A negative offset counts as 0, where no message is. */
export function extPlace(name: string): ExtField<MessagePlace> {
  return (fields) => {
    const text = fields.get(name);
    if (text === undefined) throw new BadField(`The field "${name}" is missing.`);
    const isNumber = /^-?\d{1,19}$/.test(text);
    const place = isNumber ? placeOfShown(text.startsWith('-') ? 0n : BigInt(text)) : null;
    if (place !== null) return place;
    throw new BadField(`The field "${name}" is not a whole number below 2^63.`);
  };
}

/** Changes the records in place. They cannot be decoded afterwards. */
export function stampGroupNumber(records: Uint8Array, groupNumber: number): void {
  if (groupNumber === 0) return;
  const view = viewOf(records);
  for (let at = 0; at < records.length; at += view.getUint32(at + TOTAL_SIZE_AT)) {
    const highAt = at + PHYSICAL_OFFSET_AT;
    view.setUint32(highAt, view.getUint32(highAt) + highWordOf(0, groupNumber));
  }
}
