/** Queue offsets that are typed as local or shown. Both are encoded as any queue offset. */
import type { LocalOffset, ShownOffset } from '../../base/units.ts';
import { type FieldType, queueOffset } from './record-fields.ts';

export const localOffset: FieldType<LocalOffset> = queueOffset;
export const shownOffset: FieldType<ShownOffset> = queueOffset;
