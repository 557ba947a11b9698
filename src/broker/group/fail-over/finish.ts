/** The end of a fail-over, at the new leader: the audit trail, the lock of the old site, and the other broker groups. */
import { LogIndex, type Term } from '../../../base/units.ts';
import type { FailOverFinishRequest, Kept } from '../../../protocol/requests/fail-over.ts';
import type { Command } from '../../../store/state/features/commands.ts';
import { incarnationEnds } from '../../../store/state/features/forks/tables.ts';
import type { AdminOperation } from '../../../store/state/tables/admin/formats.ts';
import { type AnswerTo, BrokerError } from '../../common/broker-api.ts';
import type { GroupContext } from '../context.ts';
import { Rejoin } from '../rejoin/rejoin.ts';
import { checkTexts } from './survivor.ts';

export class FailOverFinish {
  readonly #context: GroupContext;
  /** The comparison can outlast a call, so a repeated call waits for the same one. */
  #work: { readonly term: Term; readonly findings: Promise<string> } | null = null;

  constructor(context: GroupContext) {
    this.#context = context;
  }

  async finish(request: FailOverFinishRequest): Promise<AnswerTo<FailOverFinishRequest>> {
    const { awaitsRejoin, groupId, proposer, replica, state } = this.#context;
    checkTexts(request.to, request.actor, request.loss.sentence);
    const end = [...state.rows(incarnationEnds).rows()].at(-1);
    if (end === undefined) {
      throw new BrokerError('badRequest', `Broker group ${groupId} has not failed over.`);
    }
    const { messageCount, lastStoredAtMs } = end;
    const kept = { lastIndex: LogIndex(end.nextIndex - 1), messageCount, lastStoredAtMs };
    const term = proposer.requireTerm();
    if (this.#work?.term !== term && awaitsRejoin()) {
      const work = { term, findings: this.#run(term, request, kept) };
      this.#work = work;
      work.findings.catch(() => {
        // Every caller gets the error, and the next one tries again.
        if (this.#work === work) this.#work = null;
      });
    }
    const findings = this.#work?.term === term ? await this.#work.findings : '';
    const { nodeId: leader, membership } = replica.status();
    const { incarnation } = state.forks;
    const { voters } = membership.membership;
    return { kind: 'failOverFinished', incarnation, leader, voters, kept, findings };
  }

  async #run(term: Term, request: FailOverFinishRequest, kept: Kept): Promise<string> {
    const { proposer, replica, state, time } = this.#context;
    const action = `fail-over to ${request.to}, incarnation ${state.forks.incarnation}`;
    const lineOf = (deed: AdminOperation, phase: string, details: string): Command => {
      const configIndex = replica.status().membership.index;
      const words = { actor: request.actor, action, phase, planHash: '', details };
      const line = { ...words, atMs: time.nowMs(), configIndex };
      return { kind: 'admin', deed, line };
    };
    const trail = state.admin.eventsAfter(0, state.admin.lastSequence);
    if (!trail.some((line) => line.action === action)) {
      // A change of members that the old site had begun cannot go on.
      const { lock } = state.admin;
      const deed: AdminOperation =
        lock === null ? { kind: 'note' } : { kind: 'releaseLock', operationId: lock.operationId };
      const details = `kept up to entry ${kept.lastIndex}. ${request.loss.sentence}`;
      await proposer.proposeCommand(term, lineOf(deed, 'begun', details));
    }
    return new Rejoin(this.#context).run((found) => [lineOf({ kind: 'note' }, 'done', found)]);
  }
}
