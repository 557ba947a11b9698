/** Three archived broker groups, and a command line that reaches all of them. */
import { equal } from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { QueueOffset } from '../../src/base/units.ts';
import type { OutgoingMessage, ReceiveRequest } from '../../src/broker/common/broker-api.ts';
import { runCli } from '../../src/cli/main.ts';
import { directoryStore } from '../../src/io/object-store.ts';
import { decodeMessageRecords, keysOf } from '../../src/protocol/message/message-record.ts';
import { aGroupRoute } from '../cli/memory-cluster.ts';
import { ArchiveScene } from './archive-scene.ts';
import { GROUP, outgoing, receiveRequest, TOPIC } from './broker-fixture.ts';
import { terminalAt } from './broker-terminal.ts';
import type { BrokerGroup } from './groups-fixture.ts';
import { aCluster } from './move-scene.ts';
import { finished } from './moved-scene.ts';

export const URL = '/a';

export type Scene = Awaited<ReturnType<typeof anArchivedCluster>>;

export async function anArchivedCluster(
  t: TestContext,
  {
    queueCount = 1,
    isFixed = false,
    ...settings
  }: Parameters<typeof aCluster>[1] & {
    readonly queueCount?: number;
    readonly isFixed?: boolean;
  } = {},
) {
  const cluster = await aCluster(t, settings);
  const { a, groups } = cluster;
  await cluster.create(queueCount, isFixed);
  await cluster.ask({ kind: 'settingPut', key: 'archive', value: URL, isDryRun: false });
  const terminal = terminalAt(a);
  const names = groups.all.map(({ groupId }) => groupId);
  const nameServer = terminal.nameServers[0]!;
  nameServer.routesNow = names.map((group) => aGroupRoute([group], { group }));
  nameServer.topics = { [TOPIC]: names.join() };
  terminal.cluster.answer = (request, address) =>
    terminalAt(groups.named(address.replace(':raft', ''))).cluster.answer(request, address);
  const archive = new ArchiveScene(directoryStore(terminal.writable, URL));
  const capture = () => archive.capture(...groups.all);
  await capture();

  /** The terminal's clock stands still, so that no call of a command times out. */
  const cli = async (...args: readonly string[]) => {
    const [outLength, errorLength] = [terminal.stdout.text.length, terminal.stderr.text.length];
    const exit = await finished(groups, runCli(args, terminal.environment()));
    const { stderr, stdout } = terminal;
    return { exit, out: stdout.text.slice(outLength), notes: stderr.text.slice(errorLength) };
  };
  const ok = async (...args: readonly string[]) => {
    const { exit, notes, out } = await cli(...args);
    equal(exit, 0, notes);
    return out;
  };
  const receive = async (at: BrokerGroup, request: Partial<ReceiveRequest> = {}) =>
    (await finished(groups, at.serve(receiveRequest(request), 'received'))).messages;
  const ack = (at: BrokerGroup, group: string, messages: readonly { readonly handle: string }[]) =>
    at.serve(
      { kind: 'ack', group, topic: TOPIC, handles: messages.map(({ handle }) => handle) },
      'acked',
    );

  return {
    ...cluster,
    terminal,
    capture,
    cli,
    ok,
    receive,
    ack,
    /** Each message has one of the keys. */
    store: async (
      at: BrokerGroup,
      keys: readonly string[],
      { queueId, ...more }: Partial<OutgoingMessage> & { readonly queueId?: number } = {},
    ) => {
      for (const key of keys) {
        const messages = [outgoing({ keys: [key], ...more })];
        await finished(
          groups,
          at.serve({ kind: 'send', clientId: 'p1', queueId, messages }, 'sent'),
        );
      }
    },
    /** @returns the words of the printed commands */
    purge: async (...flags: readonly string[]) => {
      await cluster.run(500);
      await capture();
      const out = await ok('topic', 'purge', TOPIC, '--yes', ...flags);
      return [...out.matchAll(/^ {2}mq-raft (.*)$/gm)].map(([, words]) => words!.split(' '));
    },
    /** Acknowledges all that the consumer group gets. @returns the keys */
    drain: async (group = GROUP, more: Partial<ReceiveRequest> = {}) => {
      const keys: string[] = [];
      for (const at of groups.all) {
        for (let idleCount = 0; idleCount < 2;) {
          const messages = await receive(at, { group, ...more });
          if (messages.length === 0) idleCount++;
          else await ack(at, group, messages);
          keys.push(...messages.flatMap((each) => each.keys));
        }
      }
      return keys;
    },
    /** Pulls a queue from the offset to its end, and saves that. @returns the keys */
    pull: async (at: BrokerGroup, group: string, queueId: number, from: number) => {
      const queue = { group, topic: TOPIC, queueId };
      const how = { filter: { tags: [] }, countMax: 32, waitMs: 0 };
      const keys: string[] = [];
      for (let queueOffset = QueueOffset(from); ;) {
        const pulled = await cluster.ask({ kind: 'pull', ...queue, ...how, queueOffset }, at);
        keys.push(...decodeMessageRecords(pulled.records).flatMap((each) => keysOf(each)));
        if (pulled.nextOffset === queueOffset) {
          await cluster.ask({ kind: 'offsetPut', ...queue, queueOffset }, at);
          return keys;
        }
        queueOffset = pulled.nextOffset;
      }
    },
  };
}

export function numbered(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, at) => `${prefix}${at}`);
}
