/** The web page of a broker: its static files and its data sources. */

import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { WholeCluster } from '../../../broker/cluster/whole-cluster.ts';
import type { ReadableBodies } from '../../../broker/common/readable-bodies.ts';
import { parseHostPort } from '../../../broker/front/grpc/addresses.ts';
import type {
  AdminCallOptions,
  PageFile,
  PageSources,
} from '../../../broker/front/http/api/page-sources.ts';
import type { Admin } from '../../../broker/group/admin/admin.ts';
import { AdminClient, createAdminCallClient } from '../../../client/admin-client.ts';
import { createBrokerCallClient } from '../../../client/broker-call-client.ts';
import { clusterAudit } from '../../../client/cluster-audit.ts';
import { type ClusterStatus, clusterStatus } from '../../../client/cluster-status.ts';
import { MqClient } from '../../../client/mq-client.ts';
import { NodeDirectory, NoNodesKnown } from '../../../client/node-directory.ts';
import type { Clock } from '../../../io/clock.ts';
import {
  AdminError,
  type AdminRequest,
  type AdminResponse,
  isChange,
  NO_OPTIONS,
} from '../../../protocol/admin/admin.ts';
import { adminError } from '../../../protocol/failures/errors.ts';
import type { NodeAddresses } from '../../../replica/replica.ts';
import { VERSION } from '../../process/version.ts';
import type { BrokerOptions } from '../broker-options.ts';

const FILES = {
  'index.html': 'text/html; charset=utf-8',
  'page.js': 'text/javascript; charset=utf-8',
  'page.css': 'text/css; charset=utf-8',
  'icon.svg': 'image/svg+xml',
} as const;

const TOKEN_BYTES = 18;

export interface PageTools {
  readonly cluster: WholeCluster;
  readonly gateway: PageSources['gateway'];
  readonly people: PageSources['people'];
  readonly admin: Pick<Admin, 'answer'>;
  /** Finds all nodes by the name servers. */
  readonly client: MqClient;
  readonly clock: Clock;
  readonly bodies: ReadableBodies;
  readonly addresses: NodeAddresses;
}

export interface OpenPage extends PageSources {
  close(): void;
}

export function openPage(options: BrokerOptions, tools: PageTools): OpenPage {
  const { admin, addresses, bodies, clock, cluster } = tools;
  const { clusterId, groupId, nodeId } = options;
  const nodes = new OtherNodes(groupId, tools);
  return {
    bodies,
    clock,
    cluster,
    gateway: tools.gateway,
    people: tools.people,
    files: pageFiles(),
    identity: { nodeId, groupId, clusterId, version: VERSION },
    token: randomBytes(TOKEN_BYTES).toString('base64url'),
    hostNames: Object.values(addresses).flatMap((address) => parseHostPort(address)?.host ?? []),
    status: () => nodes.status(),
    audit: async (query) => clusterAudit(tools.client, (await nodes.status()).groups, query),
    administer: async (group, request, asked) => {
      if (group !== groupId) return nodes.administer(group, request, asked);
      const { change = NO_OPTIONS, stale = false, timeoutMs: remainingMs } = asked;
      const call = { remainingMs, hops: 0, stale, request, options: change };
      const reply = await admin.answer(call, new AbortController().signal);
      if (reply.kind === 'answer') return reply.response;
      if (reply.kind === 'failure')
        throw new AdminError(reply.code, reply.message, { reason: reply.reason });
      throw adminError('noLeaderInTerm', { term: reply.term });
    },
    close: () => nodes.close(),
  };
}

/** Queries that need other nodes. */
class OtherNodes {
  readonly #groupId: string;
  readonly #tools: PageTools;
  /** Finds the members of this broker group through this node, for when no name server answers. */
  readonly #alone: MqClient;
  readonly #admins = new Map<string, AdminClient>();

  constructor(groupId: string, tools: PageTools) {
    this.#groupId = groupId;
    this.#tools = tools;
    const { addresses, clock } = tools;
    const self = { nodeId: null, ...addresses };
    const directory = new NodeDirectory({ nameServers: [], endpoints: [self], clock });
    const connect = createBrokerCallClient;
    this.#alone = new MqClient({ directory, connect, clock, timeoutMs: 0 });
  }

  async status(): Promise<ClusterStatus> {
    const found = await this.#statusByNames();
    const others = found.groups.filter(({ group }) => group !== this.#groupId);
    if (found.groups.some(({ group, nodes }) => group === this.#groupId && nodes.length > 0))
      return found;
    const own = await clusterStatus(this.#alone);
    return { groups: [...own.groups, ...others], nameServers: found.nameServers };
  }

  async #statusByNames(): Promise<ClusterStatus> {
    const { client } = this.#tools;
    try {
      return await clusterStatus(client);
    } catch (error) {
      if (!(error instanceof NoNodesKnown)) throw error;
      return { groups: [], nameServers: client.directory.nameServerReports };
    }
  }

  async administer(
    group: string,
    request: AdminRequest,
    { change = NO_OPTIONS, stale = false, timeoutMs }: AdminCallOptions,
  ): Promise<AdminResponse> {
    const admin = this.#adminOf(group);
    const options = { signal: new AbortController().signal, stale, timeoutMs };
    try {
      if (isChange(request)) return await admin.change(request, change, options);
      if (request.kind !== 'join') return await admin.question(request, options);
    } catch (error) {
      if (!(error instanceof NoNodesKnown)) throw error;
      throw adminError('noNodesKnown', { why: error.message }, { cause: error });
    }
    throw adminError('joinByProcess');
  }

  close(): void {
    this.#alone.close();
    for (const admin of this.#admins.values()) admin.close();
  }

  #adminOf(group: string): AdminClient {
    const known = this.#admins.get(group);
    if (known !== undefined) return known;
    const { client, clock, cluster } = this.#tools;
    if (!cluster.groups.includes(group)) {
      throw adminError('noSuchBrokerGroup', { brokerGroup: group });
    }
    const { directory } = client;
    const connect = createAdminCallClient;
    const made = new AdminClient({ directory, connect, clock, group, timeoutMs: 0 });
    this.#admins.set(group, made);
    return made;
  }
}

/** Built by tools/build-page.mjs. */
function pageFiles(): ReadonlyMap<string, PageFile> {
  const files = Object.entries(FILES).map(([name, contentType]): [string, PageFile] => {
    const body = readFileSync(new URL(`../../../page/${name}`, import.meta.url));
    return [name === 'index.html' ? '/' : `/${name}`, { contentType, body }];
  });
  return new Map(files);
}
