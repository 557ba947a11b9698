/** The consumer groups, all in memory. */

import { field, flag, text, u32, u64 } from '../../../../protocol/wire/record-fields.ts';
import { prefixEnd, TABLE, textKey } from '../../kv/key-codec.ts';
import type { Overlay } from '../../kv/overlay.ts';
import { RowReader, type RowWriter } from '../../kv/row-codec.ts';
import { type CommandOf, commandFormat } from '../command-format.ts';
import { defineTable, textColumn, u64Column } from '../define-table.ts';
import { RowTable } from '../row-table.ts';
import { compareNames, SortedList } from '../sorted-list.ts';
import type { Change, GroupConfig } from '../values.ts';

/** The retry policy of a consumer group. Without a row, RocketMQ's defaults apply. */
export const groupPolicies = defineTable({
  letter: 'g',
  name: 'group policies',
  since: 2,
  topicAt: null,
  keyColumns: { group: textColumn },
  valueColumns: {
    firstDelayMs: u64Column,
    lastDelayMs: u64Column,
    deadLetterTopic: textColumn,
  },
});

export const groupPutFormat = commandFormat('groupPut', 3, {
  group: field(1, text),
  /** Deliveries before a message goes to the dead-letter topic. */
  maxAttempts: field(2, u32),
  fifo: field(3, flag),
  atMs: field(4, u64),
});

type GroupPutCommand = CommandOf<typeof groupPutFormat>;

export const groupPolicyPutFormat = commandFormat(
  'groupPolicyPut',
  31,
  {
    group: field(1, text),
    /** Before the second delivery; doubled before each next one, up to the last. 0: RocketMQ's own delays. */
    firstDelayMs: field(2, u64),
    lastDelayMs: field(3, u64),
    /** Empty: the group's own. */
    deadLetterTopic: field(4, text),
  },
  { since: 2 },
);

type GroupPolicyPutCommand = CommandOf<typeof groupPolicyPutFormat>;

const FIXED_SIZE_BYTES = 4 + 1 + 8;

export class GroupTable {
  readonly #overlay: Overlay;
  readonly #rows: RowWriter;
  readonly #policies: RowTable<typeof groupPolicies.keyColumns, typeof groupPolicies.valueColumns>;
  readonly #byName = new Map<string, GroupConfig>();
  readonly #names = new SortedList(compareNames);
  readonly #changes: Change[];

  constructor(overlay: Overlay, rows: RowWriter, changes: Change[]) {
    this.#changes = changes;
    this.#overlay = overlay;
    this.#rows = rows;
    this.#policies = new RowTable(groupPolicies, overlay, rows);
    for (const { value } of overlay.range(TABLE.group, prefixEnd(TABLE.group))) {
      const config = decodeGroup(value);
      const policy = this.#policies.get(config);
      this.#names.add(config.group);
      this.#byName.set(config.group, policy === null ? config : { ...config, ...policyOf(policy) });
    }
  }

  get count(): number {
    return this.#byName.size;
  }

  get(name: string): GroupConfig | null {
    return this.#byName.get(name) ?? null;
  }

  /** By name. */
  all(): readonly GroupConfig[] {
    return this.#names.map((name) => this.#byName.get(name)!); // both have the same names
  }

  put(command: GroupPutCommand): { readonly created: boolean } {
    const before = this.get(command.group);
    const config: GroupConfig = {
      group: command.group,
      maxAttempts: command.maxAttempts,
      fifo: command.fifo,
      createdAtMs: before?.createdAtMs ?? command.atMs,
      retry: before?.retry ?? null,
      deadLetterTopic: before?.deadLetterTopic ?? null,
    };
    if (before === null) this.#names.add(config.group);
    this.#byName.set(config.group, config);
    this.#changes.push({ kind: 'group', name: config.group });
    const value = this.#rows
      .begin(FIXED_SIZE_BYTES, config.group)
      .text(config.group)
      .u32(config.maxAttempts)
      .u8(config.fifo ? 1 : 0)
      .u64(config.createdAtMs)
      .finish();
    this.#overlay.put(TABLE.group + textKey(config.group), value);
    return { created: before === null };
  }

  /** @returns whether the group was there */
  delete(group: string): boolean {
    if (!this.#byName.delete(group)) return false;
    this.#names.remove(group);
    this.#overlay.delete(TABLE.group + textKey(group));
    this.#policies.delete({ group });
    this.#changes.push({ kind: 'group', name: group });
    return true;
  }

  /** @returns whether the group is there */
  putPolicy(command: GroupPolicyPutCommand): boolean {
    const config = this.get(command.group);
    if (config === null) return false;
    this.#policies.put(command);
    this.#changes.push({ kind: 'group', name: config.group });
    this.#byName.set(config.group, { ...config, ...policyOf(command) });
    return true;
  }
}

function policyOf(
  policy: Omit<GroupPolicyPutCommand, 'kind' | 'group'>,
): Pick<GroupConfig, 'retry' | 'deadLetterTopic'> {
  const { firstDelayMs: firstMs, lastDelayMs: lastMs, deadLetterTopic } = policy;
  return {
    retry: firstMs === 0 ? null : { firstMs, lastMs },
    deadLetterTopic: deadLetterTopic || null,
  };
}

function decodeGroup(value: Uint8Array): GroupConfig {
  const row = new RowReader(value);
  const config = {
    group: row.text(),
    maxAttempts: row.u32(),
    fifo: row.u8() === 1,
    createdAtMs: row.u64(),
    retry: null,
    deadLetterTopic: null,
  };
  row.end();
  return config;
}
