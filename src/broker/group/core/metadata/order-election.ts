/**
 * Chooses the order home of a spread topic: the one broker group that stores its ordered messages (ADR-10). Nodes route
 * by what they have heard, so two groups can be offered a first ordered message at the same time.
 *
 * Invariant: of two groups that stand here, at most one wins. A leader stands, asks the leader of every other group, and
 * proposes only if none has ordered messages and none has asked it meanwhile. A leader that is asked answers after its own
 * proposals are applied. Both may lose; their sends then come again.
 */
import { mapBounded } from '../../../../base/map-bounded.ts';
import { GROUPS_AT_ONCE_MAX } from '../../../../client/limits.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { worded } from '../../../../protocol/failures/reasons.ts';
import { orderedElsewhere } from '../../../../protocol/stored-elsewhere.ts';
import { isFixed } from '../../../../protocol/topic-layout.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import type { BrokerGroups } from '../../../common/broker-groups.ts';
import { MOVED_SENDS } from '../../../common/limits/produce.ts';
import { isReservedKind, liteHomeOf } from '../../../common/names.ts';

export interface OrderElectionOptions {
  readonly groupId: string;
  readonly state: DerivedState;
  readonly brokerGroups: () => BrokerGroups;
}

interface Candidacy {
  readonly topic: string;
  isWithdrawn: boolean;
  proposal: Promise<boolean> | null;
}

/** Whether this broker group has the topic's lite topics or, unless the topic is fixed, its message groups. */
export function hasOrderHere(state: DerivedState, topic: string): boolean {
  if (state.topic(liteHomeOf(topic)) !== null) return true;
  return !isFixed(state.layout(topic)) && state.orderedQueueCount(topic) !== null;
}

export class OrderElection {
  readonly #options: OrderElectionOptions;
  /** A topic has at most two candidacies: `Metadata` runs one creation for message groups and one for lite topics. */
  readonly #candidacies = new Set<Candidacy>();

  constructor(options: OrderElectionOptions) {
    this.#options = options;
  }

  /** Whether another broker group could be the topic's order home. A fixed topic has one for its lite topics only. */
  #isOpen(topic: string, isLite: boolean): boolean {
    const { state } = this.#options;
    if (isReservedKind(topic) || (!isLite && isFixed(state.layout(topic)))) return false;
    return !hasOrderHere(state, topic) && this.#rivals().length > 0;
  }

  /**
   * @param propose writes the command that makes this group the order home
   * @throws BrokerError with the group to try next, if it is known
   */
  async stand(topic: string, propose: () => Promise<boolean>, isLite = false): Promise<boolean> {
    if (!this.#isOpen(topic, isLite)) return propose();
    const candidacy: Candidacy = { topic, isWithdrawn: false, proposal: null };
    this.#candidacies.add(candidacy);
    try {
      const rivals = this.#rivals();
      const answers = await mapBounded(rivals, GROUPS_AT_ONCE_MAX, (each) =>
        this.#ask(each, topic),
      );
      const home = rivals.find((_, at) => answers[at]);
      if (home !== undefined || candidacy.isWithdrawn) throw orderedElsewhere(topic, home ?? '');
      candidacy.proposal = propose();
      return await candidacy.proposal;
    } finally {
      this.#candidacies.delete(candidacy);
    }
  }

  /**
   * Withdraws this group's candidacies, because another broker group stands.
   * @returns whether this broker group is the order home
   */
  async concede(topic: string): Promise<boolean> {
    const own = [...this.#candidacies].filter((each) => each.topic === topic);
    for (const candidacy of own) candidacy.isWithdrawn = true;
    // `stand` handles the outcomes of the proposals. If the leadership is lost, no majority confirms this answer.
    await Promise.allSettled(own.map(({ proposal }) => proposal));
    return hasOrderHere(this.#options.state, topic);
  }

  #rivals(): readonly string[] {
    const { brokerGroups, groupId, state } = this.#options;
    const isRetired = (name: string) => (state.listedGroup(name)?.heir ?? '') !== '';
    return brokerGroups().groups.filter((name) => name !== groupId && !isRetired(name));
  }

  async #ask(brokerGroup: string, topic: string): Promise<boolean> {
    const groups = this.#options.brokerGroups();
    try {
      const request = { kind: 'orderConcede', topic } as const;
      return (await groups.ask(brokerGroup, request, MOVED_SENDS.questionMs)).isOrderHome;
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      const condition = worded('groupAnswers', { brokerGroup });
      throw brokerError('orderHomeUnknown', { topic, condition });
    }
  }
}
