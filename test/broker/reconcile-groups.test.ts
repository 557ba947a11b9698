/** `site reconcile --resend` in a cluster of several broker groups, where a lost message may be at another one. */
import { deepEqual, equal } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { BrokerError, type OutgoingMessage } from '../../src/broker/common/broker-api.ts';
import { clientIdVia, nodeMarkOf } from '../../src/broker/common/message-identity.ts';
import { GROUP, outgoing, TOPIC } from './broker-fixture.ts';
import type { BrokerGroup } from './groups-fixture.ts';
import { diskOf, reconcile } from './lost-site.ts';
import { aCluster, moveTo } from './move-scene.ts';
import { finished, storedAt } from './moved-scene.ts';
import { PullingMember } from './pulling-member.ts';
import { backUp, finishAll, restore } from './restore-scene.ts';

/** The standby of `broker-a` lacks everything after this. The topic has one queue, there if it is fixed. */
async function openScene(t: TestContext, isFixed: boolean) {
  const scene = await aCluster(t);
  const { a, groups } = scene;
  await scene.create(1, isFixed);
  const kept = backUp(a);
  return {
    ...scene,
    sendAt: (at: BrokerGroup, message: Partial<OutgoingMessage>, clientId = 'p1') =>
      finished(groups, at.serve({ kind: 'send', clientId, messages: [outgoing(message)] }, 'sent')),
    idsAt: async (name: string) => (await storedAt(groups.named(name))).map(({ id }) => id),
    /** @returns a run of the command */
    loseSite: async () => {
      const disk = diskOf(a);
      const survivor = await restore(t, groups, 'broker-a', kept, 1);
      await finishAll(scene, [survivor]);
      return async () => (await reconcile(survivor, [disk], '--resend')).states;
    },
  };
}

test('a classic message is resent although another broker group has another try, but not while that is silent', async (t) => {
  const { a, b, sendAt, idsAt, loseSite } = await openScene(t, false);
  await sendAt(a, { messageId: 'again', bornTimestampMs: 1, isTraced: true });
  await sendAt(b, { messageId: 'again', bornTimestampMs: 2, isTraced: true });
  const resend = await loseSite();
  b.isSilent = true;
  deepEqual(await resend(), ['again refused']);
  b.isSilent = false;
  deepEqual(await resend(), ['again resent']);
  deepEqual(await idsAt('broker-a'), ['again']);
});

test('a classic message that went to two nodes at once is two messages, also from one port', async (t) => {
  const { a, b, sendAt, loseSite } = await openScene(t, false);
  const message = { messageId: 'to each', bornTimestampMs: 1, isTraced: true };
  await sendAt(a, message, `p1${nodeMarkOf('n1')}`);
  await sendAt(b, message, `p1${nodeMarkOf('n4')}`);
  await sendAt(a, { messageId: 'last' });
  const resend = await loseSite();
  deepEqual(await resend(), ['to each resent', 'last resent']);
});

test('a message that was sent twice, once through another broker group, is resent twice', async (t) => {
  const { a, sendAt, loseSite } = await openScene(t, false);
  const message = { messageId: 'twice', isTraced: true };
  await sendAt(a, { ...message, bornTimestampMs: 2 }, 'p1');
  await sendAt(a, { ...message, bornTimestampMs: 1 }, clientIdVia('p1', 'broker-b'));
  const resend = await loseSite();
  deepEqual(await resend(), ['twice resent', 'twice resent']);
});

for (const isFixed of [false, true]) {
  test(`a gRPC retry at another broker group stands for a committed message of a ${isFixed ? 'fixed' : 'spread'} topic`, async (t) => {
    const { a, b, carryOut, run, sendAt, idsAt, loseSite } = await openScene(t, isFixed);
    for (const messageId of ['retried', 'last']) await sendAt(a, { messageId, bornTimestampMs: 1 });
    const resend = await loseSite();
    if (isFixed) equal(await carryOut(moveTo('broker-b')), null);
    await sendAt(b, { messageId: 'retried', bornTimestampMs: 2 });
    deepEqual(await resend(), ['retried present', 'last resent']);
    await run();
    deepEqual([...(await idsAt('broker-b')), ...(await idsAt('broker-a'))], ['retried', 'last']);
  });
}

