import { type AccessGate, openGate } from '../../src/broker/front/access/access-gate.ts';
import { Front } from '../../src/broker/front/front.ts';
import type { Clock } from '../../src/io/clock.ts';

/** The front of a node that reaches no other node. */
export function loneFront(
  clock: Clock,
  access: AccessGate = openGate(),
  bodySizeBytesMax?: number,
): Front {
  const nodes = { others: () => [], ask: async () => null };
  return new Front({ access, nodes, clock, bodySizeBytesMax });
}
