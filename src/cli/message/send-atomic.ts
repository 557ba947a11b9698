/** `mq-raft send --atomic`: all messages of the input are one bundle. */

import { type Command, Option } from 'commander';
import type { BundleOptions } from '../../client/messaging/bundles.ts';
import type { NewMessage } from '../../client/messaging/messages.ts';
import { BUNDLE_LIMITS } from '../../protocol/bundles/bundle-body.ts';
import { BUNDLE_TOPIC, isBundleTopic } from '../../protocol/reserved-topics.ts';
import { usageError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { plural } from '../output/text.ts';
import { receiptJson, receiptText } from './message-output.ts';
import { newMessageOf, withMessaging } from './messaging.ts';
import type { ManySends } from './send-many.ts';

interface AtomicOptions {
  readonly atomic?: true;
  readonly bundleTopic?: string;
  readonly bundleKey?: string;
}

export function withAtomicOptions(command: Command): Command {
  const atomic = new Option('--atomic', 'store all messages or none');
  return command
    .addOption(atomic.conflicts(['dryRun', 'rate', 'inFlight', 'brokerGroup']))
    .option('--bundle-topic <topic>', 'with --atomic: a %BUNDLE% topic of your own')
    .option('--bundle-key <key>', 'a bundle topic with --once stores the bundle once');
}

/** @returns null without `--atomic` @throws CliError */
export function atomicSenderOf({ atomic, bundleKey, bundleTopic }: AtomicOptions) {
  if (atomic !== true) {
    if ((bundleKey ?? bundleTopic) === undefined) return null;
    throw usageError('--bundle-topic and --bundle-key need --atomic');
  }
  const topic = bundleTopic ?? BUNDLE_TOPIC;
  if (!isBundleTopic(topic)) throw usageError(`--bundle-topic must begin with ${BUNDLE_TOPIC}`);
  const bundle = { topic, ...(bundleKey !== undefined && { onceKey: bundleKey }) };
  return (invocation: Invocation, sends: ManySends) => sendAtomic(invocation, sends, bundle);
}

async function sendAtomic(
  invocation: Invocation,
  { complete, messages, topic }: ManySends,
  bundle: BundleOptions,
): Promise<CliExit> {
  const { environment, output, paint, signal } = invocation;
  const parts: NewMessage[] = [];
  for await (const some of messages) {
    parts.push(
      ...some.slice(0, BUNDLE_LIMITS.partsMax + 1).map((own) => newMessageOf(complete(own))),
    );
    if (parts.length > BUNDLE_LIMITS.partsMax)
      throw usageError(
        `A bundle has at most ${BUNDLE_LIMITS.partsMax} messages`,
        'nothing was sent',
      );
  }
  if (parts.length === 0) throw usageError('There is nothing to send');
  if (parts.some(({ priority }) => priority !== undefined))
    throw usageError('A message of a bundle has no priority');
  const startedAtMs = environment.clock.monotonicMs();
  const receipt = await withMessaging(invocation, { topic }, ({ mq, shown }) =>
    mq.sendAll(parts, { ...bundle, signal }).then(shown),
  );
  const tookMs = environment.clock.monotonicMs() - startedAtMs;
  invocation.print(
    output === 'json'
      ? receiptJson(receipt, tookMs)
      : `${receiptText(receipt, tookMs, paint)}a bundle of ${plural(parts.length, 'message')}\n`,
  );
  return CLI_EXIT.ok;
}
