/** Opens and surveys the RocketMQ cluster that a command names. */

import type { Command } from 'commander';
import { splitList } from '../../base/split-list.ts';
import { type AccessKeys, SourceError } from '../../client/rocketmq/classic-connection.ts';
import { SourceCluster } from '../../client/rocketmq/source-cluster.ts';
import { CliError, usageError } from '../invocation/cli-error.ts';
import type { RocketMqTls } from '../invocation/environment.ts';
import { CLI_EXIT } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { parseAddresses } from '../invocation/target.ts';
import { MAY_WRITE, type SourceBroker } from './plan.ts';

export interface SourceFlags {
  readonly rocketmqTls?: true;
  readonly rocketmqCa?: string;
  readonly rocketmqCert?: string;
  readonly rocketmqKey?: string;
  readonly rocketmqName: readonly string[];
}

export function withSourceFlags(command: Command): Command {
  return command
    .option('--rocketmq-tls', 'connect to RocketMQ with TLS; the next four imply it')
    .option('--rocketmq-ca <file>', "trust these certificates for RocketMQ's servers, PEM")
    .option('--rocketmq-cert <file>', 'client certificate for RocketMQ, PEM')
    .option('--rocketmq-key <file>', 'its key, if that is in another file')
    .option(
      '--rocketmq-name <name,...>',
      "accept this name in a server's certificate",
      splitList,
      [],
    );
}

export function openSource(
  { environment }: Invocation,
  addresses: string,
  flags: SourceFlags,
): SourceCluster {
  const { clock, variables } = environment;
  const nameServers = parseAddresses('<namesrv>', addresses.replaceAll(';', ','));
  const tls = tlsOf(flags);
  const openStream = (address: string) => environment.openStream(address, tls);
  return new SourceCluster(nameServers, { clock, openStream, keys: keysIn(variables) });
}

function tlsOf(flags: SourceFlags): RocketMqTls | null {
  const { rocketmqCa: caPath = null, rocketmqName: names } = flags;
  const { rocketmqCert: certPath = null, rocketmqKey: keyPath = null } = flags;
  if (keyPath !== null && certPath === null)
    throw usageError('--rocketmq-key is for a client certificate', 'add --rocketmq-cert');
  const isWanted = flags.rocketmqTls || caPath !== null || certPath !== null || names.length > 0;
  return isWanted ? { caPath, certPath, keyPath, names } : null;
}

function keysIn(variables: Readonly<Record<string, string | undefined>>): AccessKeys | null {
  const accessKey = variables['ROCKETMQ_ACCESS_KEY'] ?? '';
  const secretKey = variables['ROCKETMQ_SECRET_KEY'] ?? '';
  if (accessKey === '' && secretKey === '') return null;
  if (accessKey !== '' && secretKey !== '') return { accessKey, secretKey };
  throw usageError('ROCKETMQ_ACCESS_KEY and ROCKETMQ_SECRET_KEY must be set together', 'set both');
}

/** @returns the brokers in order of their names. @throws SourceError */
export async function survey(source: SourceCluster): Promise<readonly SourceBroker[]> {
  const brokers = await source.findBrokers();
  // If one broker is missing, the queues of the others would get the wrong numbers.
  if (source.masterless.length > 0)
    throw new SourceError(`${source.masterless.join(', ')} has no master`);
  return Promise.all(brokers.map((each) => surveyBroker(source, each)));
}

/** @throws SourceError */
export async function surveyBroker(source: SourceCluster, broker: string): Promise<SourceBroker> {
  const [topics, groups, offsets, listed, settings] = await Promise.all([
    source.topics(broker),
    source.groups(broker),
    source.offsets(broker),
    source.systemTopics(broker),
    // If access control hides the settings, the readiness report says so.
    source.masterSettings(broker),
  ]);
  // A trace topic with a name of the operator's is imported like any other.
  const systemTopics = listed.filter((topic) => topic !== settings?.get('msgTraceTopicName'));
  const isClosed = (Number(settings?.get('brokerPermission') ?? MAY_WRITE) & MAY_WRITE) === 0;
  return { broker, topics, groups, offsets, systemTopics, isClosed };
}

export function explainSourceError(
  command: string,
  addresses: string,
  problem: SourceError,
): CliError {
  const { code, message: why, remedy } = problem;
  const where = `${command}: RocketMQ at ${addresses}`;
  if (code === null) {
    const todo =
      'give the name servers of a running RocketMQ cluster; for TLS, see --rocketmq-ca, --rocketmq-cert and --rocketmq-name';
    const what = `${where} does not answer`;
    return new CliError({ exit: CLI_EXIT.unavailable, what, why, todo });
  }
  return new CliError({ exit: CLI_EXIT.refused, what: `${where} refuses`, why, todo: remedy });
}
