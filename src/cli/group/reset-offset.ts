/** `group reset-offset`: parses the target, and moves the consumer group there. */

import { ambiguityOf, parseDuration, parseTime } from '../../base/quantities.ts';
import { GroupUnclear } from '../../client/admin-client.ts';
import type { Located } from '../../client/every-group.ts';
import { planReset } from '../../client/removal-calls.ts';
import { BrokerError, type QueueReset, type ResetTarget } from '../../protocol/broker-api.ts';
import { usageError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { resetJson, resetText } from './group-output.ts';

export interface ResetOptions {
  readonly topic: string;
  readonly to: Place;
  readonly queue?: number | null;
  readonly dryRun?: boolean;
}

export const RESET_HELP = `
Messages from there on are delivered as if for the first time, also those that
were acknowledged. A reset forward, or to latest, also skips earlier messages
that are in flight or wait for a retry. A reset back leaves them alone.
If several broker groups have the topic, --queue also needs --broker-group.

Examples:
  mq-raft group reset-offset billing --topic orders --to earliest --dry-run
  mq-raft group reset-offset billing --topic orders --to 2026-11-20T10:03:00Z
  mq-raft group reset-offset billing --topic orders --queue 2 --to 1500`;

type Place = ResetTarget | { readonly kind: 'ago'; readonly agoMs: number };

export function parseTarget(text: string): Place {
  const word = text.trim().toLowerCase();
  if (word === 'earliest' || word === 'latest') return { kind: word };
  if (/^\d{1,15}$/.test(word)) return { kind: 'offset', offset: Number(word) };
  const agoMs = parseDuration(
    /^-(.*[a-z])$|^(.+?) *ago$/i.exec(text.trim())?.slice(1).join('') ?? '',
    1_000,
  );
  if (agoMs !== null) return { kind: 'ago', agoMs };
  const atMs = parseTime(text);
  if (atMs !== null) return { kind: 'time', atMs };
  throw usageError(
    `--to '${text}' is not a position`,
    ambiguityOf(text, 'duration') ??
      "earliest, latest, an offset, '2h ago', or a time as 2026-11-20T10:03:00Z",
  );
}

export async function reset(
  invocation: Invocation,
  consumerGroup: string,
  { topic, to: wanted, queue = null, dryRun = false }: ResetOptions,
): Promise<CliExit> {
  const { brokerGroup: named, signal, output, paint } = invocation;
  const client = invocation.client();
  const nowMs = invocation.environment.clock.wallMs();
  const to: ResetTarget =
    wanted.kind === 'ago' ? { kind: 'time', atMs: Math.max(0, nowMs - wanted.agoMs) } : wanted;
  const request = { group: consumerGroup, topic, queueId: queue, to, ...named };
  const { queues: planned, ids } = await planReset(client, request, invocation.everywhere);
  const queues = planned.map((each) => ({ ...each, ...named }));
  if (queues.length === 0) {
    throw usageError(
      `Broker group ${named?.brokerGroup} does not own ${queue === null ? 'a queue' : `queue ${queue}`} of topic ${topic}`,
      'leave out --broker-group',
    );
  }
  // Each broker group numbers the queues of a spread topic from 0.
  const holders = queues.flatMap(({ brokerGroup }) => brokerGroup ?? []);
  if (queue !== null && holders.length > 1) throw new GroupUnclear(null, holders);
  // Reset each queue to an explicit offset, so that a retry after a lost answer is idempotent.
  const done: Located<QueueReset>[] = [];
  for (const { queueId, to: offset, brokerGroup } of dryRun ? [] : queues) {
    const place = { kind: 'offset', offset } as const;
    const where = brokerGroup === undefined ? {} : { brokerGroup };
    const one = { group: consumerGroup, topic, queueId, to: place, dryRun: false, ...where };
    const reset = await client.resetOffset({ ...one, ids }, { signal });
    if (reset.length === 0) {
      throw new BrokerError(
        'busy',
        `Queue ${queueId} has just moved to another broker group. Run the command again.`,
      );
    }
    done.push(...reset.map((each) => ({ ...each, ...where })));
  }
  const result = { group: consumerGroup, topic, queues: dryRun ? queues : done, isDryRun: dryRun };
  invocation.print(output === 'json' ? resetJson(result) : resetText(result, paint));
  return CLI_EXIT.ok;
}
