/** The settings of RocketMQ's brokers that applications rely on. They replace our defaults, but no value that an operator chose. */
import type { MqClient } from '../../client/mq-client.ts';
import { CLUSTER_SETTINGS, unrecordedDefault } from '../../protocol/cluster-settings.ts';
import { areDelayLevels } from '../../protocol/delay-levels.ts';

type BrokerSettings = ReadonlyMap<string, string>;

export interface CarriedSetting {
  readonly key: 'delay-levels' | 'body-size-bytes-max';
  readonly value: string;
}

export function carriedSettings(brokers: readonly BrokerSettings[]): readonly CarriedSetting[] {
  const carried: CarriedSetting[] = [];
  const [levels = '', ...others] = new Set(
    brokers.flatMap((each) => each.get('messageDelayLevel') ?? []),
  );
  if (others.length === 0 && areDelayLevels(levels))
    carried.push({ key: 'delay-levels', value: levels });
  const { standard, max } = CLUSTER_SETTINGS['body-size-bytes-max'];
  const sizeBytes = Math.max(...brokers.map((each) => Number(each.get('maxMessageSize')) || 0));
  // A lower limit would only refuse messages, also those of the applications that are here already.
  if (sizeBytes >= standard)
    carried.push({ key: 'body-size-bytes-max', value: String(Math.min(sizeBytes, max)) });
  return carried;
}

export const isStandard = ({ key, value }: CarriedSetting): boolean =>
  value === String(CLUSTER_SETTINGS[key].standard);

/** @returns what to tell the operator; null if the cluster has the value already */
export async function carryOver(
  client: Pick<MqClient, 'askCatalogue'>,
  { key, value }: CarriedSetting,
  signal: AbortSignal,
): Promise<string | null> {
  const put = (isDryRun: boolean) =>
    client.askCatalogue({ kind: 'settingPut', key, value, isDryRun }, { signal });
  const command = `mq-raft cluster settings set ${key} '${value}'`;
  const upgraded = String(unrecordedDefault(key));
  const others = (await put(true)).plans
    .map(({ before }) => before)
    .filter((each) => each !== value);
  if (others.length === 0) return null;
  const chosen = others.find((each) => each !== upgraded && !isStandard({ key, value: each }));
  if (chosen !== undefined) return `${key} stays ${chosen}; for RocketMQ's value: ${command}`;
  await put(false);
  return `${key} is now ${value}, as at RocketMQ`;
}
