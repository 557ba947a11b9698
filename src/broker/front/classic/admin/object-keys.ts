/** Maps of Java whose keys are objects: in JSON as RocketMQ has it the key is the object itself, in no quotes. */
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
