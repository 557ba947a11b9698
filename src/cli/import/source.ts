/** Opens and surveys the RocketMQ cluster that a command names. */
import { type AccessKeys, SourceError } from '../../client/rocketmq/classic-connection.ts';
import { SourceCluster } from '../../client/rocketmq/source-cluster.ts';
import { CliError, usageError } from '../invocation/cli-error.ts';
import { CLI_EXIT } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { parseAddresses } from '../invocation/target.ts';
import { MAY_WRITE, type SourceBroker } from './plan.ts';

export function openSource({ environment }: Invocation, addresses: string): SourceCluster {
  const { clock, openStream, variables } = environment;
  const nameServers = parseAddresses('<namesrv>', addresses.replaceAll(';', ','));
  return new SourceCluster(nameServers, { clock, openStream, keys: keysIn(variables) });
}

export function keysIn(variables: Readonly<Record<string, string | undefined>>): AccessKeys | null {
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
  const [topics, groups, offsets, settings] = await Promise.all([
    source.topics(broker),
    source.groups(broker),
    source.offsets(broker),
    source.settings(broker).catch((error: unknown) => {
      // Access control may hide the settings. The readiness report says so.
      if (error instanceof SourceError && error.remedy !== null) return null;
      throw error;
    }),
  ]);
  const isClosed = (Number(settings?.get('brokerPermission') ?? MAY_WRITE) & MAY_WRITE) === 0;
  return { broker, topics, groups, offsets, isClosed };
}

export function explainSourceError(
  command: string,
  addresses: string,
  problem: SourceError,
): CliError {
  const { code, message: why, remedy } = problem;
  const where = `${command}: RocketMQ at ${addresses}`;
  if (code === null) {
    const todo = 'give the name servers of a running RocketMQ cluster';
    const what = `${where} does not answer`;
    return new CliError({ exit: CLI_EXIT.unavailable, what, why, todo });
  }
  return new CliError({ exit: CLI_EXIT.refused, what: `${where} refuses`, why, todo: remedy });
}

/** Collects the values of a repeatable option that names topics. */
export function collected(value: string, before: readonly string[]): readonly string[] {
  return [...before, ...value.split(',').filter((name) => name !== '')];
}
