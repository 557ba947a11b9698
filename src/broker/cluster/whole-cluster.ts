/**
 * Asks one or all broker groups from within a node. The node's own group is asked in this process, which works without
 * name servers. Groups that do not answer are listed beside the merged answer of the others.
 */

import { Term } from '../../base/units.ts';
import { askEvery } from '../../client/every-group.ts';
import type { Clock } from '../../io/clock.ts';
import { type SilentGroup, silentGroup } from '../../protocol/failure-reason.ts';
import { brokerError } from '../../protocol/failures/errors.ts';
import { checkedAnswer } from '../../protocol/requests/broker-requests.ts';
import { type AnswerTo, type BrokerRequest, errorOfFailure } from '../common/broker-api.ts';
import { forEachInSlices } from '../common/slices.ts';
import type { Gateway } from './gateway.ts';
import type { OtherGroups } from './other-groups.ts';

export interface WholeClusterOptions {
  readonly gateway: Pick<Gateway, 'answer'> & Partial<Pick<Gateway, 'listed'>>;
  readonly groupId: string;
  readonly others: Pick<OtherGroups, 'names' | 'ask' | 'refresh' | 'isKnown'>;
  readonly clock: Clock;
}

export interface WholeAnswer<Answer> {
  readonly answer: Answer;
  readonly silent: readonly SilentGroup[];
}

export class WholeCluster {
  readonly #options: WholeClusterOptions;

  constructor(options: WholeClusterOptions) {
    this.#options = options;
  }

  /** The broker groups, sorted by name. */
  get groups(): readonly string[] {
    const { groupId, others } = this.#options;
    return [groupId, ...others.names].sort();
  }

  async refresh(): Promise<boolean> {
    await this.#options.others.refresh();
    return this.#options.others.isKnown;
  }

  /** @throws BrokerError */
  async ask<R extends BrokerRequest>(
    brokerGroup: string,
    request: R,
    timeoutMs: number,
    signal: AbortSignal = new AbortController().signal,
  ): Promise<AnswerTo<R>> {
    const { clock, gateway, groupId, others } = this.#options;
    if (brokerGroup !== groupId) {
      // A retired group is not among the names, but may still hold locks and know the fate of receipts.
      if (!others.names.includes(brokerGroup) && !gateway.listed?.(brokerGroup)) {
        throw brokerError('noSuchBrokerGroup', { brokerGroup });
      }
      const deadlineAtMonotonicMs = clock.monotonicMs() + timeoutMs;
      return others.ask(brokerGroup, request, { deadlineAtMonotonicMs, signal });
    }
    const call = { remainingMs: timeoutMs, hops: 0, leaderTerm: Term(0), retried: false };
    const reply = await gateway.answer({ ...call, request, group: brokerGroup }, signal);
    if (reply.kind === 'failure') throw errorOfFailure(reply);
    if (reply.kind === 'notLeader') throw brokerError('leaderless');
    return checkedAnswer(request, reply.response);
  }

  /** @throws BrokerError when no group has an answer */
  async askAll<R extends BrokerRequest>(
    request: R,
    timeoutMs: number,
  ): Promise<WholeAnswer<AnswerTo<R>>> {
    const { groups: brokerGroups } = this;
    const [only, ...more] = brokerGroups;
    if (only !== undefined && more.length === 0) {
      return { answer: await this.ask(only, request, timeoutMs), silent: [] };
    }
    const silent: SilentGroup[] = [];
    const answer = await askEvery(
      brokerGroups,
      request,
      (brokerGroup) => this.ask(brokerGroup, request, timeoutMs),
      (brokerGroup, error) => silent.push(silentGroup(brokerGroup, error)),
      // Merging long lists of many groups takes longer than an election timeout.
      (parts, visit) => forEachInSlices(this.#options.clock, parts, visit),
    );
    return { answer, silent };
  }
}
