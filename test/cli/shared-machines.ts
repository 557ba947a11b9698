/** Broker groups on the same three machines, as the command line sees them. A machine's restart takes a few seconds. */
import { ok } from 'node:assert/strict';
import { machineOf } from '../../src/base/machine.ts';
import { GIB } from '../../src/base/sizes.ts';
import { NodeId } from '../../src/base/units.ts';
import { BrokerCallFailure } from '../../src/client/call-client.ts';
import type { AdminCall, AdminResponse } from '../../src/protocol/admin/admin.ts';
import type { Check } from '../../src/protocol/admin/admin-plan.ts';
import type { NodeReport } from '../../src/protocol/broker-api.ts';
import { aGroupRoute, aNodeReport } from './memory-cluster.ts';
import { answered, MemoryTerminal } from './memory-environment.ts';
import { aChanged, aCheck, aHealth, aMembersReport, aPlan } from './memory-group.ts';

export const HOSTS = ['10.0.0.1', '10.0.0.2', '10.0.0.3'] as const;
const START_MS = 3_000;
const DRAIN_MS = 4_000;
const RESERVE_BYTES = 20 * GIB;

export interface SharedNode {
  readonly group: string;
  readonly nodeId: NodeId;
  readonly raftAddress: string;
  /** It answers from then on. */
  startedAtMs: number;
  bootCount: number;
  drainedAtMs: number | null;
}

