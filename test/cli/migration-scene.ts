/** The real commands between real broker groups and a RocketMQ, all in memory on one clock. */
import { equal } from 'node:assert/strict';
import type { TestContext } from 'node:test';
import type { RocketMqTls } from '../../src/cli/invocation/environment.ts';
import { runCli } from '../../src/cli/main.ts';
import { MqClient } from '../../src/client/mq-client.ts';
import { NodeDirectory } from '../../src/client/node-directory.ts';
import type { BrokerReply, BrokerRequest } from '../../src/protocol/broker-api.ts';
import { messageIdOf, type StoredMessage } from '../../src/protocol/message/message-record.ts';
import type { Frame } from '../../src/protocol/remoting/frame.ts';
import { BROKER_CALLS } from '../../src/protocol/requests/broker-requests.ts';
import { GROUP, TOPIC } from '../broker/broker-fixture.ts';
import { type BrokerGroup, Groups } from '../broker/groups-fixture.ts';
import { aGroupRoute, MemoryNameServer } from './memory-cluster.ts';
import { failed, MemoryTerminal } from './memory-environment.ts';
import { type Fate, type WritableBroker, WritableRocketMq } from './writable-rocketmq.ts';

export const THERE = 'namesrv:9876';
const STEP_MS = 250;
const IDLE_ROUNDS_MAX = 8;
const RUN_MS_MAX = 120_000;

export interface Faults {
  /** The command is killed at this request to either side, which still has its effect. */
  readonly killedAt?: number;
  readonly fateOf?: (request: Frame) => Fate;
  /** Runs before a broker group gets the request. */
  readonly before?: (brokerGroup: string, request: BrokerRequest) => Promise<void>;
}

/** A command that runs. */
class Running {
  readonly terminal = new MemoryTerminal(() => failed('internal', 'not used'));
  exit: number | null = null;
  /** How it has asked to connect to RocketMQ. */
  readonly tlsChoices = new Set<RocketMqTls | null>();

  get stdout(): string {
    return this.terminal.stdout.text;
  }

  get stderr(): string {
    return this.terminal.stderr.text;
  }

  /** Standard output without its line breaks and indents. */
  get flat(): string {
    return this.stdout.replaceAll(/\s+/g, ' ');
  }

  /** The last line of `-o json`. */
  get json() {
    return JSON.parse(this.stdout.trimEnd().split('\n').at(-1) ?? '');
  }
}

export class MigrationScene {
  readonly groups = new Groups();
  readonly clock = this.groups.clock;
  readonly there: WritableRocketMq;

  private constructor(brokers: readonly string[]) {
    this.there = new WritableRocketMq(this.clock, brokers);
  }

  /** RocketMQ has the topic with two queues on each broker, and the group at their beginning. */
  static async open(
    t: TestContext,
    { brokers = ['old-a'], brokerGroups = ['broker-a'], settings = {} } = {},
  ): Promise<MigrationScene> {
    const scene = new MigrationScene(brokers);
    for (const name of brokerGroups) await scene.groups.add(t, name, settings);
    for (const broker of scene.there.brokers.values()) {
      broker.addTopic(TOPIC, 2);
      broker.groups.set(GROUP, { retryMaxTimes: 500 });
      broker.commit(TOPIC, GROUP, 0, 0);
    }
    return scene;
  }

  get here(): BrokerGroup {
    return this.groups.named('broker-a');
  }

  get old(): WritableBroker {
    return this.broker('old-a');
  }

  broker(name: string): WritableBroker {
    const broker = this.there.brokers.get(name);
    if (broker === undefined) throw new Error(`RocketMQ has no broker ${name}`);
    return broker;
  }

  /** The queues of a topic at RocketMQ, in the order of their brokers. */
  queues(topic = TOPIC) {
    return [...this.there.brokers.values()].flatMap((broker) =>
      [...broker.queues].flatMap(([name, messages]) => {
        const queueId = Number(name.slice(topic.length + 1));
        return name.startsWith(`${topic}/`) ? { broker, queueId, messages } : [];
      }),
    );
  }

  idsThere(topic = TOPIC): readonly (readonly string[])[] {
    return this.queues(topic).map(({ messages }) => messages.map(idOf));
  }

