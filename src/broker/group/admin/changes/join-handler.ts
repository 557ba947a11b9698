/**
 * Admits new nodes. The node's token must be unexpired and is used by one store only. That store is then pinned in the
 * membership, and only then does the node learn what it needs to write its log. A repeated request from the same store
 * gets the same answer.
 */

import { unreachable } from '../../../../base/assert.ts';
import { AdminError, type JoinGrant, type JoinRequest } from '../../../../protocol/admin/admin.ts';
import { worded } from '../../../../protocol/failures/reasons.ts';
import { hasKeysOf, securityText, shortfallOf } from '../../../../protocol/requests/security.ts';
import {
  contradicts,
  type Location,
  locationFlags,
  locationOf,
  locationPhrase,
} from '../../../../protocol/requests/sites.ts';
import type { Member, Membership } from '../../../../raft/membership.ts';
import { SITE_NAME } from '../../../../raft/sites.ts';
import type { Replica } from '../../../../replica/replica.ts';
import { revokedCertificates } from '../../../../store/state/features/settings/certificates.ts';
import type { AdminOutcome } from '../../../../store/state/tables/admin/admin-view.ts';
import { LeadershipLost } from '../../../common/leadership-lost.ts';
import type { AdminOptions } from '../admin-ports.ts';
import { ACTOR_LENGTH_MAX, DISK_ROOM_FACTOR, STORE_UUID_LENGTH_MAX } from '../limits.ts';
import { isPassing } from '../plan/core-problems.ts';
import { desiredMembershipOf } from '../plan/desired-membership.ts';
import { inheritedLocation } from '../plan/inherited-location.ts';
import type { GroupObserver } from '../view/group-observer.ts';
import type { GroupView } from '../view/group-view.ts';
import { type AdminLog, tokenHashOf } from './admin-log.ts';

export interface JoinHandlerOptions {
  readonly replica: Replica;
  readonly founders: AdminOptions['founders'];
  readonly observer: GroupObserver;
  readonly log: AdminLog;
  readonly security: AdminOptions['security'];
}

/** Attempts to pin a store while another membership change is in progress. */
const PIN_TRIES_MAX = 5;

export class JoinHandler {
  readonly #options: JoinHandlerOptions;

  constructor(options: JoinHandlerOptions) {
    this.#options = options;
  }

  /**
   * @throws AdminError joinRefused
   * @throws LeadershipLost repeat the request at the next leader
   */
  async admit(request: JoinRequest): Promise<JoinGrant> {
    const { observer, log } = this.#options;
    observer.requireLeadership();
    const view = observer.glance();
    this.#refuseUnfit(request, view);
    this.#refuseLax(request);
    const { nodeId, storeUuid, token, raftAddress } = request;
    const outcome = await log.write(
      { kind: 'useToken', nodeId, storeUuid, tokenHash: tokenHashOf(token) },
      {
        actor: nodeId.slice(0, ACTOR_LENGTH_MAX),
        action: `join ${nodeId}`,
        phase: 'token used',
        details: worded('storeAt', { storeUuid, raftAddress }),
      },
    );
    if (outcome !== 'done') throw refusal(tokenMessage(outcome, request));
    await this.#pin(request);
    return this.#grant();
  }

