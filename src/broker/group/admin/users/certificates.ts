/** Records and revokes certificates. Only the catalogue's leader runs the two changes, so one lock orders them all. */
import { BROKER_GROUP_NAME } from '../../../../base/broker-group-name.ts';
import { printable } from '../../../../base/printable.ts';
import { NODE_ID } from '../../../../base/units.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { ACCOUNT_LIMITS } from '../../../../protocol/requests/account.ts';
import {
  type CertificateRevokeRequest,
  FINGERPRINT,
  holderName,
  REVOKED_CERTIFICATES_MAX,
} from '../../../../protocol/requests/certificates.ts';
import { successorsOf } from '../../../../store/state/features/placement/broker-groups.ts';
import {
  type MemberCertificate,
  memberCertificates,
  memberRow,
  revokedCertificates,
  revokedRow,
} from '../../../../store/state/features/settings/certificates.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { quoted } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import { type Handlers, read } from '../../core/leader/handlers.ts';
import { commandRecord } from '../../core/leader/proposer.ts';

/** Bounds a certificate's name and a history. */
const CERTIFICATE_TEXT_LENGTH_MAX = 300;

export function certificateHandlers(
  context: GroupContext,
): Handlers<'certificateRecord' | 'certificateRevoke' | 'certificateList'> {
  const withLock = (change: () => Promise<void>) =>
    context.locks.withLock('certificates: ', change);
  return {
    certificateRecord: read(async (request) => {
      await withLock(() => record(context, request));
      return { kind: 'certificateRecorded' };
    }),
    certificateRevoke: read(async (request) => {
      await withLock(() => revoke(context, request));
      return { kind: 'certificateRevoked' };
    }),
    certificateList: read(() => ({
      kind: 'certificateList',
      revoked: revokedCertificates(context.state.tables),
      members: memberCertificates(context.state.tables).map(({ history: _, ...member }) => member),
    })),
  };
}

async function record({ proposer }: GroupContext, member: MemberCertificate): Promise<void> {
  const { brokerGroup, nodeId, fingerprint, history } = member;
  if (fingerprint !== '') requireFingerprint(fingerprint);
  const isNamed = BROKER_GROUP_NAME.test(brokerGroup) && NODE_ID.test(nodeId);
  if (!isNamed || history.length > CERTIFICATE_TEXT_LENGTH_MAX)
    throw new BrokerError('badRequest', `"${quoted(holderName(member))}" is not a member.`);
  const put = commandRecord({ kind: 'settingPut', ...memberRow(member), topic: '' });
  await proposer.propose(proposer.requireTerm(), [put]);
}

async function revoke(context: GroupContext, request: CertificateRevokeRequest): Promise<void> {
  const { proposer, replica, state, time } = context;
  const { fingerprint, formerHolder, actor = '' } = request;
  requireFingerprint(fingerprint);
  const revoked = revokedCertificates(state.tables);
  if (revoked.some((each) => each.fingerprint === fingerprint)) return;
  const holder = memberCertificates(state.tables)
    .filter((each) => each.fingerprint === fingerprint)
    .filter(({ brokerGroup }) => successorsOf(state.tables, brokerGroup).length === 0)
    .map(holderName)
    .find((name) => name !== formerHolder);
  if (holder !== undefined) throw brokerError('certificateInUse', { holder });
  if (revoked.length >= REVOKED_CERTIFICATES_MAX)
    throw brokerError('tooManyRevoked', { count: revoked.length });
  if (request.isDryRun) return;
  const [name, atMs] = [
    printable(request.name).slice(0, CERTIFICATE_TEXT_LENGTH_MAX),
    time.nowMs(),
  ];
  const line = {
    atMs,
    actor: actor.slice(0, ACCOUNT_LIMITS.actorLengthMax),
    action: `cert revoke ${name || fingerprint}`,
    phase: 'done',
    planHash: '',
    details: '',
    configIndex: replica.status().membership.index,
  };
  await proposer.propose(proposer.requireTerm(), [
    commandRecord({ kind: 'settingPut', ...revokedRow({ fingerprint, name, atMs }), topic: '' }),
    commandRecord({ kind: 'admin', line, deed: { kind: 'note' } }),
  ]);
}

function requireFingerprint(text: string): void {
  if (FINGERPRINT.test(text)) return;
  throw new BrokerError('badRequest', `"${quoted(text)}" is not a SHA-256 fingerprint.`);
}
