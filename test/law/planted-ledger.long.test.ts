/** The law finds a planted bug in the holds of dead letters, and in the recall by key. */
import { test } from 'node:test';
import { createBroker } from '../../src/broker/group/broker.ts';
import type { Replica } from '../../src/replica/replica.ts';
import { RECALLED } from '../../src/store/state/features/holds/commands.ts';
import { heldMessages } from '../../src/store/state/tables/holds/hold-forms.ts';
import { withOverrides } from '../stack/planted/with-overrides.ts';
import { KEYED } from './features/keyed.ts';
import { LETTER_HOLDS } from './features/letter-holds.ts';
import { SEVERAL_GROUPS } from './features/several-groups.ts';
import { RECALL_BY_KEY } from './features/timers.ts';
import type { Violation } from './model/facts.ts';
import { inReplica } from './planted-features.ts';
import { expectFound, SHORT } from './sample.ts';
import type { Plant } from './world/broker-node.ts';

/** A leader that does not know the policy. */
function holdsNothing(replica: Replica): Replica {
  const { state } = replica;
  const group: typeof state.group = (name) => {
    const known = state.group(name);
    if (known === null) return null;
    const { holdsOrder: _, ...config } = known;
    return config;
  };
  return withOverrides(replica, { state: withOverrides(state, { group }) });
}

/** The list of delayed messages comes from the asked broker group alone. */
function listsItsOwn(): Plant {
  return (options) => {
    const broker = createBroker(options);
    const serve: typeof broker.serve = (request, context) =>
      broker.serve(
        request.kind === 'delayedList' ? { ...request, isPassed: true } : request,
        context,
      );
    return withOverrides(broker, { serve });
  };
}

/** The look-up of a once key takes a recall for a rollback. */
function forgetsRecalls(replica: Replica): Replica {
  const { state } = replica;
  const of: typeof state.tables.of = (form) => {
    const table = state.tables.of(form);
    if (form.prefix !== heldMessages.prefix) return table;
    const get: typeof table.get = (key) => {
      const row = table.get(key);
      return row !== null && Object.values(row).includes(RECALLED) ? null : row;
    };
    return withOverrides(table, { get });
  };
  const tables = withOverrides(state.tables, { of });
  return withOverrides(replica, { state: withOverrides(state, { tables }) });
}

const CANARIES: readonly (readonly [string, () => Plant, string[], Violation['kind']])[] = [
  [
    'a message overtakes a dead letter that has to hold it',
    inReplica(holdsNothing),
    [LETTER_HOLDS.name, 'message groups', 'grpc push', 'failing listeners'],
    'outOfOrder',
  ],
  [
    'a key is not found after a look at one broker group',
    listsItsOwn,
    [RECALL_BY_KEY.name, SEVERAL_GROUPS, 'grpc push'],
    'notFound',
  ],
  [
    'an outbox revives a recalled message',
    inReplica(forgetsRecalls),
    [RECALL_BY_KEY.name, KEYED.name, 'grpc push'],
    'unwanted',
  ],
];

for (const [bug, plant, only, foundBy] of CANARIES) {
  test(`found: ${bug}`, async (t) => {
    const optionsOf = () => ({ ...SHORT, only, stressed: only, plant: plant() });
    const { finding } = await expectFound(optionsOf, ({ kind }) => kind === foundBy);
    t.diagnostic(finding);
  });
}
