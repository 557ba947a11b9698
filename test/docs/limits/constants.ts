/** The modules that declare limits. Reading a constant through them records that the page lists it. */

import * as clusterModule from '../../../src/broker/common/limits/cluster.ts';
import * as consumeModule from '../../../src/broker/common/limits/consume.ts';
import * as messagesModule from '../../../src/broker/common/limits/messages.ts';
import * as metadataModule from '../../../src/broker/common/limits/metadata.ts';
import * as produceModule from '../../../src/broker/common/limits/produce.ts';
import * as pullModule from '../../../src/broker/common/limits/pull.ts';
import * as queriesModule from '../../../src/broker/common/limits/queries.ts';
import * as retentionModule from '../../../src/broker/common/limits/retention.ts';
import * as quotaModule from '../../../src/broker/common/quota-meters.ts';
import * as accessModule from '../../../src/broker/front/access/limits.ts';
import * as admissionModule from '../../../src/broker/front/admission/limits.ts';
import * as classicModule from '../../../src/broker/front/classic/limits.ts';
import * as grpcModule from '../../../src/broker/front/grpc/limits.ts';
import * as httpModule from '../../../src/broker/front/http/limits.ts';
import * as adminModule from '../../../src/broker/group/admin/limits.ts';
import * as traceModule from '../../../src/broker/group/admin/message-trace/limits.ts';
import * as transactionModule from '../../../src/broker/group/core/messages/transaction-limits.ts';
import * as movesModule from '../../../src/broker/group/topology/moves/limits.ts';
import * as callModule from '../../../src/client/call-client.ts';
import * as settingsModule from '../../../src/config/broker-settings.ts';
import * as tlsModule from '../../../src/io/node/tls/tls-acceptor.ts';
import * as namesrvModule from '../../../src/namesrv/limits.ts';
import * as auditModule from '../../../src/node/broker/security/audit-trail.ts';
import * as monitoringModule from '../../../src/node/monitoring/limits.ts';
import * as bundleModule from '../../../src/protocol/bundles/bundle-body.ts';
import * as capacityModule from '../../../src/protocol/capacity.ts';
import * as compressedModule from '../../../src/protocol/compression/compressed-body.ts';
import * as framesModule from '../../../src/protocol/compression/frame-sequence.ts';
import * as zstdModule from '../../../src/protocol/compression/zstd-frame.ts';
import * as levelsModule from '../../../src/protocol/delay-levels.ts';
import * as forkModule from '../../../src/protocol/fork-offsets.ts';
import * as policyModule from '../../../src/protocol/group-policy.ts';
import * as onceModule from '../../../src/protocol/message/once-key.ts';
import * as remotingModule from '../../../src/protocol/remoting/limits.ts';
import * as accountModule from '../../../src/protocol/requests/account.ts';
import * as certificatesModule from '../../../src/protocol/requests/certificates.ts';
import * as exportModule from '../../../src/protocol/requests/exports.ts';
import * as putBackModule from '../../../src/protocol/requests/put-back.ts';
import * as reconcileModule from '../../../src/protocol/requests/reconcile.ts';
import * as unusedModule from '../../../src/protocol/requests/unused-groups.ts';
import * as tokenModule from '../../../src/protocol/security/access-token.ts';
import * as signatureModule from '../../../src/protocol/security/signature.ts';
import * as sqlModule from '../../../src/protocol/sql-filter/limits.ts';
import * as raftModule from '../../../src/raft/limits.ts';
import * as membershipModule from '../../../src/raft/membership.ts';
import * as backupModule from '../../../src/replica/backup/limits.ts';
import * as replicaModule from '../../../src/replica/limits.ts';
import * as http2Module from '../../../src/rpc/http2/limits.ts';
import * as stateModule from '../../../src/store/state/limits.ts';

/** As `namesrv/limits.ts DISMISS_MS_MAX`. */
export const listed = new Set<string>();

function recording<Module extends object>(prefix: string, module: Module): Module {
  return new Proxy(
    { ...module },
    {
      get: (target, name) => {
        const value: unknown = Reflect.get(target, name);
        if (typeof value === 'object' && value !== null)
          return recording(`${prefix}${String(name)}.`, value);
        listed.add(prefix + String(name));
        return value;
      },
    },
  );
}

export const common = recording('broker/common/limits/ ', {
  ...clusterModule,
  ...consumeModule,
  ...messagesModule,
  ...metadataModule,
  ...produceModule,
  ...pullModule,
  ...queriesModule,
  ...retentionModule,
});
export const quota = recording('broker/common/quota-meters.ts ', quotaModule);
export const access = recording('broker/front/access/limits.ts ', accessModule);
export const admission = recording('broker/front/admission/limits.ts ', admissionModule);
export const classic = recording('broker/front/classic/limits.ts ', classicModule);
export const grpc = recording('broker/front/grpc/limits.ts ', grpcModule);
export const http = recording('broker/front/http/limits.ts ', httpModule);
export const http2 = recording('rpc/http2/limits.ts ', http2Module);
export const tls = recording('io/node/tls/tls-acceptor.ts ', tlsModule);
export const admin = recording('broker/group/admin/limits.ts ', adminModule);
export const account = recording('protocol/requests/account.ts ', accountModule);
export const trace = recording('broker/group/admin/message-trace/limits.ts ', traceModule);
export const transaction = recording(
  'broker/group/core/messages/transaction-limits.ts ',
  transactionModule,
);
export const call = recording('client/call-client.ts ', callModule);
export const settings = recording('config/broker-settings.ts ', settingsModule);
export const namesrv = recording('namesrv/limits.ts ', namesrvModule);
export const audit = recording('node/broker/security/audit-trail.ts ', auditModule);
export const monitoring = recording('node/monitoring/limits.ts ', monitoringModule);
export const moves = recording('broker/group/topology/moves/limits.ts ', movesModule);
export const capacity = recording('protocol/capacity.ts ', capacityModule);
export const levels = recording('protocol/delay-levels.ts ', levelsModule);
export const policy = recording('protocol/group-policy.ts ', policyModule);
export const compressed = recording('protocol/compression/compressed-body.ts ', compressedModule);
export const frames = recording('protocol/compression/frame-sequence.ts ', framesModule);
export const zstd = recording('protocol/compression/zstd-frame.ts ', zstdModule);
export const remoting = recording('protocol/remoting/limits.ts ', remotingModule);
export const once = recording('protocol/message/once-key.ts ', onceModule);
export const exporting = recording('protocol/requests/exports.ts ', exportModule);
export const putBack = recording('protocol/requests/put-back.ts ', putBackModule);
export const reconcile = recording('protocol/requests/reconcile.ts ', reconcileModule);
export const unused = recording('protocol/requests/unused-groups.ts ', unusedModule);
export const certificates = recording('protocol/requests/certificates.ts ', certificatesModule);
export const token = recording('protocol/security/access-token.ts ', tokenModule);
export const signature = recording('protocol/security/signature.ts ', signatureModule);
export const sql = recording('protocol/sql-filter/limits.ts ', sqlModule);
export const raft = recording('raft/limits.ts ', raftModule);
export const membership = recording('raft/membership.ts ', membershipModule);
export const backup = recording('replica/backup/limits.ts ', backupModule);
export const replica = recording('replica/limits.ts ', replicaModule);
export const state = recording('store/state/limits.ts ', stateModule);
export const fork = recording('protocol/fork-offsets.ts ', forkModule);
export const bundle = recording('protocol/bundles/bundle-body.ts ', bundleModule);
