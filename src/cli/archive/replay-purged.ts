/**
 * `mq-raft archive replay --purged`: puts back what purges have taken from consumer groups. The account says which messages
 * those are, and keeps the progress after each batch, so any machine can resume.
 */

import { clusterNameOf } from '../../base/cluster-name.ts';
import type { ClusterLoss } from '../../client/cluster-account.ts';
import { delay } from '../../io/pause.ts';
import { LEVEL_OF } from '../../protocol/level-of.ts';
import { addresseeOf } from '../../protocol/message/addressee.ts';
import { ACCOUNT_LIMITS, type LostPlaces } from '../../protocol/requests/account.ts';
import type { TermRun } from '../../protocol/requests/reconcile.ts';
import type { Archive } from '../../store/archive/archive.ts';
import { ArchiveRefusal } from '../../store/archive/format/seal.ts';
import { type Extent, extentOf, isoOf } from '../../store/archive/read/moment.ts';
import { hasReached, purgedMessagesOf } from '../../store/archive/read/purged.ts';
import { CliError, usageError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { parsePastTime } from '../invocation/past-time.ts';
import { Progress } from '../invocation/progress.ts';
import { plural, printable } from '../output/text.ts';
import { openArchive } from './access.ts';
import type { ReplayOptions } from './replay.ts';
import { readPurges } from './replay-losses.ts';
import { printReplayed } from './replay-output.ts';
import { batchesOf, ReplaySender } from './replay-sender.ts';

export interface PurgedOptions extends Omit<ReplayOptions, 'into'> {
  readonly into?: string;
  readonly purged?: true;
  readonly consumerGroup?: string;
}

/** A running archiver is at most 10 s behind. */
const ARCHIVER_WAIT_MS = 30_000;
const ARCHIVER_POLL_MS = 1_000;

/** A loss with the progress of this run. */
interface OpenLoss extends ClusterLoss {
  readonly places: LostPlaces;
  madeGoodCount: number;
  doneOffset: number;
}

export async function replayPurged(
  invocation: Invocation,
  url: string,
  topic: string,
  options: PurgedOptions,
): Promise<CliExit> {
  const { clock, stderr } = invocation.environment;
  const { consumerGroup: group, into = topic } = options;
  const isDryRun = options.dryRun === true;
  if (into !== topic)
    throw usageError('--purged replays messages into their own topic', 'leave --into out');
  const archive = await openArchive(invocation, url, options);
  await archive.dataKeys();
  const { losses, unplacedCount } = await openLossesOf(invocation, topic, options);
  const terms = await termsOf(invocation, archive);
  const extent = await extentWith(invocation, archive, losses);
  const sender = new ReplaySender(invocation, { topic, into, runId: '', group }, isDryRun);
  let [sentCount, skippedCount] = [0, 0];
  const progress = new Progress(stderr, clock, () => `${plural(sentCount, 'message')} ...`);
  try {
    const messages = purgedMessagesOf(archive, extent, { topic, losses }, terms);
    for await (const batch of batchesOf(messages)) {
      // A copy for one consumer group is in the losses of the others too, although they would have passed over it.
      const wanted = batch.filter((each) =>
        each.losses.some((loss) => (addresseeOf(each.message) ?? loss.group) === loss.group),
      );
      const count = await sender.putBack(new Set(wanted), true);
      [sentCount, skippedCount] = [sentCount + count, skippedCount + wanted.length - count];
      for (const each of batch)
        for (const loss of each.losses) {
          loss.madeGoodCount++;
          loss.doneOffset = each.message.physicalOffset + 1;
        }
      if (!isDryRun) await mend(invocation, topic, new Set(batch.flatMap((each) => each.losses)));
    }
  } finally {
    progress.stop();
  }
  const lackingCount = leftCountOf(losses);
  if (lackingCount > 0)
    invocation.note(`warning: the archive lacks ${plural(lackingCount, 'purged message')}`);
  const counts = { sentCount, skippedCount, missingCount: lackingCount + unplacedCount };
  printReplayed(invocation, { topic, into, group, toMs: extent.untilMs + 1, isDryRun, ...counts });
  return counts.missingCount > 0 ? CLI_EXIT.unhealthy : CLI_EXIT.ok;
}

/** Reports the losses that cannot be put back. @throws CliError if the account has no such purge */
async function openLossesOf(invocation: Invocation, topic: string, options: PurgedOptions) {
  const { environment, note, targetFlags, viewing } = invocation;
  const { again, consumerGroup = null, from, to } = options;
  const nowMs = environment.clock.wallMs();
  const fromMs = from === undefined ? 0 : parsePastTime('--from', from, nowMs);
  const toMs = to === undefined ? Number.POSITIVE_INFINITY : parsePastTime('--to', to, nowMs);
  if (invocation.client().directory.isFixed) viewing.onOneGroup?.();
  const { droppedUntilMs, losses: all } = await readPurges(invocation, topic, consumerGroup);
  if (droppedUntilMs !== null && droppedUntilMs >= fromMs)
    note(`warning: the account no longer lists all losses until ${isoOf(droppedUntilMs)}`);
  const chosen = all.filter(({ firstAtMs, lastAtMs }) => lastAtMs >= fromMs && firstAtMs < toMs);
  if (chosen.length === 0)
    throw new CliError({
      exit: CLI_EXIT.notFound,
      what: `archive replay: no such purge took messages of ${topic} from ${printable(consumerGroup ?? 'a consumer group')}`,
      why: null,
      todo: `${environment.program} account ${topic} --losses${targetFlags} lists the purges`,
    });
  const heldCount = leftCountOf(chosen.filter(({ queueId }) => queueId === null));
  if (heldCount > 0)
    note(
      `only a restore can recover the ${plural(heldCount, 'delayed message')} that were not yet due`,
    );
  const unplacedCount =
    leftCountOf(chosen.filter(({ places }) => places === undefined)) - heldCount;
  if (unplacedCount > 0)
    note(
      `warning: the account does not say where ${plural(unplacedCount, 'message')} were, as before feature level ${LEVEL_OF.purgeUndo}; replay without --purged`,
    );
  const losses = chosen.flatMap(({ places, ...loss }): OpenLoss[] => {
    const madeGoodCount = again ? 0 : (loss.madeGoodCount ?? 0);
    if (places === undefined || madeGoodCount === loss.messageCount) return [];
    const doneOffset = again ? 0 : places.doneOffset;
    return [{ ...loss, places: { ...places, doneOffset }, madeGoodCount, doneOffset }];
  });
  if (losses.length === 0 && chosen.some(({ places }) => places !== undefined))
    note('these messages were already replayed; --again repeats it');
  return { losses, unplacedCount };
}

function leftCountOf(losses: readonly ClusterLoss[]): number {
  const leftOf = ({ madeGoodCount = 0, messageCount }: ClusterLoss) => messageCount - madeGoodCount;
  return losses.reduce((sum, loss) => sum + Math.max(0, leftOf(loss)), 0);
}

/** Waits until the archive has the last lost message of every queue, so that no later one overtakes it. */
async function extentWith(
  { environment: { clock }, note, signal }: Invocation,
  archive: Archive,
  losses: readonly OpenLoss[],
): Promise<Extent> {
  for (let waitedMs = 0; ; waitedMs += ARCHIVER_POLL_MS) {
    const extent = await extentOf(archive);
    const behind = losses.find((loss) => !hasReached(extent, loss));
    if (behind === undefined || extent.retired.has(behind.brokerGroup)) return extent;
    const what = `the archive does not yet have the purged messages of ${behind.brokerGroup}`;
    if (waitedMs === 0) note(`waiting, because ${what}`);
    if (waitedMs >= ARCHIVER_WAIT_MS) {
      const todo = 'start the archiver, or run mq-raft archive run --once, and repeat this command';
      throw new CliError({ exit: CLI_EXIT.pending, what, why: null, todo });
    }
    await delay(clock, ARCHIVER_POLL_MS, signal);
  }
}

/** @throws ArchiveRefusal if it is the archive of another cluster, which has other messages at the same offsets */
async function termsOf({ client, signal }: Invocation, { head }: Archive) {
  const terms = new Map<string, readonly TermRun[]>();
  // The name is empty for nodes that were given by address.
  for (const name of await client().directory.names()) {
    const history = await client().askGroup(name, { kind: 'termHistory' }, { signal });
    if (clusterNameOf(history.clusterId) !== head.cluster)
      throw new ArchiveRefusal(
        'it is the archive of another cluster',
        'use the archive of this cluster',
      );
    terms.set(history.groupId, history.runs);
  }
  return terms;
}

async function mend(invocation: Invocation, topic: string, changed: ReadonlySet<OpenLoss>) {
  for (const origin of new Set([...changed].map(({ brokerGroup }) => brokerGroup))) {
    const all = [...changed]
      .filter(({ brokerGroup }) => brokerGroup === origin)
      .map(({ doneOffset, madeGoodCount, places: { number } }) => ({
        number,
        madeGoodCount,
        doneOffset,
      }));
    while (all.length > 0) {
      const losses = all.splice(0, ACCOUNT_LIMITS.pageCountMax);
      const request = { kind: 'lossesMend', topic, origin, losses } as const;
      await invocation.client().askReplay(request, { signal: invocation.signal });
    }
  }
}
