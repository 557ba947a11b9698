/**
 * The members of consumer groups that balance queues on the client, merged from the reports of all nodes. Kept in the
 * leader's memory.
 *
 * Invariant: a client gets the complete list or none. With a partial list, a client would take over queues that others
 * consume, and a client missing from it would release all of its own. Only a takeover leaves members out, for that purpose.
 */

import type { ListedMembers } from '../../../../protocol/requests/pull.ts';
import type { GroupMembers } from '../../../common/broker-api.ts';
import { PULL_LIMITS as LIMITS } from '../../../common/limits/pull.ts';
import { checkGroupName, retryTopicOf } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import { runInBackground } from '../../core/leader/background.ts';

interface Report {
  readonly atMs: number;
  readonly groups: readonly GroupMembers[];
}

/** A client id that several members of a consumer group use. They all take the same queues. */
export interface SharedClientId {
  readonly group: string;
  readonly clientId: string;
}

export class GroupMemberTable {
  readonly #context: GroupContext;
  /** Reports by the boot id of their node. */
  readonly #reports = new Map<string, Report>();
  #leadingSinceMs: number;
  #preparedCount = 0;

  constructor(context: GroupContext) {
    this.#context = context;
    this.#leadingSinceMs = context.clock.monotonicMs();
  }

  reset(): void {
    this.#reports.clear();
    this.#leadingSinceMs = this.#context.clock.monotonicMs();
  }

  /** @returns the members of the same consumer groups on all nodes; empty until every node has reported */
  report(bootId: string, groups: readonly GroupMembers[]): readonly ListedMembers[] {
    const nowMs = this.#context.clock.monotonicMs();
    this.#reports.set(bootId, { atMs: nowMs, groups });
    this.#prepare(groups);
    for (const [id, { atMs }] of this.#reports) {
      if (nowMs - atMs >= LIMITS.reportSilenceMsMax) this.#reports.delete(id);
    }
    if (!this.#isWhole(nowMs)) return [];
    const members = new Map(groups.map(({ group }) => [group, new Set<string>()]));
    for (const report of this.#reports.values()) {
      for (const { group, clientIds } of report.groups) {
        for (const clientId of clientIds) members.get(group)?.add(clientId);
      }
    }
    return [...members].map(([group, clientIds]) => this.#listOf(group, [...clientIds].sort()));
  }

  #listOf(group: string, all: readonly string[]): ListedMembers {
    const { takeovers } = this.#context;
    if (!takeovers.isMixed(group)) return { group, clientIds: all };
    const sides = takeovers.sidesIn(group);
    if (sides === null) return { group, clientIds: all, isMixed: true };
    const subscribing = new Set(
      this.#reported()
        .flatMap((each) => (each.group === group ? (each.filters ?? []) : []))
        .flatMap((each) => each.clientIds),
    );
    // A member without subscriptions chooses its own queues, and would leave its share unread.
    const isIdle = (id: string) =>
      !sides.taking.has(id) && (sides.leaving.has(id) || !subscribing.has(id));
    const clientIds = all.filter((each) => !isIdle(each));
    return { group, clientIds, idleIds: all.filter(isIdle), isMixed: true };
  }

  /** The members reported so far. */
  clientsOf(group: string): readonly string[] {
    return this.#reported().flatMap((each) => (each.group === group ? each.clientIds : []));
  }

  /** Whether the consumer group is known to have no member at any node. */
  isEmpty(group: string): boolean {
    return this.clientsOf(group).length === 0 && this.#isWhole(this.#context.clock.monotonicMs());
  }

  /** A classic client has one connection to a node, so an id that a node reports twice belongs to two clients. */
  sharedClientIds(): readonly SharedClientId[] {
    const shared = new Map<string, SharedClientId>();
    for (const { group, clientIds } of this.#reported()) {
      const seen = new Set<string>();
      for (const clientId of clientIds) {
        if (seen.has(clientId)) shared.set(`${group} ${clientId}`, { group, clientId });
        seen.add(clientId);
      }
    }
    return [...shared.values()];
  }

  #reported(): readonly GroupMembers[] {
    const sinceMs = this.#context.clock.monotonicMs() - LIMITS.reportSilenceMsMax;
    return [...this.#reports.values()].flatMap(({ atMs, groups }) =>
      atMs > sinceMs ? groups : [],
    );
  }

  /**
   * Creates missing consumer groups and their retry topics: members subscribe to the retry topic from the start, and
   * tools list groups by it. Rotates through the missing groups, because some can never be created.
   */
  #prepare(groups: readonly GroupMembers[]): void {
    const { metadata, state, uses } = this.#context;
    const missing: string[] = [];
    for (const { group } of groups) {
      const marking = uses.touch(group);
      if (marking !== null) runInBackground(() => marking);
      if (state.group(group) === null || state.topic(retryTopicOf(group)) === null)
        missing.push(group);
    }
    for (let count = Math.min(missing.length, LIMITS.newGroupsPerReportMax); count > 0; count--) {
      const group = missing[this.#preparedCount++ % missing.length]!; // it is not empty
      runInBackground(async () => {
        checkGroupName(group);
        await metadata.groupForReceive(group);
        await metadata.retryTopic(group);
      });
    }
  }

  /** Whether every live node has reported, or has had time to. */
  #isWhole(nowMs: number): boolean {
    if (nowMs - this.#leadingSinceMs >= LIMITS.reportSilenceMsMax) return true;
    const { bootId, peers } = this.#context.replica.status();
    const live = peers.filter(({ connected }) => connected).map((peer) => peer.bootId);
    return [bootId, ...live].every((id) => id === null || this.#reports.has(id));
  }
}
