/** Finds the producers that are connected to a RocketMQ broker. Those behind a proxy cannot be seen. */
import { REQUEST_CODE, RESPONSE_CODE } from '../../protocol/remoting/codes.ts';
import { clientOf, type SourceClient } from './consumers.ts';
import { listIn, mapIn, parseJavaJson } from './java-json.ts';
import { refusalOf } from './refusals.ts';
import type { SourceCluster } from './source-cluster.ts';

/** Producer groups that clients start by themselves. */
const INNER_GROUPS = /^(CLIENT_INNER_PRODUCER$|_INNER_TRACE_PRODUCER)/;
/** A proxy receives the checks of its clients' transactions under this id, even for some time after the clients have gone. */
export const PROXY_CLIENT_ID = 'rmq-proxy-producer-client';

/** @returns the producers by producer group; null if the broker is too old to list them. @throws SourceError */
export async function producersAt(
  source: SourceCluster,
  broker: string,
): Promise<ReadonlyMap<string, readonly SourceClient[]> | null> {
  const connection = source.connection(broker);
  const answer = await connection.ask(REQUEST_CODE.getAllProducers, {});
  if (answer.code === RESPONSE_CODE.notSupported) return null;
  if (answer.code !== RESPONSE_CODE.success) throw refusalOf(connection.address, answer);
  const groups = mapIn(parseJavaJson(answer.body, connection.address), 'data');
  const names = Object.keys(groups).filter((group) => !INNER_GROUPS.test(group));
  return new Map(names.map((group) => [group, listIn(groups, group).map(clientOf)]));
}
