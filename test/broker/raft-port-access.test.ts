/** Every declared request of the raft port, from another machine and without credentials (ADR-12). */

import { deepEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import type { AccessGate } from '../../src/broker/front/access/access-gate.ts';
import { isOperation } from '../../src/broker/front/access/enforcement.ts';
import { authorizedReply } from '../../src/broker/front/access/grpc-principal.ts';
import { forNodes } from '../../src/node/broker/ports/peer-port.ts';
import { ADMIN_CALLS } from '../../src/protocol/admin/admin.ts';
import { BROKER_CALLS } from '../../src/protocol/requests/broker-requests.ts';
import type { AnyMessage, RequestForm } from '../../src/protocol/requests/define-request.ts';
import { identify } from '../../src/protocol/requests/item-ids.ts';
import { parseAddressRange } from '../../src/protocol/security/address-range.ts';
import { openBroker } from './broker-fixture.ts';

type Form = RequestForm<AnyMessage, AnyMessage>;

const [BROKER, OUTSIDER] = ['10.0.0.2', '10.0.0.5'];
const FORMS: readonly Form[] = [...BROKER_CALLS.requests, ...ADMIN_CALLS.requests];
const ADMINISTRATION = FORMS.filter((form) => isOperation(form.needsOf(emptyRequest(form))));

function emptyRequest({ kind, fields }: Form): AnyMessage {
  const values = Object.entries(fields).map(([name, { type }]) => [
    name,
    type.absent === undefined && type.isOptional !== true ? {} : type.absent,
  ]);
  return { ...Object.fromEntries(values), kind };
}

async function refusedKinds(gate: AccessGate, ip: string): Promise<readonly string[]> {
  gate.recogniseBrokers({ has: async (from) => from === BROKER });
  const refused: string[] = [];
  for (const form of FORMS) {
    const act = async () => ({ kind: 'answer', response: { kind: 'done' } }) as const;
    const asked = { form, request: emptyRequest(form) };
    const reply = await authorizedReply(
      gate,
      gate.principalOf(null, `${ip}:1`),
      { ...asked, purpose: 'any' },
      act,
      String,
    );
    if (reply.kind === 'failure') refused.push(form.kind);
  }
  return refused;
}

const ALL = ADMINISTRATION.map(({ kind }) => kind);

for (const accessMode of ['off', 'observe'] as const) {
  test(`${accessMode}: an outsider is refused all administration`, async () => {
    const { access } = await openBroker({ accessMode });
    deepEqual(await refusedKinds(access, OUTSIDER), ALL);
    for (const kind of ['topicDelete', 'resetOffset', 'add', 'userChange', 'topicPurge'])
      ok(ALL.includes(kind), kind);
    for (const ip of [BROKER, '127.0.0.1']) deepEqual(await refusedKinds(access, ip), []);
  });

  test(`${accessMode}: admin-from adds networks, and with brokers does not restrict replication`, async () => {
    const adminFrom = [parseAddressRange('10.9.0.0/24')!];
    const { access } = await openBroker({
      accessMode,
      gate: { isAdminFromBrokers: true, adminFrom },
    });
    deepEqual(await refusedKinds(access, OUTSIDER), ALL);
    for (const ip of [BROKER, '10.9.0.7']) deepEqual(await refusedKinds(access, ip), []);
    access.requireNode(access.principalOf(null, `${OUTSIDER}:1`), { kind: 'stream' });
  });
}

test('an outsider may ask for the ids that a deletion or an import needs', async () => {
  const request = { kind: 'identify', topics: ['a'], groups: ['b'], withCatalogue: true } as const;
  const act = async () => ({ kind: 'answer', response: { kind: 'done' } }) as const;
  for (const accessMode of ['off', 'observe', 'local-admin', 'enforce'] as const) {
    const { access } = await openBroker({ accessMode });
    const asked = { form: identify as Form, request, purpose: 'any' } as const;
    const outsider = access.principalOf(null, `${OUTSIDER}:1`);
    const { kind } = await authorizedReply(access, outsider, asked, act, String);
    deepEqual(kind, accessMode === 'enforce' ? 'failure' : 'answer', accessMode);
  }
});

/** A join token or an ID token takes the place of credentials. */
const WITH_OWN_PROOF = ['join', 'signInProvider', 'signIn'];

test("a broker's address does not replace credentials where they are required", async () => {
  const local = await openBroker({ accessMode: 'local-admin' });
  deepEqual(await refusedKinds(local.access, BROKER), ALL);
  const enforced = await openBroker({ accessMode: 'enforce', gate: { isAdminFromBrokers: true } });
  deepEqual(
    await refusedKinds(enforced.access, BROKER),
    FORMS.map(({ kind }) => kind).filter((kind) => !WITH_OWN_PROOF.includes(kind)),
  );
});

test('by default, only the machines of brokers take backups', async () => {
  const { access } = await openBroker();
  access.recogniseBrokers({ has: async (from) => from === BROKER });
  const outcomeFor = (ip: string) =>
    new Promise((resolve) => {
      const implementation = { read: () => resolve('served') };
      const { read } = forNodes(access, { definition: {}, implementation, isForOperators: true });
      const call = { metadata: { get: () => [] }, getPeer: () => `${ip}:1`, on: () => {} };
      Reflect.apply(read!, null, [{ ...call, emit: () => resolve('refused') }]);
    });
  deepEqual([await outcomeFor(OUTSIDER), await outcomeFor(BROKER)], ['refused', 'served']);
});
