/** `group reset-offset`: parses the target, and moves the consumer group there. */

import { GroupUnclear } from '../../client/admin-client.ts';
import { resetAsPlanned, resetQuestion } from '../../client/removal-calls.ts';
import type { CallOptions } from '../../client/routing-client.ts';
import type { ResetOffsetRequest, ResetTarget } from '../../protocol/broker-api.ts';
import { discardedCount } from '../../protocol/requests/discards.ts';
import { usageError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { type Place, targetOf } from '../invocation/past-time.ts';
import { typedConfirmation } from '../invocation/typed-confirmation.ts';
import { resetJson, resetText, totalOf } from './group-output.ts';

export interface ResetOptions {
  readonly topic: string;
  readonly to: Place;
  readonly queue?: number | null;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

export const RESET_HELP = `
A reset back delivers the messages from there on as if for the first time, and
discards nothing. A reset forward, or to latest, skips all earlier messages,
also those that are in flight or wait for a retry, and asks first. Messages
that arrive after the plan was made stay. Without a terminal, --yes is needed
only if one queue goes back and another skips messages.
If several broker groups have the topic, --queue also needs --broker-group.

Examples:
  mq-raft group reset-offset billing --topic orders --to earliest --dry-run
  mq-raft group reset-offset billing --topic orders --to 2026-11-20T10:03:00Z
  mq-raft group reset-offset billing --topic orders --queue 2 --to 1500`;

export async function reset(
  invocation: Invocation,
  consumerGroup: string,
  { topic, to: wanted, queue = null, dryRun = false, yes = false }: ResetOptions,
): Promise<CliExit> {
  const { brokerGroup: named, signal, output, paint } = invocation;
  const client = invocation.client();
  const nowMs = invocation.environment.clock.wallMs();
  const to: ResetTarget = targetOf(wanted, nowMs);
  const intent = { group: consumerGroup, topic, queueId: queue, to };
  const ask = (
    brokerGroup: string | undefined,
    request: ResetOffsetRequest,
    options: CallOptions = { signal },
  ) =>
    brokerGroup === undefined
      ? client.askCatalogue(request, options)
      : client.askGroup(brokerGroup, request, options);
  const { queues: planned, ids } = await ask(
    named?.brokerGroup,
    resetQuestion(intent),
    invocation.everywhere,
  );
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
  const plan = { group: consumerGroup, topic, queues, isDryRun: true };
  if (!dryRun && discardedCount(totalOf(queues)) > 0) {
    // An operator who goes back may not expect a queue that lags further to go forward.
    const goesBack = queues.some((each) => each.to < each.from);
    await typedConfirmation(invocation, {
      what: 'group reset-offset',
      word: consumerGroup,
      risk: 'it skips messages',
      isAgreed: yes,
      ...(!goesBack && { isAgreedWithoutTerminal: true }),
      details: () => resetText(plan, paint),
    });
  }
  const result = dryRun
    ? plan
    : { ...plan, queues: await resetAsPlanned(intent, { queues, ids }, ask), isDryRun: false };
  invocation.print(output === 'json' ? resetJson(result) : resetText(result, paint));
  return CLI_EXIT.ok;
}
