/** The rows among the cluster's settings that are about certificates. Only feature level 6 writes them. */
import {
  type CertificateHolder,
  holderName,
  MEMBER_CERTIFICATE_PREFIX,
  REVOKED_PREFIX,
  type RevokedCertificate,
} from '../../../../protocol/requests/certificates.ts';
import type { SettingRow } from '../../../../protocol/requests/settings.ts';
import type { Tables } from '../../tables/tables.ts';
import { OF_CLUSTER, settingRows } from './settings.ts';

export interface MemberCertificate extends CertificateHolder {
  readonly fingerprint: string;
  readonly history: string;
}

export function revokedCertificates(tables: Tables): readonly RevokedCertificate[] {
  return rowsWith(tables, REVOKED_PREFIX).map(([fingerprint, atMs, name]) => ({
    fingerprint,
    name,
    atMs: Number(atMs),
  }));
}

export function revokedFingerprints(tables: Tables): readonly string[] {
  return revokedCertificates(tables).map(({ fingerprint }) => fingerprint);
}

export function revokedRow({ fingerprint, name, atMs }: RevokedCertificate): SettingRow {
  return { key: REVOKED_PREFIX + fingerprint, value: `${atMs} ${name}` };
}

export function memberCertificates(tables: Tables): readonly MemberCertificate[] {
  return rowsWith(tables, MEMBER_CERTIFICATE_PREFIX).map(([holder, fingerprint, history]) => {
    const [brokerGroup = '', nodeId = ''] = holder.split('/');
    return { brokerGroup, nodeId, fingerprint, history };
  });
}

/** Without a fingerprint the value is empty, which removes the row. */
export function memberRow({ fingerprint, history, ...holder }: MemberCertificate): SettingRow {
  const value = fingerprint === '' ? '' : `${fingerprint} ${history}`;
  return { key: MEMBER_CERTIFICATE_PREFIX + holderName(holder), value };
}

/** @returns for each row the rest of its key, the first word of its value, and the rest of its value */
function rowsWith(tables: Tables, prefix: string): (readonly [string, string, string])[] {
  return [...tables.of(settingRows).rows(OF_CLUSTER)]
    .filter(({ key }) => key.startsWith(prefix))
    .map(({ key, value }) => {
      const [first = '', ...rest] = value.split(' ');
      return [key.slice(prefix.length), first, rest.join(' ')];
    });
}
