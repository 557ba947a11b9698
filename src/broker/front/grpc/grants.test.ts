import { deepEqual, equal } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { aMessage, codeOfAnswer, GROUP, TOPIC } from '../../../../test/grpc/requests.ts';
import { setUp } from '../../../../test/grpc/set-up.ts';
import { ALL_ACTIONS, RESOURCE_NUMBERS } from '../../../protocol/security/access.ts';
import { KeyRing } from '../../../protocol/security/key-ring.ts';
import { clusterKeysOf, signedHeaders } from '../../../protocol/security/signature.ts';
import { sealSecret } from '../../common/secret-seal.ts';
import type { User } from '../../common/views.ts';
import { AccessGate } from '../access/access-gate.ts';
import { CODE } from './status-codes.ts';

const keys = clusterKeysOf('k'.repeat(32));
const RULE = { user: 'app', isDenied: false, sources: '', actions: ALL_ACTIONS };
const USER: User = {
  user: 'app',
  sealedSecret: sealSecret(keys.seal, 'app', 'new secret'),
  oldSecrets: [{ sealedSecret: sealSecret(keys.seal, 'app', 'old secret'), validUntilMs: 1 }],
  isSuper: false,
  isEnabled: true,
  rules: [
    { ...RULE, resource: RESOURCE_NUMBERS.topic, pattern: TOPIC.name },
    { ...RULE, resource: RESOURCE_NUMBERS.group, pattern: GROUP.name },
  ],
};
const OTHER = { resourceNamespace: '', name: 'other' };

/** A client that has just been permitted a send, with the user's old secret. */
async function granted(t: TestContext) {
  const world = { user: USER as User | null, wallMs: 0, monotonicMs: 0 };
  const access = new AccessGate({
    mode: 'enforce',
    keys: new KeyRing([keys]),
    state: { access: { user: () => world.user } },
    clock: { wallMs: () => world.wallMs, monotonicMs: () => world.monotonicMs },
    onEvent: () => {},
  });
  access.pacer.close();
  const times = { untilMs: 1, readsUntilMs: 2, catalogueUntilMs: 2 };
  access.follow({
    ...times,
    isCatalogueSilent: false,
    isBestKnown: false,
    confirm: async () => true,
  });
  const { connect, gateway } = await setUp(t, { access });
  // The leader checks users too, which would hide a mistake of the endpoint.
  const call = gateway.call.bind(gateway);
  gateway.call = (request, { deadlineAtMonotonicMs, signal }) =>
    call(request, { deadlineAtMonotonicMs, signal });
  const client = connect('c');
  const sign = (secret: string) => {
    for (const [name, value] of Object.entries(signedHeaders({ user: 'app', secret }, 0)))
      client.metadata.set(name, value);
  };
  const send = async (...topics: object[]) =>
    codeOfAnswer(
      await client.call('sendMessage', {
        messages: topics.map((topic) => aMessage({}, { topic })),
      }),
    );
  const ack = async (group: object, topic: object) =>
    codeOfAnswer(
      await client.call('ackMessage', { group, topic, entries: [{ receiptHandle: 'h' }] }),
    );
  sign('old secret');
  deepEqual([await send(TOPIC), await send(TOPIC)], [CODE.ok, CODE.ok]);
  return { world, sign, send, ack };
}

test('a permitted write permits no other topic, consumer group or signature', async (t) => {
  const { ack, send, sign } = await granted(t);
  deepEqual([await send(OTHER), await send(TOPIC, OTHER)], [CODE.forbidden, CODE.forbidden]);
  equal(await ack(GROUP, TOPIC), CODE.invalidReceiptHandle);
  deepEqual([await ack(OTHER, TOPIC), await ack(GROUP, OTHER)], [CODE.forbidden, CODE.forbidden]);
  sign('a guess');
  equal(await send(TOPIC), CODE.unauthorized);
});

for (const [what, change, code] of [
  ['a rule is revoked', { user: { ...USER, rules: [] } }, CODE.forbidden],
  ['the user is disabled', { user: { ...USER, isEnabled: false } }, CODE.unauthorized],
  ['the user is deleted', { user: null }, CODE.unauthorized],
  ['the old secret expires', { wallMs: 2 }, CODE.unauthorized],
  ['the copy of the rules lapses', { monotonicMs: 1 }, CODE.proxyTimeout],
] as const) {
  test(`the next send is refused when ${what}`, async (t) => {
    const { send, world } = await granted(t);
    Object.assign(world, change);
    equal(await send(TOPIC), code);
  });
}
