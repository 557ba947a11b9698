/** Which certificates of an authority the cluster has put an end to. A renewal would let their owners in again. */
import { fingerprintOf } from '../../io/certificate-chain.ts';
import { identityInAltNames } from '../../io/certificate-identity.ts';
import type { FindEnded } from '../cert/cert.ts';
import { type ClusterAuthority, readCertificates } from '../cert/cluster-authority.ts';
import { survey } from '../cluster/file/survey.ts';
import { CliError, errorReportOf } from '../invocation/cli-error.ts';
import { CLI_EXIT } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { requireAllGroups } from '../key/key-holders.ts';

export const findEnded: FindEnded = async (invocation, authority) => {
  if (!isClusterOf(authority, invocation))
    throw unknownError(`${invocation.where} is not known to use ${authority.trustPath}`);
  try {
    const { client, signal } = invocation;
    const seen = await survey(invocation);
    requireAllGroups(seen);
    const { revoked } = await client().askCatalogue({ kind: 'certificateList' }, { signal });
    const reports = seen.groups.map(({ report }) => report);
    const removed = new Set<string>(reports.flatMap((report) => report.removed));
    for (const { nodeId } of reports.flatMap(({ members }) => members)) removed.delete(nodeId);
    return ({ certificate }) => {
      const identity = identityInAltNames(certificate.subjectAltName);
      // Its file may be newer than the certificate that the removal has revoked.
      if (identity?.role === 'node' && removed.has(identity.name)) return 'was removed';
      const own = fingerprintOf(certificate);
      return revoked.some(({ fingerprint }) => fingerprint === own) ? 'is revoked' : null;
    };
  } catch (error) {
    const report = errorReportOf(error, invocation.doing());
    if (report === null) throw error;
    throw unknownError(report.why ?? report.what);
  }
};

/** The current context may be any cluster, and another one would know of no revocation. */
function isClusterOf(authority: ClusterAuthority, invocation: Invocation): boolean {
  const { caPath, environment, targetFlags } = invocation;
  if (/ --(context|namesrv) /.test(targetFlags)) return true;
  const own = authority.trusted().map(({ certificate }) => fingerprintOf(certificate));
  const trusted = caPath === null ? [] : readCertificates(caPath, environment);
  return trusted.some(({ certificate }) => own.includes(fingerprintOf(certificate)));
}

function unknownError(why: string): CliError {
  return new CliError({
    exit: CLI_EXIT.refused,
    what: 'cert renew --all: refused, the cluster must say who is revoked or removed',
    why,
    todo: 'choose the cluster with --context, or name the certificates instead of --all',
  });
}
