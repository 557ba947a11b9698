/** What `prove` can do beyond the clients' port if the cluster is mq-raft: see its nodes, make topics, and audit it. */
import { HOUR_MS, SECOND_MS } from '../../base/durations.ts';
import { machineOf } from '../../base/machine.ts';
import { mapBounded } from '../../base/map-bounded.ts';
import { readAccount } from '../../client/cluster-account.ts';
import { clusterStatus, type MemberStatus, memberStatus } from '../../client/cluster-status.ts';
import { failuresSurvived } from '../../client/failures-survived.ts';
import { GROUPS_AT_ONCE_MAX } from '../../client/limits.ts';
import { clientPortsOf } from '../../client/load/client-ports.ts';
import type { MessageType } from '../../client/load/loader.ts';
import { type NodeState, shownState } from '../../client/node-state.ts';
import { delay } from '../../io/pause.ts';
import { AdminError } from '../../protocol/admin/admin.ts';
import type { NodeHealth } from '../../protocol/admin/admin-report.ts';
import { LEVEL_OF } from '../../protocol/level-of.ts';
import { BUNDLE_TOPIC, isBundleTopic } from '../../protocol/reserved-topics.ts';
import { errorReportOf } from '../invocation/cli-error.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { unaskedGroups } from '../invocation/silent-groups.ts';
import type { Victim } from './faults/fault.ts';
import { refusal } from './journal.ts';

const QUEUE_COUNT = 8;
/** Faults use up attempts, and no message may become a dead letter. */
const ATTEMPT_COUNT = 100;
/** A key is sent again within seconds, or after the longest outage. */
const KEY_PERIOD_MS = HOUR_MS;
const HEALTH_ATTEMPTS_MAX = 5;

export interface NodeView extends Victim {
  readonly status: MemberStatus;
  readonly state: NodeState;
  readonly isLeader: boolean;
}

export interface NodeFacts extends NodeView {
  /** null if the node did not tell. */
  readonly health: NodeHealth | null;
  /** How far its clock may be ahead of ours. */
  readonly aheadMs: number;
}

/** Runs another command of this program against the same cluster. */
export type RunOther = (
  ...args: readonly string[]
) => Promise<{ readonly exit: number; readonly stdout: string; readonly stderr: string }>;

export class OwnCluster {
  readonly #invocation: Invocation;
  /** As they were before the run. They are asked directly, because a fault may hit the name servers too. */
  readonly nodes: readonly NodeFacts[];
  readonly run: RunOther;

