/** The home view: one sentence on the safety of each broker group. */

import type { VNode } from 'preact';
import type { Checks, Overview, Totals } from '../api.ts';
import type { History } from '../api-cluster.ts';
import { type Live, useAnswer } from '../ask.ts';
import { rateText } from '../format.ts';
import { useWords } from '../language.ts';
import { Answered, Figure, Mark, type Tone } from '../parts.tsx';
import { linkTo } from '../place.ts';
import { Attention } from './attention.tsx';
import { useChecks } from './check-list.tsx';
import { GroupCards, Verdicts } from './group-safety.tsx';
import { GroupTable, LagNote } from './group-table.tsx';
import { LastHour, useHistory } from './last-hour.tsx';
import { Machines } from './machines.tsx';

export function Safety(): VNode {
  const words = useWords();
  const live = useAnswer('overview', {});
  const totals = useAnswer('totals', {});
  const checks = useChecks();
  const history = useHistory({});
  return (
    <>
      <h1 tabIndex={-1}>{words.safety.title}</h1>
      <Answered live={live}>
        {(overview) => (
          <Seen overview={overview} checks={checks} totals={totals} history={history} />
        )}
      </Answered>
    </>
  );
}

function Seen({
  checks,
  history,
  overview,
  totals,
}: {
  readonly overview: Overview;
  readonly checks: Live<Checks>;
  readonly totals: Live<Totals>;
  readonly history: Live<History>;
}): VNode {
  const { safety } = useWords();
  const { groups, machines, nameServers } = overview;
  const messaging = totals.answer?.messaging ?? null;
  const rate = history.error === null ? history.answer?.points.at(-1)?.stored : null;
  return (
    <>
      <div class="summary">
        <Verdicts groups={groups} machines={machines} checks={checks} />
        <Attention
          findings={checks.answer?.open ?? []}
          isLeaderless={groups.every(({ leader }) => leader === null)}
          messaging={messaging}
        />
      </div>
      <div>
        <Answered live={totals} silent={totals.answer?.silent ?? []}>
          {() => messaging !== null && <Figures messaging={messaging} rate={rate ?? null} />}
        </Answered>
      </div>
      <LagNote lagAgeMs={messaging?.lagAgeMs ?? null} />
      <Machines machines={machines} />
      <LastHour live={history} />
      <GroupCards groups={groups} />
      {messaging !== null && (
        <section class="card">
          <h2>{safety.behindTitle}</h2>
          {messaging.behind.length === 0 ? (
            <p class="quiet">{safety.nobodyBehind}</p>
          ) : (
            <GroupTable rows={messaging.behind} nowMs={messaging.atMs} />
          )}
        </section>
      )}
      <p class="quiet">
        {safety.nameServers}:{' '}
        {nameServers.length === 0
          ? safety.noNameServers
          : nameServers.map(({ address, isReachable }) => (
              <span class="name-server" key={address}>
                {isReachable ? (
                  address
                ) : (
                  <Mark tone="warn" text={`${address} ${safety.nameServerAway}`} />
                )}
              </span>
            ))}
      </p>
    </>
  );
}

function Figures({
  messaging,
  rate,
}: {
  readonly messaging: NonNullable<Totals['messaging']>;
  readonly rate: number | null;
}): VNode {
  const words = useWords();
  const { figures } = words.safety;
  const { deadLetterCount, delayedCount, lag, messageCount, openCount } = messaging;
  const warnIf = (count: number): Tone | undefined => (count > 0 ? 'warn' : undefined);
  return (
    <div class="figures">
      <Figure label={figures.messages} value={messageCount} href={linkTo('topics')} />
      <Figure label={figures.rate} value={rate === null ? '–' : rateText(rate, words)} />
      <Figure label={figures.lag} value={lag} href={linkTo('groups')} />
      <Figure label={figures.delayed} value={delayedCount} href={linkTo('waiting')} />
      <Figure
        label={figures.letters}
        value={deadLetterCount}
        href={linkTo('letters')}
        tone={warnIf(deadLetterCount)}
      />
      <Figure
        label={figures.open}
        value={openCount}
        href={linkTo('waiting')}
        tone={warnIf(messaging.parkedCount + messaging.strandedCount)}
      />
    </div>
  );
}
