/** The consumer groups, all in memory. */

import { retryOf } from '../../../../protocol/group-policy.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { optional } from '../../../../protocol/requests/call-fields.ts';
import { field, flag, text, u32, u32List, u64 } from '../../../../protocol/wire/record-fields.ts';
import { numberedTable, prefixEnd, TABLE, textKey } from '../../kv/key-codec.ts';
import type { Overlay } from '../../kv/overlay.ts';
import { RowReader, type RowWriter } from '../../kv/row-codec.ts';
import { type CommandOf, commandFormat } from '../command-format.ts';
import { defineTable, flagColumn, textColumn, u64Column } from '../define-table.ts';
import { RowTable } from '../row-table.ts';
import { compareNames, SortedList } from '../sorted-list.ts';
import type { Change, GroupConfig, GroupUse } from '../values.ts';

/** The retry policy of a consumer group. Without a row, RocketMQ's defaults apply. */
export const groupPolicies = defineTable({
  prefix: 'g',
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

/** The parts of a policy that came with a later level. A group that uses neither has no row. */
export const groupOptions = defineTable({
  prefix: numberedTable(15),
  name: 'group options',
  since: LEVEL_OF.groupOptions,
  topicAt: null,
  keyColumns: { group: textColumn },
  valueColumns: { delaysJson: textColumn, isWildcard: flagColumn },
});

export const pausedGroups = defineTable({
  prefix: '^',
  name: 'paused groups',
  since: LEVEL_OF.groupPause,
  topicAt: null,
  keyColumns: { group: textColumn },
  valueColumns: {},
});

export const holdingGroups = defineTable({
  prefix: numberedTable(72),
  name: 'groups whose dead letters hold',
  since: LEVEL_OF.letterHolds,
  topicAt: null,
  keyColumns: { group: textColumn },
  valueColumns: {},
});

export const groupPutFormat = commandFormat('groupPut', 3, {
  group: field(1, text),
  /** Deliveries before a message goes to the dead-letter topic. */
  maxAttempts: field(2, u32),
  fifo: field(3, flag),
  atMs: field(4, u64),
  /** A client's first use creates the group; an existing one stays as it is. Absent: the group counts as configured. */
  isAutomatic: field(5, optional(flag), { since: LEVEL_OF.groupUse }),
});

type GroupPutCommand = CommandOf<typeof groupPutFormat>;

export const groupPolicyPutFormat = commandFormat(
  'groupPolicyPut',
  31,
  {
    group: field(1, text),
    /** The delay before the second delivery; it doubles for each later one, up to the last delay. 0: RocketMQ's own delays. */
    firstDelayMs: field(2, u64),
    lastDelayMs: field(3, u64),
    /** Empty means the group's own dead-letter topic. */
    deadLetterTopic: field(4, text),
    /** One delay for each retry, instead of the doubling. */
    delaysMs: field(5, optional(u32List), { since: LEVEL_OF.groupOptions }),
    isWildcard: field(6, optional(flag), { since: LEVEL_OF.groupOptions }),
    holdsOrder: field(7, optional(flag), { since: LEVEL_OF.letterHolds }),
  },
  { since: 2 },
);

type GroupPolicyPutCommand = CommandOf<typeof groupPolicyPutFormat>;

const FIXED_SIZE_BYTES = 4 + 1 + 8;
const USE_SIZE_BYTES = 8 + 1;
const PAUSED = { isPaused: true } as const;

export class GroupTable {
  readonly #overlay: Overlay;
  readonly #rows: RowWriter;
  readonly #policies: RowTable<typeof groupPolicies.keyColumns, typeof groupPolicies.valueColumns>;
  readonly #options: RowTable<typeof groupOptions.keyColumns, typeof groupOptions.valueColumns>;
  readonly #paused: RowTable<typeof pausedGroups.keyColumns, typeof pausedGroups.valueColumns>;
  readonly #holding: RowTable<typeof holdingGroups.keyColumns, typeof holdingGroups.valueColumns>;
  readonly #byName = new Map<string, GroupConfig>();
  readonly #uses = new Map<string, GroupUse>();
  /** How many groups have chosen each topic for their dead letters. */
  readonly #choiceCounts = new Map<string, number>();
  readonly #names = new SortedList(compareNames);
  readonly #changes: Change[];

  constructor(overlay: Overlay, rows: RowWriter, changes: Change[]) {
    this.#changes = changes;
    this.#overlay = overlay;
    this.#rows = rows;
    this.#policies = new RowTable(groupPolicies, overlay, rows);
    this.#options = new RowTable(groupOptions, overlay, rows);
    this.#paused = new RowTable(pausedGroups, overlay, rows);
    this.#holding = new RowTable(holdingGroups, overlay, rows);
    for (const { value } of overlay.range(TABLE.group, prefixEnd(TABLE.group))) {
      const { config, use } = decodeGroup(value);
      if (use !== null) this.#uses.set(config.group, use);
      const policy = this.#policies.get(config);
      this.#names.add(config.group);
      const pause = this.#paused.get(config) !== null && PAUSED;
      const row = policy && this.#options.get(config);
      const options = row && { ...row, delaysMs: JSON.parse(row.delaysJson) };
      const whole = policy && {
        ...policy,
        ...options,
        holdsOrder: this.#holding.get(config) !== null,
      };
      this.#set({ ...(whole ? withPolicy(config, whole) : config), ...pause });
    }
  }

  get count(): number {
    return this.#byName.size;
  }

  get(name: string): GroupConfig | null {
    return this.#byName.get(name) ?? null;
  }

  /** null: the group is configured, does not exist, or the feature level is too low. */
  useOf(name: string): GroupUse | null {
    return this.#uses.get(name) ?? null;
  }

  /** The groups, sorted by name. */
  all(): readonly GroupConfig[] {
    return this.#names.map((name) => this.#byName.get(name)!); // both have the same names
  }

  /** Counts the groups that have chosen this topic for their dead letters. A default does not count. */
  countWithDeadLetterTopic(topic: string): number {
    return this.#choiceCounts.get(topic) ?? 0;
  }

  put(command: GroupPutCommand): { readonly created: boolean } {
    const before = this.get(command.group);
    const { isAutomatic = false, atMs: markedAtMs } = command;
    if (isAutomatic && before !== null) return { created: false };
    const config: GroupConfig = {
      group: command.group,
      maxAttempts: command.maxAttempts,
      fifo: command.fifo,
      createdAtMs: before?.createdAtMs ?? command.atMs,
      retry: before?.retry ?? null,
      deadLetterTopic: before?.deadLetterTopic ?? null,
      ...(before?.isPaused && PAUSED),
      ...(before?.isWildcard && { isWildcard: true }),
      ...(before?.holdsOrder && { holdsOrder: true }),
    };
    if (before === null) this.#names.add(config.group);
    this.#set(config);
    this.#changes.push({ kind: 'group', name: config.group });
    this.#store(config, isAutomatic ? { markedAtMs, isAutomatic } : null);
    return { created: before === null };
  }

  /** @returns whether the group was there */
  delete(group: string): boolean {
    this.#countChoice(this.get(group), -1);
    if (this.get(group)?.isPaused) this.#paused.delete({ group });
    if (this.get(group)?.holdsOrder) this.#holding.delete({ group });
    if (!this.#byName.delete(group)) return false;
    this.#names.remove(group);
    this.#uses.delete(group);
    this.#overlay.delete(TABLE.group + textKey(group));
    this.#policies.delete({ group });
    this.#dropOptions(group);
    this.#changes.push({ kind: 'group', name: group });
    return true;
  }

  /** @returns whether the group is there */
  putPolicy(command: GroupPolicyPutCommand): boolean {
    const config = this.get(command.group);
    if (config === null) return false;
    this.#policies.put(command);
    const { group, delaysMs = [], isWildcard = false } = command;
    if (delaysMs.length === 0 && !isWildcard) this.#dropOptions(group);
    else this.#options.put({ group, delaysJson: JSON.stringify(delaysMs), isWildcard });
    if (command.holdsOrder) this.#holding.put({ group });
    else if (config.holdsOrder) this.#holding.delete({ group });
    this.#changes.push({ kind: 'group', name: config.group });
    this.#set(withPolicy(config, command));
    return true;
  }

  putPause(group: string, isPaused: boolean): void {
    const before = this.get(group);
    if (before === null) return;
    if (isPaused) this.#paused.put({ group });
    else this.#paused.delete({ group });
    const { isPaused: _, ...config } = before;
    this.#changes.push({ kind: 'group', name: group });
    this.#set(isPaused ? { ...config, ...PAUSED } : config);
  }

  /** Older groups may have been created either way, and their last use is unknown. */
  beginTracking(atMs: number): void {
    for (const config of this.all()) this.#store(config, { markedAtMs: atMs, isAutomatic: false });
  }

  /** A mark never moves back. */
  markUse(group: string, atMs: number): void {
    const [config, use] = [this.get(group), this.useOf(group)];
    if (config === null || use === null || atMs <= use.markedAtMs) return;
    this.#store(config, { ...use, markedAtMs: atMs });
  }

  #dropOptions(group: string): void {
    if (this.#options.get({ group }) !== null) this.#options.delete({ group });
  }

  #set(config: GroupConfig): void {
    this.#countChoice(this.get(config.group), -1);
    this.#countChoice(config, 1);
    this.#byName.set(config.group, config);
  }

  #countChoice(config: GroupConfig | null, change: 1 | -1): void {
    const topic = config?.deadLetterTopic ?? null;
    if (topic === null) return;
    const count = this.countWithDeadLetterTopic(topic) + change;
    if (count === 0) this.#choiceCounts.delete(topic);
    else this.#choiceCounts.set(topic, count);
  }

  #store(config: GroupConfig, use: GroupUse | null): void {
    const row = this.#rows
      .begin(FIXED_SIZE_BYTES + (use === null ? 0 : USE_SIZE_BYTES), config.group)
      .text(config.group)
      .u32(config.maxAttempts)
      .u8(config.fifo ? 1 : 0)
      .u64(config.createdAtMs);
    if (use === null) this.#uses.delete(config.group);
    else {
      this.#uses.set(config.group, use);
      row.u64(use.markedAtMs).u8(use.isAutomatic ? 1 : 0);
    }
    this.#overlay.put(TABLE.group + textKey(config.group), row.finish());
  }
}

export function withPolicy(
  { isWildcard: _, holdsOrder: __, ...config }: GroupConfig,
  policy: Omit<GroupPolicyPutCommand, 'kind' | 'group'>,
): GroupConfig {
  return {
    ...config,
    retry: retryOf(policy),
    deadLetterTopic: policy.deadLetterTopic || null,
    ...(policy.isWildcard && { isWildcard: true }),
    ...(policy.holdsOrder && { holdsOrder: true }),
  };
}

function decodeGroup(value: Uint8Array): { config: GroupConfig; use: GroupUse | null } {
  const row = new RowReader(value);
  const config = {
    group: row.text(),
    maxAttempts: row.u32(),
    fifo: row.u8() === 1,
    createdAtMs: row.u64(),
    retry: null,
    deadLetterTopic: null,
  };
  const use = row.isAtEnd ? null : { markedAtMs: row.u64(), isAutomatic: row.u8() === 1 };
  row.end();
  return { config, use };
}
