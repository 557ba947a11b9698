/** What the page is made of, as the process has it. */
import type { ClusterAudit } from '../../../../client/cluster-audit.ts';
import type { ClusterStatus } from '../../../../client/cluster-status.ts';
import type { Clock } from '../../../../io/clock.ts';
import type {
  AdminRequest,
  AdminResponse,
  ChangeOptions,
} from '../../../../protocol/admin/admin.ts';
import type { AuditQuery } from '../../../../protocol/requests/audit.ts';
import type { WholeCluster } from '../../../cluster/whole-cluster.ts';
import type { ReadableBodies } from '../../bodies/readable-bodies.ts';
import type { Door } from './callers.ts';

export interface PageFile {
  readonly contentType: string;
  readonly body: Uint8Array;
}

export interface AdminCallOptions {
  readonly timeoutMs: number;
  /** What one node knows is enough. */
  readonly stale?: boolean;
  readonly change?: ChangeOptions;
}

export interface PageSources extends Omit<Door, 'isGuarded'> {
  readonly clock: Clock;
  readonly bodies: ReadableBodies;
  readonly identity: {
    readonly nodeId: string;
    readonly groupId: string;
    readonly clusterId: string;
    readonly version: string;
  };
  readonly cluster: Pick<WholeCluster, 'ask' | 'askAll' | 'groups'>;
  /** All nodes in their own words. */
  status(): Promise<ClusterStatus>;
  /** Asks a broker group about itself, or changes it. @throws AdminError */
  administer(
    group: string,
    request: AdminRequest,
    options: AdminCallOptions,
  ): Promise<AdminResponse>;
  audit(query: AuditQuery): Promise<ClusterAudit>;
  /** By path. */
  readonly files: ReadonlyMap<string, PageFile>;
}
