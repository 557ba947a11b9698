/** The security flags of a printed start command, and the files that they need. */
import { ACCESS_KEY_FILE } from '../../config/access-settings.ts';
import {
  inForce,
  NOTHING_REQUIRED,
  type Security,
  type SecurityReport,
} from '../../protocol/requests/security.ts';
import type { BackupSecurity } from '../../store/offline/backup/backup-security.ts';
import type { Member } from './broker-config.ts';
import { CONFIG_DIRECTORY } from './units.ts';

export interface Protection extends Security {
  readonly hasKey: boolean;
  readonly hasCertificate: boolean;
}

/** @returns null if the node has no security to pass on */
export function protectionOfNode(report: SecurityReport | undefined): Protection | null {
  if (report === undefined) return null;
  return { ...inForce(report), hasKey: report.keyId !== '', hasCertificate: report.hasCertificate };
}

/**
 * A backup does not know the settings of its nodes. They may have enforced access control if the backup has users but no
 * required access mode, and a copy that is too strict does less harm than an open one.
 */
export function protectionOfBackup({
  required,
  hasUsers,
}: Pick<BackupSecurity, 'required' | 'hasUsers'>): Protection | null {
  const { accessMode, tlsMode, tlsClientAuth } = required ?? NOTHING_REQUIRED;
  const hasKey = hasUsers || accessMode !== 'off';
  const hasCertificate = tlsMode === 'required' || tlsClientAuth === 'nodes';
  if (!hasKey && !hasCertificate) return null;
  return {
    hasKey,
    hasCertificate,
    tlsMode,
    tlsClientAuth,
    accessMode: hasKey && accessMode === 'off' ? 'enforce' : accessMode,
  };
}

/** The flags, grouped into lines. */
export function securityFlags(protection: Protection | null, nodeId: string): readonly string[] {
  if (protection === null) return [];
  const { accessMode, tlsMode, tlsClientAuth, hasKey, hasCertificate } = protection;
  const pem = `${CONFIG_DIRECTORY}/${nodeId}.pem`;
  const tls = [
    `--tls-mode ${tlsMode} --tls-client-auth ${tlsClientAuth} --tls-ca ${CONFIG_DIRECTORY}/ca.crt`,
    `--tls-cert ${pem} --tls-key ${pem}`,
  ];
  return [
    ...(hasKey ? [`--access-mode ${accessMode} --access-key-file ${ACCESS_KEY_FILE}`] : []),
    ...(hasCertificate ? tls : []),
  ];
}

/** Lines that list the files; empty without protection. */
export function neededFiles(
  protection: Protection | null,
  nodes: readonly Member[],
): readonly string[] {
  if (protection === null) return [];
  const certificates = nodes.map(
    ({ nodeId, raftAddress }) =>
      `  ${nodeId}.pem, from: mq-raft cert issue ${nodeId} --host ${raftAddress.replace(/:\d+$/, '')}`,
  );
  return [
    `It needs these files in ${CONFIG_DIRECTORY}, readable by the broker's user only:`,
    ...(protection.hasKey ? ['  access.key, the key of the cluster'] : []),
    ...(protection.hasCertificate
      ? ['  ca.crt, the authorities that the cluster trusts', ...certificates]
      : []),
  ];
}