  private constructor(invocation: Invocation, nodes: readonly NodeFacts[], run: RunOther) {
    [this.#invocation, this.nodes, this.run] = [invocation, nodes, run];
  }

  static async open(invocation: Invocation, run: RunOther): Promise<OwnCluster> {
    const { groups } = await clusterStatus(invocation.client(), invocation.signal);
    const unasked = await unaskedGroups(invocation);
    if (unasked.length > 0)
      throw refusal(`these addresses leave out ${unasked.join(', ')}`, 'give --namesrv');
    const members = groups.flatMap(({ group, nodes }) =>
      nodes.map((status) => ({ group, status })),
    );
    const nodes = await mapBounded(viewsOf(members), GROUPS_AT_ONCE_MAX, async (view) => {
      const askedAtMs = invocation.environment.clock.wallMs();
      const health = await healthOf(invocation, view);
      return { ...view, health, aheadMs: health === null ? SECOND_MS : health.wallMs - askedAtMs };
    });
    return new OwnCluster(invocation, nodes, run);
  }

  /** The names under which the client knows the broker groups. One that was given by address has none. */
  get groups(): readonly string[] {
    if (this.#invocation.client().directory.isFixed) return [''];
    return [...new Set(this.nodes.map(({ group }) => group))];
  }

  async clientPorts(): Promise<readonly string[]> {
    const client = this.#invocation.client();
    return (await Promise.all(this.groups.map((group) => clientPortsOf(client, group)))).flat();
  }

  async look(): Promise<readonly NodeView[]> {
    const { client, signal } = this.#invocation;
    const ask = async ({ group, status }: NodeView) => ({
      group,
      status: await memberStatus(client(), status, signal),
    });
    return viewsOf(await Promise.all(this.nodes.map(ask)));
  }

  /** The nodes that are not ready, except for those that were not before the run. */
  unwell(views: readonly NodeView[]): readonly NodeView[] {
    return views.filter(({ state }, at) => state !== 'ready' && this.nodes[at]?.state === 'ready');
  }

  /** A power cut closes no connection, so the first request after it can fail although the node is back. */
  async bootCountOf(view: NodeView): Promise<number | null> {
    const { environment, signal } = this.#invocation;
    for (let attempt = 1; ; attempt++) {
      const health = await healthOf(this.#invocation, view);
      if (health !== null || attempt === HEALTH_ATTEMPTS_MAX) return health?.bootCount ?? null;
      await delay(environment.clock, SECOND_MS, signal);
    }
  }

  /** The broker groups that could not commit without these nodes. */
  async stoppedWithout(victims: readonly Victim[]): Promise<readonly string[]> {
    const { admin, signal } = this.#invocation;
    // For a moment, a leader still counts a node that has died as live.
    const down = [
      ...victims,
      ...(await this.look()).filter(({ state }) => state === 'unreachable'),
    ];
    const stopped: string[] = [];
    for (const group of new Set(victims.map((victim) => victim.group))) {
      const answer = await admin().of(group).question({ kind: 'members' }, { signal });
      const isHit = (id: string) => down.some((one) => one.group === group && one.node === id);
      const survived =
        answer.kind === 'members'
          ? failuresSurvived({
              ...answer.report,
              members: answer.report.members.map((member) =>
                isHit(member.nodeId) ? { ...member, isLive: false } : member,
              ),
            })
          : null;
      if ((survived ?? -1) < 0) stopped.push(group);
    }
    return stopped;
  }

  async takesBundles(): Promise<boolean> {
    const { admin, signal } = this.#invocation;
    const answers = await mapBounded(this.groups, GROUPS_AT_ONCE_MAX, (group) =>
      admin().of(group).question({ kind: 'members' }, { signal }),
    );
    return answers.every(
      (each) => each.kind === 'members' && each.report.featureLevel >= LEVEL_OF.bundles,
    );
  }

  /** The topics that store or deliver a message within a second. */
  async busyTopics(): Promise<readonly string[]> {
    const { client, environment, signal } = this.#invocation;
    const counts = async () => {
      const parts = await mapBounded(this.groups, GROUPS_AT_ONCE_MAX, (group) =>
        client().askGroup(group, { kind: 'activity', withTopics: true }, { signal }),
      );
      const sums = new Map<string, number>();
      for (const { deliveredCount, storedCount, topic } of parts.flatMap(({ topics }) => topics))
        sums.set(topic, (sums.get(topic) ?? 0) + storedCount + deliveredCount);
      return sums;
    };
    const before = await counts();
    await delay(environment.clock, SECOND_MS, signal);
    return [...(await counts())].flatMap(([topic, n]) =>
      n > (before.get(topic) ?? 0) ? topic : [],
    );
  }

  /** Ctrl-C does not interrupt it: a late request could bring back what the clean-up has deleted. */
  async createTopic(topic: string, type: MessageType): Promise<void> {
    const client = this.#invocation.client();
    await client.topicChange({
      topic,
      mayCreate: true,
      queueCount: QUEUE_COUNT,
      messageTypes: [],
      ...(type === 'keyed' && { onceMs: KEY_PERIOD_MS }),
    });
    await client.groupPut(topic, ATTEMPT_COUNT);
    if (type === 'bundled')
      await client.topicChange({ topic: BUNDLE_TOPIC + topic, mayCreate: true, messageTypes: [] });
  }

  account(topic: string) {
    const { client, signal } = this.#invocation;
    return readAccount(
      { brokerGroups: this.groups, ask: (group, it) => client().askGroup(group, it, { signal }) },
      { topic, group: null, day: null },
    );
  }

  /** The cluster's settings as `key value`. */
  async settings(): Promise<readonly string[]> {
    const { client, signal } = this.#invocation;
    const { settings } = await client().askCatalogue({ kind: 'settingList' }, { signal });
    return [
      ...new Set(settings.flatMap(({ key, topic, value }) => (topic ? [] : `${key} ${value}`))),
    ];
  }
}

/** Deletes topics and their consumer groups. @returns the failure that ended it, and the topics that remain */
export async function deleteTopics(invocation: Invocation, topics: readonly string[]) {
  const client = invocation.client();
  for (const [at, topic] of topics.entries()) {
    try {
      if (!isBundleTopic(topic)) await client.groupDelete(topic);
      await client.topicDelete(topic);
    } catch (error) {
      return { failure: failureText(invocation, error), left: topics.slice(at) };
    }
  }
  return { failure: null, left: [] };
}

/** @throws the error unless it is an expected failure of a request */
export function failureText(invocation: Invocation, error: unknown): string {
  const report = errorReportOf(error, invocation.doing());
  if (report === null) throw error;
  return report.why ?? report.what;
}

async function healthOf({ admin, signal }: Invocation, { status }: NodeView) {
  const health = await admin().nodeHealth(status, signal);
  return health instanceof AdminError ? null : health;
}

function viewsOf(members: readonly Pick<NodeView, 'group' | 'status'>[]): readonly NodeView[] {
  const leaders = new Map(
    members
      .flatMap(({ group, status: { report } }) => (report?.serving ? { group, report } : []))
      .sort((a, b) => a.report.term - b.report.term)
      .map(({ group, report }) => [group, report]),
  );
  return members.map(({ group, status }) => {
    const leader = leaders.get(group) ?? null;
    return {
      node: status.nodeId,
      host: machineOf(status.raft).replace(/^\[|\]$/g, ''),
      group,
      status,
      state: shownState(status, leader),
      isLeader: leader !== null && leader === status.report,
    };
  });
}