  /** What the group would get at RocketMQ, by queue. Without an offset it begins at the end. */
  dueThere(topic = TOPIC, group = GROUP): readonly (readonly string[])[] {
    return this.queues(topic).map(({ broker, queueId, messages }) => {
      const offset = broker.offsets.get(`${topic}@${group}`)?.get(queueId) ?? messages.length;
      return messages.slice(offset).map(idOf);
    });
  }

  /** Receives and acknowledges in every broker group until nothing comes. @returns the ids */
  async consumeAll(group = GROUP): Promise<readonly string[]> {
    const ids: string[] = [];
    for (let idleCount = 0; idleCount < IDLE_ROUNDS_MAX; idleCount++) {
      for (const at of this.groups.all) {
        for (const { handle, messageId } of await at.receive({ group })) {
          await at.call({ kind: 'ack', group, topic: TOPIC, handles: [handle] });
          ids.push(messageId);
          idleCount = 0;
        }
      }
      await this.clock.advanceSettling(STEP_MS);
    }
    return ids;
  }

  /** Until the brokers have forgotten the consumers that polled. */
  stopConsumers(): Promise<void> {
    return this.clock.advanceSettling(120_000);
  }

  start(args: readonly string[], { killedAt, fateOf, before }: Faults = {}): Running {
    const running = new Running();
    const { terminal } = running;
    const { clock, groups, there } = this;
    let count = 0;
    const fate = (): Fate => {
      if (killedAt === undefined || ++count < killedAt) return 'served';
      terminal.interruptNow();
      return count === killedAt ? 'unanswered' : 'dropped';
    };
    const connect = (address: string) => ({
      close: () => {},
      call: async (call: Parameters<typeof BROKER_CALLS.encodeCall>[0]): Promise<BrokerReply> => {
        const name = address.split(':')[0] ?? '';
        await before?.(name, call.request);
        const own = groups.named(name).isSilent ? 'dropped' : fate();
        const sent = BROKER_CALLS.decodeCall(BROKER_CALLS.encodeCall(call));
        const { signal } = new AbortController();
        const reply =
          own === 'dropped' ? null : await groups.named(name).gateway.answer(sent, signal);
        if (reply === null || own !== 'served') return failed('timeout', `${name} does not answer`);
        return BROKER_CALLS.decodeReply(BROKER_CALLS.encodeReply(reply));
      },
    });
    const nameServer = new MemoryNameServer('127.0.0.1:9876', []);
    Object.defineProperty(nameServer, 'routesNow', {
      get: () => groups.all.map(({ groupId }) => aGroupRoute([groupId], { group: groupId })),
    });
    const openClient = (_: unknown, timeoutMs: number) => {
      const directory = new NodeDirectory({ nameServers: [nameServer], endpoints: [], clock });
      return new MqClient({ directory, connect, clock, timeoutMs });
    };
    const openStream = (address: string, tls: RocketMqTls | null) => {
      running.tlsChoices.add(tls);
      return there.openStream(address, (request) => {
        const own = fate();
        return own === 'served' ? (fateOf?.(request) ?? own) : own;
      });
    };
    void runCli(args, { ...terminal.environment(), clock, openClient, openStream }).then((exit) => {
      running.exit = exit;
    });
    return running;
  }

  async until(isDone: () => boolean, running: Running): Promise<void> {
    for (let ms = 0; ms < RUN_MS_MAX && !isDone(); ms += STEP_MS)
      await this.clock.advanceSettling(STEP_MS);
    equal(isDone(), true, running.stdout + running.stderr);
  }

  async run(args: readonly string[], faults: Faults = {}): Promise<Running> {
    const running = this.start(args, faults);
    await this.until(() => running.exit !== null, running);
    return running;
  }

  /** Requires the exit code. */
  async ends(exit: number, ...args: readonly string[]): Promise<Running> {
    const running = await this.run(args);
    equal(running.exit, exit, running.stdout + running.stderr);
    return running;
  }

  imported(...more: readonly string[]): Promise<Running> {
    return this.ends(0, 'import', THERE, '--once', '--group', 'broker-a', ...more);
  }

  exported(...more: readonly string[]): Promise<Running> {
    return this.ends(0, 'export', THERE, '--once', ...more);
  }
}

export function idOf(message: StoredMessage): string {
  return messageIdOf(message) ?? '';
}