  #refuseUnfit(request: JoinRequest, { membership, logSizeBytes }: GroupView): void {
    const { clusterId, groupId } = this.#options.replica.status();
    const { nodeId, raftAddress, storeUuid, diskFreeBytes } = request;
    if (request.clusterId !== '' && request.clusterId !== clusterId) {
      throw refusal(
        `This broker group belongs to cluster ${clusterId}, not to ${request.clusterId}: the address or the cluster id is wrong.`,
      );
    }
    if (request.groupId !== '' && request.groupId !== groupId) {
      throw refusal(
        `This is broker group ${groupId}, not ${request.groupId}: the address or the setting group-id is wrong.`,
      );
    }
    if (storeUuid === '' || storeUuid.length > STORE_UUID_LENGTH_MAX) {
      throw refusal(`A store id must have 1 to ${STORE_UUID_LENGTH_MAX} characters.`);
    }
    const member = learnerOf(request, membership);
    if (member.raftAddress !== raftAddress) {
      throw refusal(
        `${nodeId} was added at ${member.raftAddress}, but the process says ${raftAddress}. Start it with ` +
          'that address, or remove the learner and add a new id at the right one.',
      );
    }
    const location = locationOf(request);
    if (!Object.values(location).every((name) => SITE_NAME.test(name))) {
      throw refusal('A region or zone name must have 1 to 64 of A-Z a-z 0-9 _ -.');
    }
    if (contradicts(member, location)) {
      throw refusal(
        `${nodeId} was added in ${locationPhrase(member).message}, but the process says ${locationPhrase(location).message}. ` +
          `Correct its settings, or run \`mq-raft site locate ${nodeId} ${locationFlags(location)}\`.`,
      );
    }
    const neededBytes = Math.ceil(logSizeBytes * DISK_ROOM_FACTOR);
    if (diskFreeBytes !== null && diskFreeBytes < neededBytes) {
      throw refusal(
        `The disk of ${nodeId} has ${diskFreeBytes} bytes free, but needs ${neededBytes}: ${DISK_ROOM_FACTOR} ` +
          `times the log of ${logSizeBytes} bytes. Give it a larger disk.`,
      );
    }
  }

  /** Runs before the token is used, so that the token still works once the settings are corrected. */
  #refuseLax({ nodeId, security }: JoinRequest): void {
    const own = this.#options.security?.();
    const revoked = revokedCertificates(this.#options.replica.state.tables);
    if (revoked.some(({ fingerprint }) => fingerprint === security?.certificate?.fingerprint))
      throw refusal(
        `The certificate of ${nodeId} is revoked. Give it a new one: mq-raft cert issue`,
      );
    if (own?.required == null) return;
    const requires = `This broker group requires ${securityText(own.required)}`;
    if (security === undefined)
      throw refusal(`${requires}, and the version of ${nodeId} is too old.`);
    const shortfall = shortfallOf(security, own.required);
    if (shortfall !== null)
      throw refusal(`${requires}, and ${shortfall}. Start ${nodeId} with them.`);
    if (own.required.accessMode !== 'off' && !hasKeysOf(security, own))
      throw refusal(
        `${requires}, and ${nodeId} has a different cluster key in its access-key-file.`,
      );
  }

  #placeOf(request: JoinRequest): Location {
    const { replica } = this.#options;
    const { membership } = replica.status().membership;
    const added = membership.members.find(({ nodeId }) => nodeId === request.nodeId);
    const own = { ...locationOf(request), ...locationOf(added ?? {}) };
    const change = desiredMembershipOf(replica.state.admin.lock?.action ?? '');
    if (change?.kind !== 'replace' || change.newNodeId !== request.nodeId) return own;
    return inheritedLocation(membership, change.oldNodeId, own);
  }

  async #pin(request: JoinRequest): Promise<void> {
    const { replica, observer } = this.#options;
    const { nodeId, storeUuid } = request;
    const location = locationOf(this.#placeOf(request));
    for (let tries = 0; tries < PIN_TRIES_MAX; tries++) {
      observer.requireLeadership();
      const { index, membership } = replica.status().membership;
      const member = membership.members.find((one) => one.nodeId === nodeId);
      if (member === undefined) throw refusal(`${nodeId} was removed while it joined.`);
      if (member.storeUuid === storeUuid) return observer.untilSettled(index);
      if (member.storeUuid !== null) throw refusal(otherStore(member, storeUuid));
      const steps = [{ kind: 'describe', member: { ...location, ...member, storeUuid } }] as const;
      const outcome = await replica.changeMembership(steps, index);
      if (outcome.kind === 'accepted') continue;
      const { problems } = outcome;
      if (problems.some(({ kind }) => kind === 'notLeader')) throw new LeadershipLost();
      const lasting = problems.find((problem) => !isPassing(problem));
      if (lasting?.kind === 'invalidStep') throw refusal(`${lasting.reason}.`);
      await observer.pause();
    }
    throw new AdminError(
      'busy',
      'The broker group is changing its members. Try again in a moment.',
    );
  }

  #grant(): JoinGrant {
    const { replica, founders, observer } = this.#options;
    const { clusterId, groupId, membership } = replica.status();
    const { segmentSizeBytes } = replica.log.identity;
    const { logSizeBytes } = observer.glance();
    const configIndex = membership.index;
    const required = this.#options.security?.().required ?? null;
    const grant = { clusterId, groupId, segmentSizeBytes, founders, configIndex, logSizeBytes };
    return required === null ? grant : { ...grant, required };
  }
}

function learnerOf({ nodeId, storeUuid }: JoinRequest, membership: Membership): Member {
  const { members, removed, learners } = membership;
  if (removed.includes(nodeId)) {
    throw refusal(
      `${nodeId} was removed from this broker group, and a node id is used only once. Add a new id.`,
    );
  }
  const member = members.find((one) => one.nodeId === nodeId);
  if (member === undefined) {
    throw refusal(
      `${nodeId} is not a member of this broker group: add it first, with its address.`,
    );
  }
  if (member.storeUuid !== null && member.storeUuid !== storeUuid) {
    throw refusal(otherStore(member, storeUuid));
  }
  if (!learners.includes(nodeId) && member.storeUuid !== storeUuid) {
    throw refusal(
      `${nodeId} is a voter of this broker group: an empty directory has lost its votes and entries. Replace the ` +
        'node by a new one with a new id.',
    );
  }
  return member;
}

function otherStore({ nodeId, storeUuid: agreed }: Member, storeUuid: string): string {
  return (
    `${nodeId} has joined with store ${agreed}, and this directory is ${storeUuid}: a replaced directory has ` +
    'lost its votes and entries. Remove the node, and add a new one with a new id.'
  );
}

function tokenMessage(outcome: Exclude<AdminOutcome, 'done'>, { nodeId }: JoinRequest): string {
  const again = `A new token is printed by \`mq-raft add ${nodeId}\`.`;
  switch (outcome) {
    case 'noToken':
      return `The token does not belong to ${nodeId}, or a newer one has replaced it. ${again}`;
    case 'tokenExpired':
      return `The token of ${nodeId} has expired. ${again}`;
    case 'tokenUsed':
      return `The token of ${nodeId} was used by another directory, and works once. ${again}`;
    case 'storeRetired':
      return 'This directory belonged to a node that was removed: wipe it, and use a new id.';
    case 'lockHeld':
    case 'lockLost':
    case 'levelLower':
      return `The node was not admitted: ${outcome}.`;
    default:
      return unreachable(outcome);
  }
}

function refusal(message: string): AdminError {
  return new AdminError('joinRefused', message);
}
