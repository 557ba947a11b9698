/** The end of a failover, at the new leader: the audit trail, the lock of the old site, and the other broker groups. */
import { LogIndex, type Term } from '../../../../base/units.ts';
import type { FailOverFinishRequest, Kept } from '../../../../protocol/requests/fail-over.ts';
import type { Command } from '../../../../store/state/features/commands.ts';
import { incarnationEnds } from '../../../../store/state/features/forks/tables.ts';
import type { AdminOperation } from '../../../../store/state/tables/admin/formats.ts';
import { type AnswerTo, BrokerError } from '../../../common/broker-api.ts';
import type { GroupContext } from '../../core/context.ts';
import { Rejoin } from '../../recovery/rejoin/rejoin.ts';
import { checkTexts } from './survivor.ts';

/** Invariant: the finish runs once per term, and again only after a failure. */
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
    if (this.#work?.term !== term && (awaitsRejoin() || this.#lacksRecord(request, kept))) {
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

  /**
   * Whether the audit trail provably lacks this failover, as after `mq-raft resume`, which rejoins without a record. A
   * trail that no longer reaches back to the fork proves nothing.
   */
  #lacksRecord(request: FailOverFinishRequest, { lastIndex }: Kept): boolean {
    const trail = this.#trail();
    const isWhole =
      trail[0] === undefined || trail[0].sequence === 1 || trail[0].logIndex <= lastIndex;
    return isWhole && !trail.some(({ action }) => action === this.#actionOf(request));
  }

  async #run(term: Term, request: FailOverFinishRequest, kept: Kept): Promise<string> {
    const { awaitsRejoin, proposer, replica, state, time } = this.#context;
    const action = this.#actionOf(request);
    const lineOf = (deed: AdminOperation, phase: string, details: string): Command => {
      const configIndex = replica.status().membership.index;
      const words = { actor: request.actor, action, phase, planHash: '', details };
      return { kind: 'admin', deed, line: { ...words, atMs: time.nowMs(), configIndex } };
    };
    const since = this.#trail().filter(({ logIndex }) => logIndex > kept.lastIndex);
    if (!since.some((line) => line.action === action)) {
      // A change of members that the old site had begun cannot continue.
      const { lock } = state.admin;
      const isOld = lock !== null && !since.some((line) => line.action === lock.action);
      const deed: AdminOperation = isOld
        ? { kind: 'releaseLock', operationId: lock.operationId }
        : { kind: 'note' };
      const details = `kept up to entry ${kept.lastIndex}. ${request.loss.sentence}`;
      await proposer.proposeCommand(term, lineOf(deed, 'begun', details));
    }
    if (!awaitsRejoin()) return '';
    return new Rejoin(this.#context).run((found) => [lineOf({ kind: 'note' }, 'done', found)]);
  }

  #actionOf({ to }: FailOverFinishRequest): string {
    return `fail-over to ${to}, incarnation ${this.#context.state.forks.incarnation}`;
  }

  #trail() {
    const { admin } = this.#context.state;
    return admin.eventsAfter(0, admin.lastSequence);
  }
}
