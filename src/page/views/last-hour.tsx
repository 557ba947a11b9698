/** Rates and lag of the last hour, from the nodes' samples. */
import type { VNode } from 'preact';
import type { History, Subject } from '../api-cluster.ts';
import { type Live, useAnswer } from '../ask.ts';
import { Chart, type Series } from '../chart.tsx';
import { useWords } from '../language.ts';
import { Answered } from '../parts.tsx';

/** A third of the time between two samples. */
const PERIOD_MS = 5_000;

export function useHistory(subject: Subject): Live<History> {
  return useAnswer('history', subject, PERIOD_MS);
}

/** @param rates the series to draw; a consumer group has no `stored` rate */
export function LastHour({
  live,
  rates = ['stored', 'delivered'],
}: {
  readonly live: Live<History>;
  readonly rates?: readonly Series[];
}): VNode {
  const { history } = useWords();
  return (
    <div>
      <Answered live={live} silent={live.answer?.silent ?? []}>
        {({ points }) =>
          points.length < 2 ? (
            <section class="card">
              <h2>{history.lagTitle}</h2>
              <p class="quiet">{history.early}</p>
            </section>
          ) : (
            <>
              <div class="beside">
                <Chart label={history.rates} points={points} series={rates} />
                <Chart label={history.lagTitle} points={points} series={['lag']} />
              </div>
              {points.some(
                (point) => point.lag === null || rates.some((name) => point[name] === null),
              ) && <p class="note gaps">{history.gaps}</p>}
            </>
          )
        }
      </Answered>
    </div>
  );
}
