/** Reads the definitions that a cluster has now. */
import { mapBounded } from '../../base/map-bounded.ts';
import { GROUPS_AT_ONCE_MAX } from '../../client/limits.ts';
import type { Invocation } from '../invocation/invocation.ts';
import {
  type Definitions,
  type Entry,
  groupEntry,
  quotaEntries,
  type Section,
  topicEntry,
  userEntry,
} from './model.ts';

/** Definitions by broker group. */
export type Current = ReadonlyMap<string, Definitions>;

/** Topics that the broker creates by itself: not exported, and never pruned. */
export function isBrokerTopic(name: string): boolean {
  return /^(%(DLQ|RETRY|LITE)%|RMQ_SYS_)/.test(name);
}

export async function readCurrent(
  invocation: Invocation,
  sections: readonly Section[],
): Promise<Current> {
  const client = invocation.client();
  const options = { signal: invocation.signal };
  const read = async (name: string): Promise<Definitions> => {
    const [topics, consumerGroups, users, quotas] = await Promise.all([
      sections.includes('topics') && client.askGroup(name, { kind: 'topicList' }, options),
      sections.includes('groups') && client.askGroup(name, { kind: 'groupList' }, options),
      sections.includes('users') && client.askGroup(name, { kind: 'userList' }, options),
      sections.includes('quotas') && client.askGroup(name, { kind: 'quotaList' }, options),
    ]);
    return {
      ...(topics && { topics: topics.topics.map(topicEntry) }),
      ...(consumerGroups && { groups: consumerGroups.groups.map(groupEntry) }),
      ...(users && { users: users.users.map(userEntry) }),
      ...(quotas && { quotas: quotaEntries(quotas.quotas) }),
    };
  };
  const names = await client.directory.names();
  return new Map(
    await mapBounded(names, GROUPS_AT_ONCE_MAX, async (name) => [name, await read(name)] as const),
  );
}

/** The entries, sorted by name. An entry names its broker groups unless it is the same in all of them. */
export function exportedEntries(current: Current, section: Section): readonly Entry[] {
  const variants = new Map<string, { readonly entry: Entry; readonly brokerGroups: string[] }>();
  for (const [brokerGroup, definitions] of current) {
    for (const entry of definitions[section] ?? []) {
      if (section === 'topics' && isBrokerTopic(entry.name)) continue;
      const key = JSON.stringify(entry);
      variants.set(key, {
        entry,
        brokerGroups: [...(variants.get(key)?.brokerGroups ?? []), brokerGroup],
      });
    }
  }
  return [...variants.values()]
    .map(({ entry, brokerGroups }) =>
      brokerGroups.length === current.size ? entry : { ...entry, brokerGroups },
    )
    .sort((a, b) => Number(a.name > b.name) - Number(a.name < b.name));
}
