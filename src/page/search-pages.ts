/** Fills a page of the message table from bounded search steps, and keeps the live tail current. */
import type { SearchQuery, SearchStep } from './api-messages.ts';

export const PAGE_ROWS = 50;
/** Maximum steps before the user must ask for more. */
const STEPS_MAX = 25;

export type AskStep = (query: SearchQuery) => Promise<SearchStep>;

export function isFilled({ reachedMs, rows }: SearchStep): boolean {
  return reachedMs === null || rows.length >= PAGE_ROWS;
}

/** Yields the sum of the steps so far. @param before an unfinished page to continue */
export async function* fillPage(
  ask: AskStep,
  query: SearchQuery,
  before: SearchStep | null = null,
): AsyncGenerator<SearchStep> {
  let page = before;
  for (let count = 0; count < STEPS_MAX && (page === null || !isFilled(page)); count++) {
    const step: SearchStep = await ask({
      ...query,
      ...(page !== null && { cursor: page.next }),
      count: String(PAGE_ROWS - (page?.rows.length ?? 0)),
    });
    page = page === null ? step : { ...step, ...sumOf(page, step), start: page.start };
    yield page;
  }
}

/**
 * Yields the newest matches after each step, for ever. When more than a page has arrived, it starts again at the newest
 * message, so a busy topic cannot leave it behind.
 */
export async function* tail(
  ask: AskStep,
  query: SearchQuery,
  pause: () => Promise<void>,
): AsyncGenerator<SearchStep> {
  const count = String(PAGE_ROWS);
  for (;;) {
    let page = await ask({ ...query, count, towards: 'older', cursor: '' });
    for (let isBehind = false; ;) {
      yield page;
      if (!isBehind) await pause();
      const step = await ask({ ...query, count, towards: 'newer', cursor: page.start });
      if (step.rows.length >= PAGE_ROWS) break;
      page = {
        ...page,
        ...sumOf({ ...step, rows: step.rows.toReversed() }, page),
        start: step.next,
      };
      isBehind = step.reachedMs !== null;
    }
  }
}

/** A broker group that was silent in any step may have matches that the page lacks. */
function sumOf(first: SearchStep, second: SearchStep) {
  const silent = new Map([...first.silent, ...second.silent].map((each) => [each.group, each]));
  return {
    rows: [...first.rows, ...second.rows].slice(0, PAGE_ROWS),
    readCount: first.readCount + second.readCount,
    silent: [...silent.values()],
  };
}

/** How much of the topic a page covers. Only `all` allows the statement that no message matches. */
export function coverageOf(query: SearchQuery, page: SearchStep) {
  if (page.reachedMs !== null) return 'part';
  if (page.silent.length > 0) return 'silent';
  return query.cursor ? (query.towards ?? 'older') : 'all';
}