export class SharedMachines {
  readonly terminal = new MemoryTerminal((_, address) =>
    answered({ kind: 'status', status: this.reportOf(this.#reached(address)) }),
  );
  readonly nodes: readonly SharedNode[];
  readonly dead = new Set<string>();
  readonly full = new Set<string>();
  readonly slow = new Set<string>();
  readonly commands: string[] = [];
  coreCount = 16;

  /** broker-a has a1, a2 and a3. Leaders are spread. */
  constructor(groupCount: number, hosts: readonly string[] = HOSTS) {
    const letters = [...'abcdefghij'.slice(0, groupCount)];
    const { terminal } = this;
    const startedAtMs = terminal.clock.wallMs() - 1_000;
    this.nodes = letters.flatMap((letter, slot) =>
      hosts.map((host, at) => ({
        group: `broker-${letter}`,
        nodeId: NodeId(`${letter}${at + 1}`),
        raftAddress: `${host}:${14_100 + 10 * slot + at}`,
        startedAtMs,
        bootCount: 1,
        drainedAtMs: null,
      })),
    );
    terminal.nameServers[0]!.routesNow = letters.map((letter) => {
      const own = this.of(`broker-${letter}`);
      const route = aGroupRoute(
        own.map(({ nodeId }) => nodeId),
        { group: `broker-${letter}` },
      );
      const nodes = route.nodes.map((node, at) => ({
        ...node,
        addresses: { ...node.addresses, raft: own[at]!.raftAddress },
      }));
      return { ...route, nodes };
    });
    terminal.cluster.answerAdmin = (call, address) => ({
      kind: 'answer',
      response: this.answer(call, this.#reached(address)),
    });
    terminal.onCommand = (words) => this.restart(words);
  }

  /** The outputs hold only what this command prints. */
  async run(...args: readonly string[]) {
    const { stdout, stderr } = this.terminal;
    [stdout.text, stderr.text] = ['', ''];
    const exit = await this.terminal.run(...args);
    return { exit, text: stdout.text, said: stderr.text };
  }

  /** `restart HOST` or `restart HOST NODE`. It must leave every group its quorum. */
  restart(words: readonly string[]): null {
    const [, host = '', nodeId] = words;
    this.commands.push(words.join(' '));
    for (const node of this.on(host).filter((each) => each.nodeId === (nodeId ?? each.nodeId))) {
      node.startedAtMs = this.terminal.clock.wallMs() + START_MS;
      node.bootCount++;
      ok(this.of(node.group).filter(this.isUp).length >= 2, `${node.group} keeps its quorum`);
    }
    return null;
  }

  of(group: string): readonly SharedNode[] {
    return this.nodes.filter((node) => node.group === group);
  }

  on(host: string): readonly SharedNode[] {
    return this.nodes.filter(({ raftAddress }) => machineOf(raftAddress) === host);
  }

  get drained(): readonly string[] {
    return this.nodes.flatMap(({ drainedAtMs, nodeId }) => (drainedAtMs === null ? [] : nodeId));
  }

  readonly isUp = ({ nodeId, raftAddress, startedAtMs }: SharedNode): boolean =>
    !this.dead.has(machineOf(raftAddress)) &&
    !this.dead.has(nodeId) &&
    startedAtMs <= this.terminal.clock.wallMs();

  leaderOf(group: string): NodeId | null {
    const own = this.of(group);
    const first = this.nodes.indexOf(own[0]!) / own.length;
    const order = own.map((_, at) => own[(first + at) % own.length]!).filter(this.isUp);
    if (order.length < 2) return null;
    return order.find(({ drainedAtMs }) => drainedAtMs === null)?.nodeId ?? null;
  }

  reportOf({ group, nodeId, raftAddress }: SharedNode): NodeReport {
    const leader = this.leaderOf(group);
    const isFull = this.full.has(machineOf(raftAddress));
    const room = {
      level: isFull ? 'full' : 'ok',
      totalBytes: 2_000 * GIB,
      freeBytes: (isFull ? 1 : 1_200) * GIB,
      reserveBytes: RESERVE_BYTES,
      device: '2049',
    } as const;
    return aNodeReport(nodeId, {
      groupId: group,
      leader,
      role: leader === nodeId ? 'leader' : 'follower',
      serving: leader === nodeId,
      disk: { ...aNodeReport(nodeId).disk, room },
      machine: { coreCount: this.coreCount, memoryBytes: 64 * GIB },
    });
  }

  answer(
    { options, request }: Pick<AdminCall, 'options' | 'request'>,
    node: SharedNode,
  ): AdminResponse {
    const nowMs = this.terminal.clock.wallMs();
    const own = this.of(node.group);
    if (request.kind === 'members') return { kind: 'members', report: this.#members(node.group) };
    if (request.kind === 'health') {
      const { bootCount, nodeId, startedAtMs } = node;
      return {
        kind: 'health',
        health: aHealth(nodeId, { bootCount, uptimeMs: nowMs - startedAtMs }),
      };
    }
    if (request.kind === 'check')
      return {
        kind: 'check',
        report: { checks: this.#checks(own), members: [], consumerChecks: [] },
      };
    const isRefused = request.kind === 'rollingRestart' && !own.every(this.isUp);
    const checks = [aCheck({ id: 'quorumDuring', verdict: isRefused ? 'failed' : 'ok' })];
    if (options.dryRun) return { kind: 'planned', plan: aPlan(), checks };
    ok(request.kind === 'drain' || request.kind === 'undrain', request.kind);
    const subject = own.find(({ nodeId }) => nodeId === request.nodeId)!;
    subject.drainedAtMs = request.kind === 'drain' ? (subject.drainedAtMs ?? nowMs) : null;
    const isPending = nowMs < (subject.drainedAtMs ?? -Infinity) + DRAIN_MS;
    return aChanged({
      state: isPending ? 'pending' : 'done',
      sentence: `${request.nodeId} is ${request.kind}ed`,
    });
  }

  #members(groupId: string) {
    const own = this.of(groupId);
    const members = own.map((node) => ({
      ...aMembersReport().members[0]!,
      nodeId: node.nodeId,
      raftAddress: node.raftAddress,
      isLive: this.isUp(node),
      isDrained: node.drainedAtMs !== null,
    }));
    const voters = own.map(({ nodeId }) => nodeId);
    return aMembersReport({ groupId, members, voters, leader: this.leaderOf(groupId) });
  }

  #checks(own: readonly SharedNode[]): readonly Check[] {
    const silent = own.find((node) => !this.isUp(node))?.nodeId ?? null;
    const check = (id: Check['id'], subject: NodeId | null, isBad: boolean) =>
      aCheck({
        id,
        subject,
        verdict: isBad ? 'failed' : 'ok',
        observed: `${id} in ${own[0]?.group}`,
      });
    return [
      check('quorumMargin', null, silent !== null),
      check('membersAnswer', silent, silent !== null),
      ...own
        .filter(this.isUp)
        .flatMap(({ nodeId, raftAddress }) => [
          check('diskRoom', nodeId, this.full.has(machineOf(raftAddress))),
          check('syncTime', nodeId, this.slow.has(machineOf(raftAddress))),
        ]),
    ];
  }

  #reached(address: string): SharedNode {
    const node = this.nodes.find(({ raftAddress }) => raftAddress === address);
    if (node !== undefined && this.isUp(node)) return node;
    throw new BrokerCallFailure('unreachable', `${address} does not answer`);
  }
}
