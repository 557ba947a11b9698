/** The data sources and files of the page, supplied by the node. */
import type { ClusterAudit } from '../../../../client/cluster-audit.ts';
import type { ClusterStatus } from '../../../../client/cluster-status.ts';
import type { Clock } from '../../../../io/clock.ts';
import type {
  AdminRequest,
  AdminResponse,
  ChangeOptions,
} from '../../../../protocol/admin/admin.ts';
import type { SilentGroup } from '../../../../protocol/failure-reason.ts';
import type { AuditQuery } from '../../../../protocol/requests/audit.ts';
import type { AnswerTo, BrokerGateway, BrokerRequest } from '../../../common/broker-api.ts';
import type { ReadableBodies } from '../../../common/readable-bodies.ts';
import type { People } from '../../access/people.ts';
import type { CallerTrust } from './callers.ts';

export interface PageFile {
  readonly contentType: string;
  readonly body: Uint8Array;
}

export interface AdminCallOptions {
  readonly timeoutMs: number;
  /** Accept one node's local view. */
  readonly stale?: boolean;
  readonly change?: ChangeOptions;
}

export type { SilentGroup };

/** Requests to one broker group or to all. They reject with BrokerError. */
export interface ClusterSource {
  /** The broker groups, sorted by name. */
  readonly groups: readonly string[];
  ask<R extends BrokerRequest>(
    brokerGroup: string,
    request: R,
    timeoutMs: number,
  ): Promise<AnswerTo<R>>;
  askAll<R extends BrokerRequest>(
    request: R,
    timeoutMs: number,
  ): Promise<{ readonly answer: AnswerTo<R>; readonly silent: readonly SilentGroup[] }>;
}

export interface PageSources extends Omit<CallerTrust, 'isGuarded'> {
  readonly clock: Clock;
  readonly bodies: ReadableBodies;
  readonly identity: {
    readonly nodeId: string;
    readonly groupId: string;
    readonly clusterId: string;
    readonly version: string;
  };
  readonly cluster: ClusterSource;
  readonly people: People;
  /** Routes a request as it does a client's. */
  readonly gateway: Pick<BrokerGateway, 'call'>;
  /** The status that each node reports. */
  status(): Promise<ClusterStatus>;
  /** Asks a broker group about itself, or changes it. @throws AdminError */
  administer(
    brokerGroup: string,
    request: AdminRequest,
    options: AdminCallOptions,
  ): Promise<AdminResponse>;
  audit(query: AuditQuery): Promise<ClusterAudit>;
  /** The page's files, by path. */
  readonly files: ReadonlyMap<string, PageFile>;
}

export interface Rows<Row> {
  readonly rows: readonly Row[];
  readonly silent: readonly SilentGroup[];
  readonly atMs: number;
}
