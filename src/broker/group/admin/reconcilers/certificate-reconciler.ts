/**
 * Records the certificate of each member while it runs, and revokes it after the node has left.
 *
 * Nodes that a site failover, a restore or a declared loss has left behind keep their certificates. They may still run,
 * and only other servers can tell them to stop.
 */

import type { Clock } from '../../../../io/clock.ts';
import { hasReason, type Worded, worded } from '../../../../protocol/failures/reasons.ts';
import { holderName } from '../../../../protocol/requests/certificates.ts';
import { incarnationOf } from '../../../../raft/incarnation.ts';
import type { Replica } from '../../../../replica/replica.ts';
import { successorsOf } from '../../../../store/state/features/placement/broker-groups.ts';
import { isLost } from '../../../../store/state/features/placement/lost-groups.ts';
import {
  type MemberCertificate,
  memberCertificates,
} from '../../../../store/state/features/settings/certificates.ts';
import { BrokerError, type BrokerRequest } from '../../../common/broker-api.ts';
import type { BrokerGroups } from '../../../common/broker-groups.ts';
import type { AdminLog } from '../changes/admin-log.ts';
import { CERTIFICATES, OWN_ACTOR } from '../limits.ts';
import type { GroupObserver } from '../view/group-observer.ts';
import type { RepeatedTask } from './leader-timer.ts';

export interface CertificateReconcilerOptions {
  readonly replica: Pick<Replica, 'status' | 'state'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly observer: Pick<GroupObserver, 'answers'>;
  readonly log: Pick<AdminLog, 'write'>;
  readonly brokerGroups: BrokerGroups;
  /** Whether a node of this retired broker group may still run. */
  readonly mayRun: (brokerGroup: string) => Promise<boolean>;
}

/** Invariant: each run rebuilds `#goneAtMs`, so the grace period starts over for a node that has returned. */
export class CertificateReconciler implements RepeatedTask {
  readonly #options: CertificateReconcilerOptions;
  /** Since when each node has been gone, as far as this process knows. */
  #goneAtMs = new Map<string, number>();

  constructor(options: CertificateReconcilerOptions) {
    this.#options = options;
  }

  delayMs(): number {
    return this.#hasAllMembers() ? CERTIFICATES.pollMs : CERTIFICATES.newcomerPollMs;
  }

  async run(): Promise<void> {
    const { brokerGroups, clock, replica } = this.#options;
    await this.#recordMembers();
    const recorded = memberCertificates(replica.state.tables);
    const goneAtMs = new Map<string, number>();
    const due: [MemberCertificate, 'left' | 'leftBehind'][] = [];
    for (const each of recorded) {
      const fate = await this.#fateOf(each);
      if (fate === 'stays') continue;
      const sinceMs = this.#goneAtMs.get(holderName(each)) ?? clock.monotonicMs();
      goneAtMs.set(holderName(each), sinceMs);
      if (clock.monotonicMs() - sinceMs >= CERTIFICATES.graceMs) due.push([each, fate]);
    }
    this.#goneAtMs = goneAtMs;
    // A node that is not recorded yet may have the same certificate, as after a replacement in place.
    const isComplete =
      this.#hasAllMembers() &&
      brokerGroups.groups.every((name) => recorded.some((at) => at.brokerGroup === name));
    if (isComplete) for (const [each, fate] of due) await this.#release(each, fate);
  }

  #hasAllMembers(): boolean {
    const { replica } = this.#options;
    const { groupId, membership } = replica.status();
    const own = memberCertificates(replica.state.tables).filter(
      ({ brokerGroup }) => brokerGroup === groupId,
    );
    return membership.membership.members.every(({ nodeId }) =>
      own.some((at) => at.nodeId === nodeId),
    );
  }

  async #recordMembers(): Promise<void> {
    const { observer, replica } = this.#options;
    const answers = await observer.answers();
    const { groupId: brokerGroup, membership } = replica.status();
    const history = this.#history();
    for (const { nodeId } of membership.membership.members) {
      const had = memberCertificates(replica.state.tables).find(
        (each) => each.brokerGroup === brokerGroup && each.nodeId === nodeId,
      );
      const said = answers.get(nodeId)?.health?.security?.certificate?.fingerprint;
      const fingerprint = said ?? had?.fingerprint ?? '';
      if (fingerprint === '' || (had?.fingerprint === fingerprint && had.history === history))
        continue;
      await this.#ask({ kind: 'certificateRecord', brokerGroup, nodeId, fingerprint, history });
    }
  }

  async #fateOf({ brokerGroup, nodeId, history }: MemberCertificate) {
    const { mayRun, replica } = this.#options;
    const { groupId, membership } = replica.status();
    if (brokerGroup === groupId) {
      if (membership.membership.members.some((each) => each.nodeId === nodeId)) return 'stays';
      return history === this.#history() ? 'left' : 'leftBehind';
    }
    if (isLost(replica.state.tables, brokerGroup)) return 'leftBehind';
    const isRetired = successorsOf(replica.state.tables, brokerGroup).length > 0;
    return isRetired && !(await mayRun(brokerGroup)) ? 'left' : 'stays';
  }

  async #release(member: MemberCertificate, fate: 'left' | 'leftBehind'): Promise<void> {
    const { fingerprint } = member;
    const details =
      fate === 'left' ? await this.#revoke(member) : worded('certificateKept', { fingerprint });
    if (details !== null) {
      const words = { actor: OWN_ACTOR, action: `cert revoke ${holderName(member)}`, details };
      await this.#options.log.write({ kind: 'note' }, { ...words, phase: 'refused' });
    }
    await this.#ask({ kind: 'certificateRecord', ...member, fingerprint: '' });
  }

  /** @returns why the certificate stays valid; null if it is revoked */
  async #revoke(member: MemberCertificate): Promise<Worded | null> {
    const [name, { fingerprint }] = [holderName(member), member];
    const asked = { fingerprint, name, formerHolder: name, isDryRun: false, actor: OWN_ACTOR };
    try {
      await this.#ask({ kind: 'certificateRevoke', ...asked });
      return null;
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      if (hasReason(error, 'certificateInUse') || hasReason(error, 'tooManyRevoked')) return error;
      throw error;
    }
  }

  #history(): string {
    const { clusterId, term } = this.#options.replica.status();
    return `${clusterId}/${incarnationOf(term)}`;
  }

  /** This broker group passes the change to the catalogue, and has copied it when it answers. */
  async #ask(request: BrokerRequest): Promise<void> {
    const { brokerGroups, replica } = this.#options;
    await brokerGroups.ask(replica.status().groupId, request, CERTIFICATES.callMs);
  }
}
