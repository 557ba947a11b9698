/** RocketMQ's broker configuration, as tools read and change it. The keys that can be changed are settings of the cluster. */

import { SECOND_MS } from '../../../../base/durations.ts';
import { parseProperties } from '../../../../base/java-properties.ts';
import type { SettingKey, SettingValue } from '../../../../protocol/cluster-settings.ts';
import { RESPONSE_CODE as CODE } from '../../../../protocol/remoting/codes.ts';
import type { SettingPlan, SettingRow } from '../../../../protocol/requests/settings.ts';
import { ask } from '../../../common/broker-api.ts';
import { quoted } from '../../../common/names.ts';
import { OK, Refusal } from '../answer.ts';
import { type Handler, within } from '../environment.ts';
import { REMOTING_LIMITS as LIMITS } from '../limits.ts';

const DAY_SECONDS = 86_400;
/** Java's largest int. It stands for a retention without end, which is 0 here. */
const FOR_EVER_HOURS = 2 ** 31 - 1;

/** Settings by RocketMQ's name. `factor` is the number of RocketMQ's units in one unit of the setting. */
const SETTINGS = new Map<string, { readonly key: SettingKey; readonly factor?: number }>([
  ['messageDelayLevel', { key: 'delay-levels' }],
  ['fileReservedTime', { key: 'retention-hours' }],
  ['autoCreateTopicEnable', { key: 'auto-create-topics' }],
  ['maxMessageSize', { key: 'body-size-bytes-max' }],
  ['timerMaxDelaySec', { key: 'delay-days-max', factor: DAY_SECONDS }],
  ['transactionTimeOut', { key: 'transaction-check-after-seconds', factor: SECOND_MS }],
  ['transactionCheckInterval', { key: 'transaction-check-interval-seconds', factor: SECOND_MS }],
  ['transactionCheckMax', { key: 'transaction-checks' }],
]);

/** Returns the configuration as Java properties. */
export const getBrokerConfig: Handler = async (_, peer, environment) => {
  const { brokerName, clusterName, gateway } = environment;
  const context = within(environment, peer, LIMITS.callMs);
  const { status } = await ask(gateway, { kind: 'status' }, context);
  const values = gateway.local.settings();
  const fixed = {
    brokerClusterName: clusterName,
    brokerName,
    brokerRole: status.role === 'leader' ? 'SYNC_MASTER' : 'SLAVE',
    dLegerSelfId: status.nodeId,
    flushDiskType: 'SYNC_FLUSH',
    autoCreateSubscriptionGroup: true,
    enablePropertyFilter: true,
  };
  const lines = [
    ...Object.entries(fixed),
    ...[...SETTINGS].map(([name, { key, factor }]) => [name, shown(key, values[key], factor)]),
  ].map(([name, value]) => `${name}=${value}\n`);
  return { ...OK, fields: { version: '{}' }, body: Buffer.from(lines.join('')) };
};

function shown(key: SettingKey, value: SettingValue, factor = 1): SettingValue {
  if (key === 'retention-hours' && value === 0) return FOR_EVER_HOURS;
  return typeof value === 'number' ? Math.round(value * factor) : value;
}

/** Every key is checked before the first is changed. */
export const updateBrokerConfig: Handler = async ({ body }, peer, environment) => {
  const { brokerName, gateway } = environment;
  const context = within(environment, peer, LIMITS.listMs);
  const { status } = await ask(gateway, { kind: 'status' }, context);
  const put = { kind: 'settingPut', isForThisGroup: true } as const;
  const rows = rowsIn(body);
  for (const row of rows) {
    const { plans } = await ask(gateway, { ...put, ...row, isDryRun: true }, context);
    const command = `mq-raft cluster settings set ${row.key} ${row.value.includes(' ') ? `'${row.value}'` : row.value}`;
    for (const plan of plans.filter(({ before }) => before !== row.value)) {
      const why =
        status.role === 'leader'
          ? harmOf(plan)
          : `this node is not the master of ${brokerName}, and has no settings of its own`;
      if (why !== null)
        throw new Refusal(CODE.noPermission, `Nothing was changed: ${why}. See: ${command}`);
    }
  }
  for (const row of status.role === 'leader' ? rows : [])
    await ask(gateway, { ...put, ...row, isDryRun: false }, context);
  return OK;
};

/** Tools cannot ask for a confirmation. RocketMQ would delete only at night, so a typing error could be undone there. */
function harmOf({ deletions }: SettingPlan): string | null {
  const harmed = deletions.find(({ group }) => group !== '');
  if (harmed === undefined) return null;
  const { group, messageCount, topic } = harmed;
  return `it would at once delete ${messageCount} messages of topic "${topic}" that consumer group "${group}" has not consumed`;
}

function rowsIn(body: Uint8Array): readonly SettingRow[] {
  if (body.length > LIMITS.configSizeBytesMax) {
    const why = `The properties have ${body.length} bytes; the limit is ${LIMITS.configSizeBytesMax}.`;
    throw new Refusal(CODE.invalidParameter, why);
  }
  const properties = parseProperties(Buffer.from(body).toString());
  if (typeof properties === 'string')
    throw new Refusal(CODE.invalidParameter, `Nothing was changed: ${properties}`);
  // The last value of a key counts, as in Java.
  const values = new Map(properties.map(({ value, word }) => [word, value]));
  return [...values].map(([name, value]) => rowOf(name, value.trim()));
}

function rowOf(name: string, text: string): SettingRow {
  const { factor = 1, key } = SETTINGS.get(name) ?? {};
  if (key === undefined) {
    throw new Refusal(
      CODE.invalidParameter,
      `Nothing was changed: "${quoted(name)}" cannot be set here. These can: ${[...SETTINGS.keys()].join(', ')}. All settings are listed by: mq-raft cluster settings`,
    );
  }
  if (key === 'auto-create-topics') return { key, value: text.toLowerCase() };
  if (key === 'delay-levels') return { key, value: text };
  // A retention of 0 means at once in RocketMQ, and for ever here.
  if (!/^[1-9]\d{0,14}$/.test(text)) {
    const why = `${name} must be a whole number above 0, not "${quoted(text)}".`;
    throw new Refusal(CODE.invalidParameter, why);
  }
  const isForEver = key === 'retention-hours' && Number(text) === FOR_EVER_HOURS;
  return { key, value: String(isForEver ? 0 : Number(text) / factor) };
}
