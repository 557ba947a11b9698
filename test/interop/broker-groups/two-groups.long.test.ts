/** Official Java clients of both protocols on one topic in two broker groups. */
import { deepEqual, ok } from 'node:assert/strict';
import { ForeignClient } from '../helpers/foreign-client.ts';
import { classicJavaProgram, javaProgram } from '../helpers/foreign-programs.ts';
import {
  consumesEverything,
  sentMore,
  survivesTheKill,
  testWith,
} from '../helpers/foreign-scenes.ts';
import { owning } from '../helpers/owner.ts';
import { TwoGroups } from '../helpers/two-groups.ts';

const TOPIC = 'load';

testWith(
  await javaProgram('5.2.2'),
  'kill -9 of the leader of one group: no send fails, nothing is lost or stored twice in a group, all is consumed',
  (program, t) =>
    owning(async (owner) => {
      const { a: cluster } = await TwoGroups.start(owner, [TOPIC]);
      const leader = await cluster.leader();
      const { grpc: endpoints } = cluster.nodes.find(({ nodeId }) => nodeId !== leader)!;
      await survivesTheKill(owner, { program, t, cluster, leader, endpoints, isSpread: true });
    }),
);

testWith(
  await classicJavaProgram('5.5.0'),
  'a client of the classic protocol sends to both groups and consumes from both',
  (program) =>
    owning(async (owner) => {
      const groups = await TwoGroups.start(owner, [TOPIC]);
      const endpoints = groups.a.nameServer;
      const options = { mode: 'load', endpoints, security: 'plaintext', topic: TOPIC } as const;
      const client = new ForeignClient(owner, program, options);
      await sentMore(client, 100);
      await client.stopSending();
      await consumesEverything(client);
      await client.ended();
      deepEqual(client.failures, []);
      const counts = await groups.stored(TOPIC);
      ok(
        counts.every((count) => count !== null && count > 0),
        String(counts),
      );
    }),
);
