/** Compares what a broker group answers about its topics with the plain model of the account. */
import { isDeepStrictEqual } from 'node:util';
import { topicAccountOf } from '../../src/broker/group/messaging/account/topic-account.ts';
import { topicLossesOf } from '../../src/broker/group/messaging/account/topic-losses.ts';
import type { Loss, TopicAccount } from '../../src/protocol/requests/account.ts';
import { isLiteHome, liteHomeOf } from '../../src/protocol/reserved-topics.ts';
import type { DerivedState } from '../../src/store/state/derived-state.ts';
import type { AccountModel } from './account-model.ts';

export function accountIn(state: DerivedState, topic: string): TopicAccount {
  const context = { state, groupId: '', time: { nowMs: () => 0 } };
  return topicAccountOf(context, { kind: 'topicAccount', topic, group: null, day: null });
}

export function lossesIn(state: DerivedState, topic: string): readonly Loss[] {
  const losses: Loss[] = [];
  for (let from: number | null = 0; from !== null;) {
    const request = { kind: 'topicLosses', topic, group: null, day: null, from } as const;
    const page = topicLossesOf({ state, groupId: '' }, request);
    losses.push(...page.losses);
    from = page.next;
  }
  return losses;
}

export function sumOf<Counts extends Readonly<Record<string, number>>>(
  all: readonly Counts[],
): Counts {
  const names = Object.keys(all[0] ?? {});
  const sums = names.map((name) => [name, all.reduce((sum, each) => sum + each[name]!, 0)]);
  return Object.fromEntries(sums) as Counts;
}

/** @param model has followed the log as far as the state @returns sentences; none if the two agree */
export function differences(state: DerivedState, model: AccountModel): readonly string[] {
  const found: string[] = [];
  const compare = (what: string, got: unknown, want: unknown): void => {
    if (isDeepStrictEqual(got, want)) return;
    found.push(`${what} has ${JSON.stringify(got)}, and should have ${JSON.stringify(want)}`);
  };
  for (const topic of model.topics.filter((each) => !isLiteHome(each))) {
    const [account, parts] = [accountIn(state, topic), [topic, liteHomeOf(topic)]];
    if (!account.balanced) found.push(`${topic} does not balance`);
    compare(topic, account.counts, sumOf(parts.flatMap((each) => model.topicCounts(each) ?? [])));
    const byPart = parts.map((each) => model.groupCounts(each));
    const groups = [...new Set(byPart.flatMap((each) => [...each.keys()]))].sort();
    compare(
      topic,
      account.groups.map(({ group }) => group),
      groups,
    );
    for (const { balanced, counts, group } of account.groups) {
      if (!balanced) found.push(`${group} does not balance in ${topic}`);
      compare(
        `${group} in ${topic}`,
        counts,
        sumOf(byPart.flatMap((each) => each.get(group) ?? [])),
      );
    }
  }
  const lost = [...model.losses.keys()].map((key) => key.split(' ')[0]!);
  const topics = new Set([...model.topics, ...lost].map((each) => each.replace('%LITE%', '')));
  const recorded = new Map<string, number>();
  for (const topic of topics) {
    for (const { cause, group, isLite, messageCount } of lossesIn(state, topic)) {
      const key = `${isLite === true ? liteHomeOf(topic) : topic} ${group} ${cause}`;
      if (group !== '') recorded.set(key, (recorded.get(key) ?? 0) + messageCount);
    }
  }
  compare('the list of losses', [...recorded].sort(), [...model.losses].sort());
  return found;
}
