/** Consumers of the official Java clients change their filter, and then their protocol. */
import { deepEqual, equal } from 'node:assert/strict';
import { suite } from 'node:test';
import { PULL_LIMITS } from '../../../src/broker/common/limits/pull.ts';
import { ForeignClient } from '../helpers/foreign-client.ts';
import { classicJavaProgram, javaProgram } from '../helpers/foreign-programs.ts';
import { testWith } from '../helpers/foreign-scenes.ts';
import { owning } from '../helpers/owner.ts';
import { SituationsScene } from '../helpers/situations-scene.ts';
import { PATIENCE_MS } from '../helpers/small-log.ts';
import { waitFor } from '../helpers/test-cluster.ts';

const TOPIC = 'ledger';
/** InteropClient.java names its consumer group after the topic. */
const GROUP = `${TOPIC}-push`;
const WIDENED = Array.from({ length: 8 }, (_, at) => `C${at}`);

suite('consumers that change', { timeout: 200_000 }, async () => {
  const [classic, grpc] = [
    await classicJavaProgram('5.5.0', 'ClassicSituations'),
    await javaProgram('5.2.2'),
  ];
  testWith(
    typeof grpc === 'string' ? grpc : classic,
    'a widened filter misses nothing, and a gRPC member takes over from the last classic one',
    (program, t) =>
      owning(async (owner) => {
        const scene = await SituationsScene.start(owner, program);
        await scene.step('create', TOPIC, 4);
        await scene.step('consumeTags', TOPIC, GROUP, 'A');
        await scene.step('sendTagged', TOPIC, 'A0', 'A1', 'A2', 'A3');
        await scene.got(GROUP, 4);
        await scene.step('subscribe', TOPIC, GROUP, 'A||C');
        await scene.step('sendTagged', TOPIC, ...WIDENED);
        deepEqual((await scene.bodies(GROUP, 12)).slice(4).toSorted(), WIDENED);

        const endpoints = scene.cluster.nodes[0]!.grpc;
        const where = { mode: 'mortal', endpoints, security: 'plaintext', topic: TOPIC } as const;
        const successor = new ForeignClient(owner, grpc as typeof program, where);
        await waitFor(
          'the gRPC member',
          async () => {
            const described = await scene.mqRaft('group', 'describe', GROUP);
            return /grpc/i.test(described) || null;
          },
          PATIENCE_MS,
        );
        await scene.step('stop', TOPIC, GROUP);
        const stoppedMs = performance.now();
        await scene.step('sendTagged', TOPIC, 'A4');
        const hasBegun = () => successor.received.length > 0;
        // Members that only fall silent keep their queues for twice as long.
        await successor.until('the next message', hasBegun, PULL_LIMITS.silenceMsMax / 2);
        t.diagnostic(`the gRPC member began after ${Math.round(performance.now() - stoppedMs)} ms`);
        equal(successor.received.map(({ body }) => body).join(), 'A4');
        await scene.client.ended();
      }),
  );
});
