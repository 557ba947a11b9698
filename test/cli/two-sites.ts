/** The command line before one broker group in two regions: real replicas and brokers, with disks and wires in memory. */

import type { TestContext } from 'node:test';
import { LogIndex, NodeId, Term } from '../../src/base/units.ts';
import { BrokerError, type BrokerRequest } from '../../src/broker/common/broker-api.ts';
import { LeadershipLost } from '../../src/broker/common/leadership-lost.ts';
import { type Broker, createBroker } from '../../src/broker/group/broker.ts';
import { runCli } from '../../src/cli/main.ts';
import { BrokerCallFailure } from '../../src/client/broker-call-client.ts';
import { BROKER_CALLS } from '../../src/protocol/requests/broker-requests.ts';
import type { SitePolicy } from '../../src/raft/membership.ts';
import { encodeCommandRecord } from '../../src/store/state/features/commands.ts';
import { ownSettingsOf } from '../broker/own-settings.ts';
import { messageProposal, ReplicaGroup } from '../replica/replica-group.ts';
import { answered, failed, MemoryTerminal } from './memory-environment.ts';

export interface Layout {
  /** The region of each voter, n1 first. */
  readonly voters: readonly string[];
  /** They are s1, s2 and so on, in region `west`. */
  readonly standbyCount: number;
  readonly policy?: SitePolicy;
  /** What the files of some nodes say. */
}

type Around = <A>(request: BrokerRequest, nodeId: string, pass: () => Promise<A>) => Promise<A>;

export class TwoSites {
  readonly group: ReplicaGroup;
  /** Runs around each call of the command line. */
  around: Around = (_request, _nodeId, pass) => pass();
  /** What the operator types; null: there is no terminal. */
  answers: string[] | null = null;
  readonly #brokers = new Map<string, Broker>();

  private constructor(group: ReplicaGroup) {
    this.group = group;
  }

  static async open(t: TestContext, { voters, standbyCount, policy }: Layout): Promise<TwoSites> {
    const group = await ReplicaGroup.started({ size: voters.length });
    const sites = new TwoSites(group);
    t.after(() => sites.kill(...group.running.keys()));
    await group.createTopic();
    await group.pinned();
    const { replica } = await group.leader();
    const words = { actor: 'a', action: 'raise', phase: 'done', planHash: '', details: '' };
    const line = { ...words, atMs: 1, configIndex: LogIndex(0) };
    const deed = { kind: 'setFeatureLevel', level: replica.state.featureLevelMax } as const;
    const records = encodeCommandRecord({ kind: 'admin', line, deed });
    await group.outcomeOf(replica.propose({ records, messageRecordAt: [] }));
    for (const [at, member] of replica.status().membership.membership.members.entries()) {
      await group.change({ kind: 'describe', member: { ...member, region: voters[at]! } });
    }
    for (let number = 1; number <= standbyCount; number++) {
      const nodeId = NodeId(`s${number}`);
      const place = { nodeId, raftAddress: `${nodeId}:10912`, storeUuid: null, priority: 0 };
      await group.change({
        kind: 'addLearner',
        member: { ...place, region: 'west', isStandby: true },
      });
      await group.startJoiner(nodeId);
      await group.pinned();
    }
    if (policy !== undefined) await group.change({ kind: 'setPolicy', policy });
    await group.allApplied();
    for (const nodeId of group.running.keys()) sites.#attach(nodeId);
    return sites;
  }

  /** Messages in queue 0 of topic `t`, acknowledged. */
  async store(count: number): Promise<void> {
    const { replica } = await this.group.leader();
    const { next } = replica.state.queueRange('t', 0);
    const outcome = await this.group.outcomeOf(replica.propose(messageProposal(next, { count })));
    if (outcome.kind !== 'applied') throw new Error(`Not stored: ${JSON.stringify(outcome)}`);
    await this.group.pass(200);
  }

  async kill(...nodeIds: readonly string[]): Promise<void> {
    for (const nodeId of nodeIds) {
      this.#brokers.get(nodeId)?.close();
      this.#brokers.delete(nodeId);
      await this.group.kill(NodeId(nodeId));
    }
    await this.group.pass(100);
  }

  async start(...nodeIds: readonly string[]): Promise<void> {
    for (const nodeId of nodeIds) this.#attach((await this.group.start(NodeId(nodeId))).nodeId);
    await this.group.pass(100);
  }

  /** Finds the cluster by the addresses of its running nodes. */
  async run(...args: readonly string[]) {
    const terminal = new MemoryTerminal(() => failed('internal', 'replaced below'));
    terminal.answers = this.answers;
    terminal.cluster.answer = (request, address) => {
      const [nodeId = ''] = address.split(':');
      return this.around(request, nodeId, () => this.#answer(request, nodeId));
    };
    const endpoints = [...this.#brokers.keys()].map((nodeId) => `${nodeId}:10912`).join();
    const environment = { ...terminal.environment(), clock: this.group.clock };
    const exit = await this.group.outcomeOf(
      runCli([...args, '--endpoints', endpoints], environment),
    );
    const { stdout, stderr } = terminal;
    const text = (stdout.text + stderr.text).replace(/\s+/g, ' ');
    return { exit, text, stdout: stdout.text };
  }

  async #answer(asked: BrokerRequest, nodeId: string) {
    const broker = this.#brokers.get(nodeId);
    if (broker === undefined) throw new BrokerCallFailure('unreachable', `${nodeId} is down`);
    const call = { remainingMs: 60_000, hops: 0, leaderTerm: Term(0), retried: false };
    const sent = BROKER_CALLS.decodeCall(BROKER_CALLS.encodeCall({ ...call, request: asked }));
    const context = { remainingMs: 60_000, signal: new AbortController().signal, isRetry: false };
    try {
      const reply = answered(await broker.serve(sent.request, context));
      return BROKER_CALLS.decodeReply(BROKER_CALLS.encodeReply(reply));
    } catch (error) {
      if (error instanceof LeadershipLost) return failed('timeout', 'It does not lead.');
      if (!(error instanceof BrokerError)) throw error;
      return failed(error.code, error.message);
    }
  }

  #attach(nodeId: NodeId): void {
    const { replica } = this.group.node(nodeId);
    const broker = createBroker({
      replica,
      clock: this.group.clock,
      ownSettings: ownSettingsOf({
        autoCreateTopics: false,
        ownSettings: {},
      }),
      storeHost: '10.0.0.9:10911',
      askFront: () => Promise.reject(new Error('There is no front')),
      survivor: {
        fence: (number) => replica.fence(number),
        force: (force) => replica.force(force),
        onFenced: () => {},
      },
    });
    this.#brokers.set(nodeId, broker);
  }
}
