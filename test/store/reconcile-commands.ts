/** Any command of `site reconcile`, for the tests of the codec. */
import fc from 'fast-check';
import { LogIndex, NodeId, PhysicalOffset, Term } from '../../src/base/units.ts';

/** As decoders make them. */
const PLAIN = { noNullPrototype: true } as const;
const aU32 = fc.nat(2 ** 32 - 1);
const anIndex = fc.maxSafeNat().map(LogIndex);
const aTermRun = fc.record(
  {
    term: fc.maxSafeNat().map(Term),
    firstIndex: anIndex,
    lastIndex: anIndex,
    firstCrc: aU32,
    lastCrc: aU32,
    committedIndex: anIndex,
  },
  PLAIN,
);

export const aReconcileCommand = fc.oneof(
  fc.record(
    {
      kind: fc.constant('strandedPut' as const),
      nodeId: fc.constant(NodeId('n3')),
      directory: fc.string(),
      isSettled: fc.boolean(),
    },
    PLAIN,
  ),
  fc.record({ kind: fc.constant('termRunsPut' as const), runs: fc.array(aTermRun) }, PLAIN),
  fc.record(
    {
      kind: fc.constant('resendAdvance' as const),
      lostTerm: fc.maxSafeNat().map(Term),
      from: fc.maxSafeNat().map(PhysicalOffset),
      to: fc.maxSafeNat().map(PhysicalOffset),
      lostBy: fc.constantFrom(undefined, 'broker-b'),
    },
    PLAIN,
  ),
);
