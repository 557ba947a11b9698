/** Runs a snapshot or a scrub, on this node or on the named member. */

import { BrokerCallFailure } from '../../../../client/broker-call-client.ts';
import type { Clock } from '../../../../io/clock.ts';
import { type AdminChange, AdminError, NO_OPTIONS } from '../../../../protocol/admin/admin.ts';
import { adminError } from '../../../../protocol/failures/errors.ts';
import { verbatim, type Worded } from '../../../../protocol/failures/reasons.ts';
import type { Replica } from '../../../../replica/replica.ts';
import type { AdminTransport, NodeTasks } from '../admin-ports.ts';
import { STEP_MS_MAX } from '../limits.ts';
import { type GroupView, memberOf } from '../view/group-view.ts';

export type WorkChange = Extract<AdminChange, { kind: 'snapshot' | 'scrub' }>;

export interface NodeWorkOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly transport: AdminTransport;
  readonly tasks: NodeTasks;
}

export class NodeWork {
  readonly #options: NodeWorkOptions;

  constructor(options: NodeWorkOptions) {
    this.#options = options;
  }

  /** @returns a sentence that says what was done */
  async doHere({ kind }: WorkChange): Promise<Worded> {
    const { tasks } = this.#options;
    return verbatim(await (kind === 'snapshot' ? tasks.takeSnapshot() : tasks.scrub()));
  }

  async doOn(change: WorkChange, view: GroupView): Promise<Worded> {
    const { clock, replica, transport } = this.#options;
    if (change.nodeId === view.self) return this.doHere(change);
    const address =
      replica.addressesOf(change.nodeId)?.raft ?? memberOf(view, change.nodeId)?.raftAddress;
    if (address === undefined) {
      throw adminError('notMember', { nodeId: change.nodeId });
    }
    const controller = new AbortController();
    const timer = clock.setTimer(STEP_MS_MAX, () => controller.abort());
    try {
      const call = { remainingMs: STEP_MS_MAX, hops: 1, stale: true, options: NO_OPTIONS };
      const reply = await transport.call(address, { ...call, request: change }, controller.signal);
      if (reply.kind === 'failure')
        throw new AdminError(reply.code, reply.message, { reason: reply.reason });
      if (reply.kind === 'answer' && reply.response.kind === 'changed') {
        return { message: reply.response.sentence, reason: reply.response.reason };
      }
      throw adminError('otherAnswer', { nodeId: change.nodeId });
    } catch (error) {
      if (!(error instanceof BrokerCallFailure)) throw error;
      throw adminError('workUnknown', { why: error.worded }, { cause: error });
    } finally {
      timer.cancel();
    }
  }
}
