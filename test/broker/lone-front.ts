import type { OtherNodes } from '../../src/broker/common/front-requests.ts';
import { type AccessGate, openGate } from '../../src/broker/front/access/access-gate.ts';
import { Front } from '../../src/broker/front/front.ts';
import { StateCopy } from '../../src/broker/front/state-copy.ts';
import type { Clock } from '../../src/io/clock.ts';
import { discoverProvider } from '../../src/io/node/oidc/discover-provider.ts';

/** The front of a node that reaches no other node, unless it is given some. */
export function loneFront(
  clock: Clock,
  access: AccessGate = openGate(),
  copy = new StateCopy(),
  nodes: OtherNodes = { others: () => [], ask: async () => null },
): Front {
  return new Front({ access, copy, nodes, clock, discoverProvider });
}
