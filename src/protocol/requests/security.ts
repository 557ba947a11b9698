/** How strict a node is, what its group requires of every node, and what follows from the two. */
import { field, flag, list, message, text, u32, u64, type ValueOf } from '../wire/record-fields.ts';
import { ACCESS_MODES } from './access.ts';
import { listOf, optional, orNull, word } from './call-fields.ts';

/** The values of the settings `access-mode`, `tls-mode` and `tls-client-auth`. */
const security = {
  accessMode: field(1, word(ACCESS_MODES)),
  tlsMode: field(2, word(['off', 'permissive', 'required'])),
  tlsClientAuth: field(3, word(['off', 'optional', 'nodes'])),
};
export type Security = ValueOf<typeof security>;
export type Aspect = keyof Security;

/** The values that can be required, from lax to strict. The first, like any unlisted value, requires nothing. */
export const REQUIRABLE = {
  accessMode: ['off', 'local-admin', 'enforce'],
  tlsMode: ['permissive', 'required'],
  tlsClientAuth: ['off', 'nodes'],
} as const satisfies { [A in Aspect]: readonly Security[A][] };

export const SETTING_OF = {
  accessMode: 'access-mode',
  tlsMode: 'tls-mode',
  tlsClientAuth: 'tls-client-auth',
} as const;
export const ASPECTS: readonly Aspect[] = ['accessMode', 'tlsMode', 'tlsClientAuth'];

export const NOTHING_REQUIRED: Security = {
  accessMode: 'off',
  tlsMode: 'permissive',
  tlsClientAuth: 'off',
};

export const requirement = {
  ...security,
  /** The version rises with each change. 0: the values are from the setting `require-security`, and not in the log yet. */
  version: field(4, u32),
};
export type Requirement = ValueOf<typeof requirement>;

/** The certificate with which a node serves TLS. */
export const certificateReport = {
  /** When the first certificate of its chain expires. */
  expiresAtMs: field(1, u64),
  /** The expiry is close enough for a warning. */
  isEnding: field(2, flag),
  /** The authority in the chain that expires at `expiresAtMs`; absent if the certificate itself does. */
  authority: field(3, optional(text)),
  /** Why other nodes refuse the certificate, or why its renewal is not in use. */
  problem: field(4, optional(text)),
  fingerprint: field(5, optional(text)),
};

/** What a node has taken from its `access-key-file`. */
const keyFileReport = {
  /** The first is in use. */
  keys: field(
    1,
    list({ id: field(1, text), generation: field(2, u32), madeAtMs: field(3, optional(u64)) }),
  ),
  writtenAtMs: field(2, u64),
  /** Why the file's present text is not in use. */
  problem: field(3, optional(text)),
};
export type KeyFileReport = ValueOf<typeof keyFileReport>;

/** A node's report about itself. */
export const securityReport = {
  /** The values that the node is configured with. */
  settings: field(1, message(security)),
  /** The newest requirement that the node knows; null if none was ever set. */
  required: field(2, orNull(message(requirement))),
  /** Equal cluster keys have equal ids; empty if the node has no key. */
  keyId: field(3, text),
  /** The node serves TLS with the file of `tls-cert`. */
  hasCertificate: field(4, flag),
  /** The file of `tls-cert` names a node. */
  isNodeCertificate: field(5, flag),
  /** Nodes and name servers to which this node speaks plain text, because its last TLS handshake with them failed. */
  plainTo: field(6, listOf(text)),
  /** The file of `tls-cert`. */
  certificate: field(7, optional(message(certificateReport))),
  /** Absent without a key. */
  keyFile: field(8, optional(message(keyFileReport))),
};
export type SecurityReport = ValueOf<typeof securityReport>;

/** Whether the node accepts every key that the other one does. */
export function hasKeysOf(node: SecurityReport, other: SecurityReport): boolean {
  const idsOf = ({ keyId, keyFile }: SecurityReport) =>
    keyFile?.keys.map(({ id }) => id) ?? [keyId];
  return idsOf(other).every((id) => idsOf(node).includes(id));
}

export function isStricter(aspect: Aspect, a: Security, b: Security): boolean {
  const order: readonly string[] = REQUIRABLE[aspect];
  return order.indexOf(a[aspect]) > Math.max(0, order.indexOf(b[aspect]));
}

/** The stricter of the node's settings and the requirement, as far as the node has the keys and certificates. */
export function inForce(node: SecurityReport): Security {
  const { settings, required } = node;
  if (required === null) return settings;
  const of = (aspect: Aspect): Security =>
    isStricter(aspect, required, settings) && lackOf(aspect, node) === null ? required : settings;
  return {
    accessMode: of('accessMode').accessMode,
    tlsMode: of('tlsMode').tlsMode,
    tlsClientAuth: of('tlsClientAuth').tlsClientAuth,
  };
}

/** Why the node cannot comply, in words; null: it can. */
export function shortfallOf(node: SecurityReport, required: Security | null): string | null {
  if (required === null) return null;
  const lacks = ASPECTS.flatMap((aspect) => {
    const lack = isStricter(aspect, required, node.settings) ? lackOf(aspect, node) : null;
    return lack === null ? [] : `${SETTING_OF[aspect]} ${required[aspect]} needs ${lack}`;
  });
  return lacks.length === 0 ? null : lacks.join('; ');
}

function lackOf(aspect: Aspect, node: SecurityReport): string | null {
  if (aspect === 'accessMode') return node.keyId === '' ? 'access-key-file' : null;
  if (aspect === 'tlsMode')
    return node.hasCertificate ? null : 'tls-cert, tls-key and a tls-mode other than off';
  return node.isNodeCertificate && node.settings.tlsClientAuth !== 'off'
    ? null
    : 'a node certificate, tls-ca and tls-client-auth optional';
}

/** `access-mode enforce, tls-mode required, tls-client-auth off` */
export function securityText(values: Security): string {
  return ASPECTS.map((aspect) => `${SETTING_OF[aspect]} ${values[aspect]}`).join(', ');
}

/** The reverse of {@link securityText}, for values that can be required. */
export function securityOfText(said: string): Security | null {
  const [access, tls, clientAuth] = said.split(', ').map((part) => part.split(' ')[1]);
  const accessMode = REQUIRABLE.accessMode.find((each) => each === access);
  const tlsMode = REQUIRABLE.tlsMode.find((each) => each === tls);
  const tlsClientAuth = REQUIRABLE.tlsClientAuth.find((each) => each === clientAuth);
  return accessMode && tlsMode && tlsClientAuth ? { accessMode, tlsMode, tlsClientAuth } : null;
}
