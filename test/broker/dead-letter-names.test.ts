/** A topic cannot be fixed and take dead letters, whichever of the two is asked for first. */
import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import { isFixed } from '../../src/protocol/topic-layout.ts';
import { GROUP, TOPIC } from './broker-fixture.ts';
import { aCluster, moveTo } from './move-scene.ts';

const choice = { kind: 'groupChange', group: GROUP, mayCreate: true } as const;

for (const fixing of ['creation', 'conversion']) {
  for (const isForThisGroup of [false, true]) {
    test(`a ${fixing} races with a choice for ${isForThisGroup ? 'one broker group' : 'the cluster'}`, async (t) => {
      const { a, ask, b, begin, create, groups, run } = await aCluster(t);
      await ask(choice);
      if (fixing === 'conversion') await create(1, false);
      const { state } = a.replica;
      // The choice is checked before the topic is fixed, and recorded after the last look at the broker groups.
      let choosing: Promise<unknown> | undefined;
      const hold = (ms: number) => new Promise<void>((end) => void a.clock.setTimer(ms, end));
      let isLastLook = fixing === 'creation';
      groups.intercept = async ({ request }, pass) => {
        if (request.kind === 'catalogueOverride') await hold(1_000);
        const answer = await pass();
        const isClosed = state.layout(TOPIC)?.placement.closed.length === 2;
        isLastLook ||= isClosed && request.kind === 'catalogueCatchUp';
        if (!isLastLook || request.kind !== 'topicHoldings') return answer;
        await hold(250);
        const chosen = { ...choice, deadLetterTopic: TOPIC, isForThisGroup };
        choosing ??= Promise.allSettled([b.serve(chosen, 'groupChanged')]);
        await hold(250);
        return answer;
      };
      const wish = moveTo('broker-a', { makesFixed: true });
      await Promise.allSettled([fixing === 'creation' ? create(1) : begin(wish)]);
      await run(6_000);
      equal(choosing !== undefined, true);
      equal(isFixed(state.layout(TOPIC)), b.replica.state.group(GROUP)?.deadLetterTopic !== TOPIC);
    });
  }
}
