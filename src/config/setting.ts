/**
 * One setting of a server process. Its flag, variable, file key, help and documentation are generated from this
 * definition, and share one name: `segment-size-bytes`, `--segment-size-bytes`, `MQ_RAFT_BROKER_SEGMENT_SIZE_BYTES`.
 */
import type { z } from 'zod';

/** How a value is written: in a flag or variable as text, in a file as YAML. */
export type Form =
  | 'text'
  | 'number'
  | 'switch'
  /** `a,b` or a YAML list. */
  | 'list'
  /** `n1=host:port,n2=host:port` or a YAML map. */
  | 'members';

export interface Setting<Schema extends z.ZodType = z.ZodType> {
  readonly form: Form;
  /** The value's placeholder in help: `host:port`, `bytes`, `hours`. */
  readonly value: string;
  readonly schema: Schema;
  /** The default; undefined if the setting is required. */
  readonly standard: z.output<Schema> | undefined;
  /** Describes the default, if the value alone does not. */
  readonly standardText?: string;
  /** One line, for the list of flags. */
  readonly help: string;
  /** Longer explanation: when to set it, and caveats. */
  readonly more: string;
  readonly example: string;
  /** The value is never printed. */
  readonly isSecret?: true;
  /** The setting applies only until the cluster has recorded a value. */
  readonly isOfCluster?: true;
  /** The setting is accepted because a release had it. Giving it causes a warning. */
  readonly isObsolete?: true;
  /** A warning about a valid value; null if there is none. */
  noteOn?(value: z.output<Schema>): string | null;
}

export type SettingTable = Readonly<Record<string, Setting>>;

export type ValuesOf<Table extends SettingTable> = {
  readonly [Key in keyof Table]: z.output<Table[Key]['schema']>;
};

/** A server process as the operator configures it. */
export interface ServerSettings<Table extends SettingTable = SettingTable> {
  /** `mq-raft-broker` */
  readonly program: string;
  readonly description: string;
  /** `MQ_RAFT_BROKER_` */
  readonly variablePrefix: string;
  readonly table: Table;
}

/** Preserves the schema type of each setting. */
export function setting<Schema extends z.ZodType>(line: Setting<Schema>): Setting<Schema> {
  return line;
}

/** Names the configuration file. It is not a setting, because a file cannot name itself. */
export const CONFIG_FILE_KEY = 'config';

export function flagOf(key: string): string {
  return `--${key}`;
}

export function variableOf({ variablePrefix }: ServerSettings, key: string): string {
  return variablePrefix + key.toUpperCase().replaceAll('-', '_');
}

/** A value as one would write it in a flag. */
export function settingText(value: unknown): string {
  if (value === null || value === undefined) return '-';
  if (!Array.isArray(value)) return String(value);
  return value.map((each: unknown) => (isMember(each) ? memberText(each) : String(each))).join(',');
}

export interface MemberSetting {
  readonly nodeId: string;
  readonly raftAddress: string;
}

function memberText({ nodeId, raftAddress }: MemberSetting): string {
  return `${nodeId}=${raftAddress}`;
}

function isMember(value: unknown): value is MemberSetting {
  return typeof value === 'object' && value !== null && 'nodeId' in value;
}
