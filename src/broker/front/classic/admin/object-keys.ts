/** Java maps with object keys: RocketMQ's JSON writes such a key as the object itself, unquoted. */
export interface WireQueue {
  readonly brokerName: string;
  readonly queueId: number;
  readonly topic: string;
}

export function queueKeyedJson(
  name: string,
  entries: readonly (readonly [WireQueue, unknown])[],
  others: Readonly<Record<string, number>> = {},
): Buffer {
  const rows = entries.map(([{ brokerName, queueId, topic }, value]) => {
    const key = JSON.stringify({ brokerName, queueId, topic });
    return `${key}:${JSON.stringify(value)}`;
  });
  const before = Object.entries(others).map(([other, value]) => `"${other}":${value},`);
  return Buffer.from(`{${before.join('')}${JSON.stringify(name)}:{${rows.join(',')}}}`);
}
