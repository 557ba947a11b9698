/** The home view: one sentence on the safety of each broker group. */

import type { VNode } from 'preact';
import type { NodeRow, Overview, Totals } from '../api.ts';
import type { History } from '../api-cluster.ts';
import { type Live, useAnswer } from '../ask.ts';
import { rateText, timeText } from '../format.ts';
import { useWords } from '../language.ts';
import { Answered, Figure, Mark, Rest, Said, type Tone } from '../parts.tsx';
import { linkTo } from '../place.ts';
import { Attention } from './attention.tsx';
import { GroupCards, Verdicts } from './group-safety.tsx';
import { GroupTable, LagNote } from './group-table.tsx';
import { LastHour, useHistory } from './last-hour.tsx';
import { Machines } from './machines.tsx';

/** Nodes that a warning names. */
const WARNED_MAX = 6;

export function Safety(): VNode {
  const words = useWords();
  const live = useAnswer('overview', {});
  const totals = useAnswer('totals', {});
  const history = useHistory({});
  return (
    <>
      <h1 tabIndex={-1}>{words.safety.title}</h1>
      <Answered live={live}>
        {(overview) => <Seen overview={overview} totals={totals} history={history} />}
      </Answered>
    </>
  );
}

function Seen({
  history,
  overview,
  totals,
}: {
  readonly overview: Overview;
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
        <Verdicts groups={groups} machines={machines} />
        <Attention brokerGroups={groups} machines={machines} messaging={messaging} />
      </div>
      <div>
        <Answered live={totals} silent={totals.answer?.silent ?? []}>
          {() => messaging !== null && <Figures messaging={messaging} rate={rate ?? null} />}
        </Answered>
      </div>
      <LagNote lagAgeMs={messaging?.lagAgeMs ?? null} />
      <SecurityWarnings nodes={groups.flatMap(({ nodes }) => nodes)} />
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

function SecurityWarnings({ nodes }: { readonly nodes: readonly NodeRow[] }): VNode {
  const { security } = useWords();
  const open = nodes.filter(({ exposure }) => exposure !== null);
  const ending = nodes.filter(({ certificateEndsAtMs }) => certificateEndsAtMs !== null);
  return (
    <>
      {open.length > 0 && (
        <div class="notice warn">
          <span class="strong">{security.open}</span> {security.remedy}
          {open.slice(0, WARNED_MAX).map(({ exposure, exposureReason, nodeId, raft }) => (
            <span class="detail" key={raft}>
              {nodeId}: <Said text={exposure ?? ''} reason={exposureReason} />
            </span>
          ))}
          <Rest count={open.length} shown={WARNED_MAX} />
        </div>
      )}
      {ending.slice(0, WARNED_MAX).map(
        ({ certificateEndsAtMs: atMs, nodeId, raft }) =>
          atMs !== null && (
            <p class="notice warn" key={raft}>
              {security.expiring(nodeId, timeText(atMs))}
            </p>
          ),
      )}
      <Rest count={ending.length} shown={WARNED_MAX} />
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
