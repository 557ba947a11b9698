/** The leader's outlook of retention: one scan for `check`, the metrics, the page and the refusal of a full disk. */
import { joined, verbatim, type Worded, worded } from '../../../../protocol/failures/reasons.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { holderPhrase, wayOutPhrase } from '../../../../protocol/outlook-text.ts';
import { type Holder, OUTLOOK_LISTED_MAX } from '../../../../protocol/requests/outlook.ts';
import { Needs } from '../../../../store/state/features/keeping/needs.ts';
import { LAG_WATCH } from '../../../common/limits/queries.ts';
import { RETENTION } from '../../../common/limits/retention.ts';
import { groupOfRetryTopic, topicOfLiteHome } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import { runInBackground } from '../../core/leader/background.ts';
import { type Handlers, read } from '../../core/leader/handlers.ts';
import type { Poller } from '../activity/merge-members.ts';
import { PacedScan } from '../query/paced-scan.ts';
import { scanOutlook, type WholeOutlook } from './outlook-scan.ts';
import type { RetentionBounds } from './retention.ts';
import { retentionLimitsOf } from './retention-decision.ts';
import { runningMembers } from './unsubscribe.ts';

export class RetentionOutlook {
  readonly #context: GroupContext;
  readonly #scan: PacedScan<WholeOutlook>;
  readonly #pollers: () => readonly Poller[];

  constructor(context: GroupContext, bounds: RetentionBounds, pollers: () => readonly Poller[]) {
    const { clock, state } = context;
    this.#context = context;
    this.#pollers = pollers;
    this.#scan = new PacedScan({
      clock,
      scan: () => this.#steps(bounds, pollers()),
      empty: { expiring: [], holders: [] },
      outdatedMsMax: RETENTION.outlookOutdatedMsMax,
      firstStepCount: RETENTION.outlookFirstStepCount,
      // The version includes the time, because time alone changes the result.
      version: () =>
        `${state.appliedIndex} ${Math.floor(clock.monotonicMs() / LAG_WATCH.ageMsMin)}`,
    });
    context.gate.explainFullDisk(() => this.#holderMessage());
  }

  handlers(): Handlers<'retentionOutlook'> {
    return {
      retentionOutlook: read(async ({ topic }) => {
        const whole = await this.withDropped();
        const isAsked = (each: { readonly topic: string }) => (topic ?? each.topic) === each.topic;
        const [expiring, holders] = [whole.expiring.filter(isAsked), whole.holders.filter(isAsked)];
        return {
          kind: 'retentionOutlook',
          expiring: expiring.slice(0, OUTLOOK_LISTED_MAX),
          expiringCount: expiring.length,
          holders: holders.slice(0, OUTLOOK_LISTED_MAX),
          holderCount: holders.length,
        };
      }),
    };
  }

  latest(): Promise<WholeOutlook> {
    return this.#scan.latest();
  }

  /** Like `latest`, and marks the backlogs in topics that the running members of their group no longer name. */
  async withDropped(): Promise<WholeOutlook> {
    const { consumersOf, state, subscribers, time } = this.#context;
    const whole = await this.latest();
    if (state.featureLevel < LEVEL_OF.unsubscribe) return whole;
    const polling = new Set(this.#pollers().map(({ group }) => group));
    const doubtful = whole.holders.filter(
      ({ group, of, oldestMs, topic }) =>
        of === 'messages' &&
        groupOfRetryTopic(topic) === null &&
        time.nowMs() - oldestMs >= RETENTION.droppedMsMin &&
        (polling.has(group) || consumersOf(group).length > 0) &&
        !subscribers.isClusteringNow(group, topic),
    );
    const dropped = new Set<Holder>();
    const groups = [...new Set(doubtful.map(({ group }) => group))];
    for (const group of groups.slice(0, RETENTION.askedGroupsMax)) {
      const members = await runningMembers(this.#context, this.#pollers, group);
      const named = new Set(members.flatMap(({ topics }) => topics));
      for (const each of named.size === 0 ? [] : doubtful)
        if (each.group === group && !named.has(topicOfLiteHome(each.topic) ?? each.topic))
          dropped.add(each);
    }
    const holders = whole.holders.map((each) =>
      dropped.has(each) ? { ...each, isDropped: true } : each,
    );
    return { ...whole, holders };
  }

  close(): void {
    this.#scan.close();
  }

  #steps(bounds: RetentionBounds, pollers: readonly Poller[]): Generator<void, WholeOutlook> {
    const { consumersOf, settings, state, time } = this.#context;
    const limits = retentionLimitsOf((key) => settings.get(key));
    const polling = new Set(pollers.map(({ group }) => group));
    const hasConsumers = (group: string) => polling.has(group) || consumersOf(group).length > 0;
    return scanOutlook({ state, extent: bounds(), limits, nowMs: time.nowMs(), hasConsumers });
  }

  /** The message is empty if nothing holds back retention. */
  #holderMessage(): Worded {
    if (!new Needs(this.#context.state.tables).keepsAny) return verbatim('');
    runInBackground(async () => void (await this.latest()));
    const holders = this.#scan.known?.holders;
    if (holders === undefined)
      return joined('paragraph', [verbatim(''), worded('checkNamesHolders')]);
    const [first] = holders;
    if (first === undefined) return verbatim('');
    const messages = [
      worded('unconsumedKept', { holder: holderPhrase(first), remedy: wayOutPhrase(first) }),
      ...(first.isOverdue ? [] : [worded('retentionKeepsToo')]),
      ...(holders.length > 1 ? [worded('checkNamesOthers')] : []),
    ];
    return joined('paragraph', [verbatim(''), ...messages]);
  }
}
