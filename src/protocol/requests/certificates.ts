/** Which certificate each member has, and which are revoked. The catalogue keeps both as settings with keys of their own. */
import { LEVEL_OF } from '../level-of.ts';
import { onCluster } from '../security/access.ts';
import { field, flag, list, text, u64, type ValueOf } from '../wire/record-fields.ts';
import { actorOfRequest } from './account.ts';
import { optional } from './call-fields.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';
import { keepFirst } from './route-by.ts';

/** Each registration with a name server carries them all. */
export const REVOKED_CERTIFICATES_MAX = 2_000;
/** SHA-256 of the whole certificate. */
export const FINGERPRINT = /^[0-9a-f]{64}$/;

export const REVOKED_PREFIX = 'revoked:';
export const MEMBER_CERTIFICATE_PREFIX = 'certificate:';

const member = { brokerGroup: field(1, text), nodeId: field(2, text) };
export type CertificateHolder = ValueOf<typeof member>;

export function holderName({ brokerGroup, nodeId }: CertificateHolder): string {
  return `${brokerGroup}/${nodeId}`;
}

/** A leader says which certificate a member presents. */
export const certificateRecord = defineRequest('certificateRecord', 2095, {
  since: LEVEL_OF.revocation,
  needs: 'operator',
  fields: {
    ...member,
    /** Empty: the node is forgotten. */
    fingerprint: field(3, text),
    /** Changes with a restore, a recovery or a site failover of the broker group. */
    history: field(4, text),
  },
  answer: answer('certificateRecorded', 2095, {}),
  routeBy: 'askedGroup',
  catalogueItems: (holder) => [['setting', MEMBER_CERTIFICATE_PREFIX + holderName(holder)]],
});

/** Refused while a member has the certificate. */
export const certificateRevoke = defineRequest('certificateRevoke', 2096, {
  since: LEVEL_OF.revocation,
  needs: 'operator',
  fields: {
    fingerprint: field(1, text),
    /** Whose it is, for people. May be empty. */
    name: field(2, text),
    isDryRun: field(3, flag),
    actor: actorOfRequest(4),
    /** The `holderName` of a node that has left, and so does not count as a member. */
    formerHolder: field(5, optional(text)),
  },
  answer: answer('certificateRevoked', 2096, {}),
  routeBy: 'everyGroup',
  merge: keepFirst,
  catalogueItems: ({ fingerprint }) => [['setting', REVOKED_PREFIX + fingerprint]],
});

const revoked = { fingerprint: field(1, text), name: field(2, text), atMs: field(3, u64) };

export const certificateList = defineRequest('certificateList', 2097, {
  since: LEVEL_OF.revocation,
  needs: [onCluster('get')],
  fields: {},
  answer: answer('certificateList', 2097, {
    revoked: field(1, list(revoked)),
    members: field(2, list({ ...member, fingerprint: field(3, text) })),
  }),
  routeBy: 'catalogue',
});

export type RevokedCertificate = ValueOf<typeof revoked>;
export type CertificateRevokeRequest = RequestOf<typeof certificateRevoke>;
