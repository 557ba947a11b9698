/** What a cluster file says (docs/operations/cluster-file.md). */
import type { SettingKey } from '../../../protocol/cluster-settings.ts';
import type { NameServerPlace } from '../../../protocol/name-server-list.ts';
import type { Location, PolicyChange } from '../../../protocol/requests/sites.ts';
import type { AllTopicSettings } from '../../../protocol/topic-settings.ts';

export const RAFT_PORT = 10_912;
export const NAME_SERVER_PORT = 9_876;

/** `line` is 0 in a description that was not read from a file. */
interface Lined {
  readonly line: number;
}

export interface FileNode extends Location, Lined {
  readonly nodeId: string;
  readonly raftAddress: string;
  readonly isStandby: boolean;
}

export interface FileGroup extends Lined {
  readonly name: string;
  readonly nodes: readonly FileNode[];
  /** Site rules; omitted rules stay as they are. */
  readonly sites: PolicyChange;
  /** The host that new nodes advertise to gRPC clients, instead of their own. */
  readonly sharedName?: string;
  /** A `count` of an earlier group asks for this one. */
  readonly isDerived?: boolean;
}

export interface ClusterFile {
  readonly cluster: string;
  readonly dataDir: string;
  readonly nameServers: readonly NameServerPlace[];
  /** Includes those that a `count` derives. */
  readonly groups: readonly FileGroup[];
  /** The machine that writes the archive of the setting `archive`. */
  readonly archiver?: { readonly host: string; readonly url: string } | undefined;
  /** The cluster key is rotated if it is of an earlier generation. */
  readonly keyGeneration?: { readonly value: number; readonly line: number } | undefined;
  /** Values have the form that the log stores. */
  readonly settings: readonly {
    readonly key: SettingKey;
    readonly value: string;
    readonly line?: number;
  }[];
  /** Where the file has the setting that no longer has an effect. */
  readonly obsoleteLine?: number;
  /** By topic name; omitted topics and settings stay as they are. */
  readonly topics: ReadonlyMap<string, AllTopicSettings>;
}

/** An IPv6 address keeps its brackets. */
export function hostPartOf(address: string): string {
  return address.slice(0, address.lastIndexOf(':'));
}
