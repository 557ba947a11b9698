/** The leader keeps the recorded beginnings of the coming days equal to those of the setting `time-zone`. */

import { DAY_MS } from '../../../../base/durations.ts';
import { dayLeadsIn, isTimeZone } from '../../../../base/time-zone.ts';
import { PeriodicTask } from '../../../../io/periodic-task.ts';
import { ACCOUNT_LIMITS } from '../../../../protocol/requests/account.ts';
import { type DayRule, UTC_DAYS } from '../../../../store/state/tables/account/forms.ts';
import type { GroupContext, LeaderTask } from '../../core/context.ts';
import { runInBackground } from '../../core/leader/background.ts';

/**
 * Day boundaries are recorded this far ahead. After a longer time without a leader, a day may begin at the wrong hour.
 */
const AHEAD_DAY_COUNT = 60;
const PERIOD_MS = 10 * 60_000;

export class DayReconciler implements LeaderTask {
  readonly #context: GroupContext;
  readonly #checks: PeriodicTask;

  constructor(context: GroupContext) {
    this.#context = context;
    this.#checks = new PeriodicTask(context.clock, () => {
      this.#check();
      return PERIOD_MS;
    });
    context.state.watch((changes) => {
      if (changes?.some(({ kind }) => kind === 'setting')) this.#checks.wake();
    });
  }

  start(): void {
    this.#checks.start(0);
  }

  stop(): void {
    this.#checks.stop();
  }

  #check(): void {
    const { proposer, settings, state, time } = this.#context;
    const { calendar } = state.tables;
    const timeZone = settings.get('time-zone');
    const isUtc = timeZone === UTC_DAYS.timeZone && calendar.rules.length === 0;
    // An older runtime may not know a zone that another leader has accepted.
    if (isUtc || !isTimeZone(timeZone)) return;
    const today = calendar.todayAt(time.nowMs());
    const coming = comingRules(timeZone, today, calendar.ruleOf(today));
    const textOf = (rules: readonly DayRule[]) =>
      rules.map((each) => `${each.fromDay} ${each.startMs} ${each.timeZone}`).join();
    if (textOf(coming) === textOf(calendar.rules.filter(({ fromDay }) => fromDay > today))) return;
    const oldest = calendar.ruleOf(today - ACCOUNT_LIMITS.keptDayCount).fromDay;
    const past = calendar.rules.filter(({ fromDay }) => fromDay >= oldest && fromDay <= today);
    const command = { kind: 'dayRulesPut', rules: [...past, ...coming] } as const;
    runInBackground(
      async () => void (await proposer.proposeCommand(proposer.requireTerm(), command)),
    );
  }
}

function comingRules(timeZone: string, today: number, inForce: DayRule): readonly DayRule[] {
  const leadOf = dayLeadsIn(timeZone);
  const rules: DayRule[] = [];
  for (let fromDay = today + 1; fromDay <= today + AHEAD_DAY_COUNT; fromDay++) {
    const [last, startMs] = [rules.at(-1) ?? inForce, DAY_MS - leadOf(fromDay)];
    if (last.startMs !== startMs || last.timeZone !== timeZone)
      rules.push({ fromDay, startMs, timeZone });
  }
  return rules;
}
