/** The fields and the commands of the account, for the tests of the codec. */
import fc from 'fast-check';
import { COMMAND_CAUSES } from '../../src/protocol/requests/account.ts';

const ABSENT = { nil: undefined };
const aName = fc.string({ unit: 'grapheme', maxLength: 20 });
const actor = fc.option(aName, ABSENT);

export const aFlag = fc.constantFrom(true, undefined);
export const aDeletion = { atMs: fc.option(fc.maxSafeNat(), ABSENT), actor };
export const aReason = { cause: fc.option(fc.constantFrom(...COMMAND_CAUSES), ABSENT), actor };

export const aSentBack = fc.record(
  {
    kind: fc.constant('sentBack' as const),
    group: aName,
    topic: aName,
    isDead: fc.boolean(),
    atMs: fc.maxSafeNat(),
  },
  { noNullPrototype: true },
);

export const aRepeatsAdd = fc.record(
  {
    kind: fc.constant('repeatsAdd' as const),
    topic: aName,
    repeats: fc.nat(),
    conflicts: fc.nat(),
    atMs: fc.maxSafeNat(),
  },
  { noNullPrototype: true },
);