test('messages of a fixed queue that has moved reach its owner, each once', async (t) => {
  const { a, carryOut, run, sendAt, idsAt, loseSite } = await openScene(t, true);
  await sendAt(a, { messageId: 'plain' });
  await sendAt(a, { messageId: 'passed on', delayMs: 5_000 });
  equal(await carryOut(moveTo('broker-b')), null);
  await run(5_000);
  deepEqual(await idsAt('broker-b'), ['passed on']);
  const resend = await loseSite();
  deepEqual(await resend(), ['plain resent', 'passed on present']);
  await run();
  deepEqual(await resend(), ['plain resentBefore', 'passed on resentBefore']);
  deepEqual([await idsAt('broker-a'), await idsAt('broker-b')], [[], ['passed on', 'plain']]);
});

for (const isPassedOn of [false, true]) {
  test(`a dead letter for another broker group's queue is ${isPassedOn ? 'not restored once it has arrived' : 'restored if it has not arrived'}`, async (t) => {
    const scene = await aCluster(t);
    const { a, ask, b, create, groups, run, send } = scene;
    await create(1, false);
    await ask({ kind: 'groupChange', group: GROUP, mayCreate: true, deadLetterTopic: 'graves' });
    await groups.createFixed([b], 'graves');
    await send(a, { messageId: 'dead' });
    const kept = backUp(a);
    const { handle, messageId } = (await a.receive())[0]!;
    b.isSilent = !isPassedOn;
    await a.call({ kind: 'deadLetter', group: GROUP, topic: TOPIC, handle, messageId });
    await run();
    deepEqual(await new PullingMember(a).take(TOPIC), []);
    const disk = diskOf(a);
    const survivor = await restore(t, groups, 'broker-a', kept, 1);
    b.isSilent = false;
    await finishAll(scene, [survivor]);
    for (const state of ['resent', 'resentBefore']) {
      const { states } = await reconcile(survivor, [disk], '--resend');
      deepEqual(states, isPassedOn ? [] : [`dead ${state}`]);
      await run();
    }
    deepEqual(
      (await storedAt(b, 0, 'graves')).map(({ id }) => id),
      ['dead'],
    );
  });
}

test('tries that another broker group has are not stored again, although the lost log has several', async (t) => {
  const { a, carryOut, run, sendAt, idsAt, loseSite } = await openScene(t, true);
  const message = { messageId: 'm', isTraced: true };
  await sendAt(a, { ...message, bornTimestampMs: 1, delayMs: 5_000 }, 'p1');
  await sendAt(a, { ...message, bornTimestampMs: 2, delayMs: 5_000 }, 'p1');
  equal(await carryOut(moveTo('broker-b')), null);
  await run(5_000);
  const resend = await loseSite();
  deepEqual(await resend(), ['m present', 'm present']);
  await run();
  deepEqual(await idsAt('broker-b'), ['m', 'm']);
});

test('a held message that was passed on and has come back is resent once', async (t) => {
  const { a, carryOut, groups, run, sendAt, idsAt, loseSite } = await openScene(t, true);
  await sendAt(a, { messageId: 'back', delayMs: 5_000 });
  equal(await carryOut(moveTo('broker-b')), null);
  groups.intercept = ({ request }, pass) =>
    request.kind === 'outboundPass' ? Promise.reject(new BrokerError('busy', 'Later.')) : pass();
  await run(5_000);
  equal(await carryOut(moveTo('broker-a')), null);
  groups.intercept = (_, pass) => pass();
  await run(10_000);
  deepEqual(await idsAt('broker-a'), ['back']);
  const resend = await loseSite();
  deepEqual(await resend(), ['back resent']);
  await run();
  deepEqual(await idsAt('broker-a'), ['back']);
});
