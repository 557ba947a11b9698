/** What purges have taken from the consumer groups of a topic, and the commands that put it back. */
import { chosenGroups } from '../../client/admin-client.ts';
import { type ClusterLoss, readLosses } from '../../client/cluster-account.ts';
import type { Located } from '../../client/every-group.ts';
import { BrokerError, type PurgePlan } from '../../protocol/broker-api.ts';
import { ACCOUNT_LIMITS } from '../../protocol/requests/account.ts';
import { isoOf } from '../../store/archive/read/moment.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { archiveCommand } from '../production/archiver-machine.ts';

/** @param group null: all consumer groups @throws BrokerError */
export async function readPurges(invocation: Invocation, topic: string, group: string | null) {
  const { brokerGroup, signal } = invocation;
  const client = invocation.client();
  const groups = await chosenGroups(client.directory, brokerGroup.brokerGroup);
  const found = await readLosses(
    {
      brokerGroups: groups.map((each) => each.group),
      ask: (name, request) => client.askGroup(name, request, { signal }),
    },
    { topic, group, day: null, withPlaces: true },
    ACCOUNT_LIMITS.keptLossCount,
  );
  return { ...found, losses: found.losses.filter(({ cause }) => cause === 'purge') };
}

/** One command for each consumer group that has lost messages since the plans were made. None without an archive. */
export async function undoCommandsOf(
  invocation: Invocation,
  topic: string,
  plans: readonly Located<PurgePlan>[],
): Promise<readonly string[]> {
  const archives = plans.flatMap(({ archive }) => archive ?? []);
  const { keyFile = '', url } = archives.find((each) => each.keyFile !== '') ?? archives[0] ?? {};
  if (url === undefined) return [];
  const isNew = ({ brokerGroup, firstAtMs, places }: ClusterLoss) => {
    const plan = plans.find((each) => (each.brokerGroup ?? brokerGroup) === brokerGroup);
    return places !== undefined && firstAtMs >= (plan?.archive?.atMs ?? Number.POSITIVE_INFINITY);
  };
  const times = new Map<string, readonly [number, number]>();
  try {
    // The losses come oldest first.
    for (const { firstAtMs, group } of (await readPurges(invocation, topic, null)).losses.filter(
      isNew,
    ))
      times.set(group, [times.get(group)?.[0] ?? firstAtMs, firstAtMs + 1]);
  } catch (error) {
    if (!(error instanceof BrokerError)) throw error;
    invocation.note(
      `archive replay --purged can undo this; its losses could not be read: ${error.message}`,
    );
  }
  return [...times].map(([group, [fromMs, toMs]]) => {
    const words = [
      ...[
        'archive',
        'replay',
        url,
        topic,
        '--purged',
        '--from',
        isoOf(fromMs),
        '--to',
        isoOf(toMs),
      ],
      ...(group === '' ? [] : ['--consumer-group', group]),
    ];
    return archiveCommand(invocation, words, { url, keyFile });
  });
}
