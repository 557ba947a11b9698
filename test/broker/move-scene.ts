/** Three broker groups with a catalogue in `broker-a`, and an operator who asks through `broker-b`. */
import type { TestContext } from 'node:test';
import type { BrokerRequest, OutgoingMessage } from '../../src/broker/common/broker-api.ts';
import type { Wish } from '../../src/protocol/requests/moves.ts';
import { GROUP, receiveRequest, TOPIC } from './broker-fixture.ts';
import { type BrokerGroup, openGroups } from './groups-fixture.ts';
import { finished } from './moved-scene.ts';

const NO_WISH = {
  topic: '',
  queueIds: [],
  to: [],
  makesFixed: false,
  brokerGroup: '',
  allowsDuplicates: false,
};
export const REBALANCE: Wish = { ...NO_WISH, action: 'rebalance' };

export function moveTo(to: string, more: Partial<Wish> = {}): Wish {
  return { ...NO_WISH, action: 'move', topic: TOPIC, to: to.split(','), ...more };
}

export function retire(brokerGroup: string, allowsDuplicates = true): Wish {
  return { ...NO_WISH, action: 'retire', brokerGroup, allowsDuplicates };
}

export async function aCluster(t: TestContext, settings: Parameters<typeof openGroups>[1] = {}) {
  const scene = await openGroups(t, { ...settings, joinsCatalogue: true });
  const { groups, clock } = scene;
  // A restore replaces them.
  const [a, b] = [() => groups.named('broker-a'), () => groups.named('broker-b')];
  const run = async (ms = 3_000) => {
    for (let atMs = 0; atMs < ms; atMs += 250) await clock.advanceSettling(250);
  };
  await run(6_000);
  const ask = <R extends BrokerRequest>(request: R, at = b()) => finished(groups, at.call(request));
  const plan = (wish: Wish) => ask({ kind: 'movePlan', ...wish });
  const progress = (wish: Wish) => ask({ kind: 'moveProgress', ...wish }, a());
  const begin = async (wish: Wish) => {
    const { moves } = await plan(wish);
    await ask({ kind: 'moveBegin', ...wish, actor: 'ann', planHash: '', moves });
  };
  return {
    ...scene,
    run,
    ask,
    plan,
    progress,
    begin,
    cancel: (wish: Wish) => ask({ kind: 'moveCancel', ...wish, actor: 'ann' }, a()),
    /** @returns what it still waits for; null if it is done */
    carryOut: async (wish: Wish) => {
      await begin(wish);
      await run();
      const { isDone, waits } = await progress(wish);
      return isDone ? null : waits.map(({ what, remedy }) => `${what}: ${remedy}`).join('\n');
    },
    create: async (queueCount: number, isFixed = true, topic = TOPIC) => {
      const change = {
        topic,
        mayCreate: true,
        queueCount,
        messageTypes: [],
        ...(isFixed && { isFixed }),
      };
      await ask({ kind: 'topicChange', ...change });
      await run(500);
    },
    send: (at: BrokerGroup, message: Partial<OutgoingMessage> = {}) =>
      finished(groups, at.produce(message)),
    /** By queue: the last letters of the broker groups whose own log has an open span. */
    owners: (topic = TOPIC) =>
      (a().replica.state.layout(topic)?.queues ?? [])
        .map((_, id) =>
          groups.all.filter(({ replica }) => replica.state.layout(topic)?.queues[id]?.open),
        )
        .map((open) => open.map(({ groupId }) => groupId.at(-1)).join('+') || '-')
        .join(''),
    placement: (topic = TOPIC) => a().replica.state.layout(topic)?.placement,
    /** Acknowledges what one broker group has. */
    consume: async (at: BrokerGroup, group = GROUP) => {
      const { messages } = await finished(groups, at.serve(receiveRequest({ group }), 'received'));
      const handles = messages.map(({ handle }) => handle);
      if (handles.length > 0)
        await at.serve({ kind: 'ack', group, topic: TOPIC, handles }, 'acked');
      return messages.length;
    },
  };
}
