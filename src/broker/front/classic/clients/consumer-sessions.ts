/** Describes the classic clients of this node from their heartbeats and pulls. */

import { filterText } from '../../../common/parse-sql-filter.ts';
import type { ConsumerSource } from '../../sessions/sessions.ts';
import type { LocalMembers } from './local-members.ts';

/** Every Java client has this producer group, for its own use. */
const INNER_PRODUCER = 'CLIENT_INNER_PRODUCER';

export function classicConsumers(members: LocalMembers): ConsumerSource {
  return {
    *memberships() {
      for (const { heartbeat } of members.peers) {
        if (heartbeat === null) continue;
        const clientIds = [heartbeat.clientId];
        for (const group of heartbeat.consumerGroups.keys()) yield { group, clientIds };
      }
    },
    *clients() {
      for (const { address, principal, heartbeat, program } of members.peers) {
        if (heartbeat === null) continue;
        const { clientId, consumerGroups, producerGroups } = heartbeat;
        const [language, version] = [program.language, releaseOf(program.version)];
        const client = {
          clientId,
          protocol: 'remoting',
          address,
          language,
          version,
          ...(principal?.kind === 'user' && { user: principal.name }),
        } as const;
        for (const group of producerGroups) {
          if (group !== INNER_PRODUCER) yield { ...client, role: 'producer', group, topics: [] };
        }
        for (const [group, { subscriptions }] of consumerGroups) {
          const topics = [...subscriptions.keys()].filter((topic) => topic !== `%RETRY%${group}`);
          yield { ...client, role: 'consumer', group, topics };
        }
      }
    },
    *describe(group) {
      for (const peer of members.consumersOf(group)) {
        const { address, heartbeat, program } = peer;
        const membership = heartbeat?.consumerGroups.get(group);
        if (heartbeat === null || membership === undefined) continue;
        yield {
          clientId: heartbeat.clientId,
          protocol: 'remoting',
          address,
          language: program.language,
          version: releaseOf(program.version),
          isBroadcasting: !membership.isClustering,
          subscriptions: [...membership.subscriptions].map(([topic, { filter }]) => ({
            topic,
            filter: filterText(filter),
          })),
          queues: members.pulls.queuesOf(peer, group),
        };
      }
    },
  };
}

/** From 4.0.0 to 5.9.9 RocketMQ's MQVersion has a snapshot and a release for every three digits. */
const REGULAR_VERSIONS = { firstOrdinal: 212, lastOrdinal: 611, firstDigits: 400 };

function releaseOf(ordinal: number): string {
  const { firstDigits, firstOrdinal, lastOrdinal } = REGULAR_VERSIONS;
  if (ordinal < firstOrdinal || ordinal > lastOrdinal) return `#${ordinal}`;
  return [...String(firstDigits + Math.floor((ordinal - firstOrdinal) / 2))].join('.');
}
