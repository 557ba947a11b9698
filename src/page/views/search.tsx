/** The message table of a topic, newest first. It always says how much of the topic was searched. */
import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { MessageRow, SearchQuery, SearchStep } from '../api-messages.ts';
import { AskFailed, ask } from '../ask.ts';
import { DownloadMessages } from '../download.tsx';
import { preciseTimeText, sizeText, timeText } from '../format.ts';
import { useWords } from '../language.ts';
import { Answered, type Column, Foreign, Table } from '../parts.tsx';
import { linkTo, type Place } from '../place.ts';
import { type AskStep, coverageOf, fillPage, isFilled, tail } from '../search-pages.ts';
import type { Words } from '../words.ts';

const TAIL_PERIOD_MS = 1_000;

interface Props {
  readonly place: Place;
  readonly query: SearchQuery;
}

/** A hidden tab sends no requests. */
async function pause(): Promise<void> {
  do await new Promise((resolve) => setTimeout(resolve, TAIL_PERIOD_MS));
  while (document.hidden);
}

function useSearch(query: SearchQuery, isLive: boolean) {
  const [answer, setAnswer] = useState<SearchStep | null>(null);
  const [error, setError] = useState<AskFailed | null>(null);
  const [isRunning, setRunning] = useState(true);
  useEffect(() => {
    if (!isRunning) return undefined;
    const leaving = new AbortController();
    // The live tail outlasts an election, and continues where it was.
    const step: AskStep = async (asks) => {
      for (; ; await pause()) {
        try {
          return await ask('rows', asks, leaving.signal);
        } catch (failure) {
          if (!(failure instanceof AskFailed) || leaving.signal.aborted) throw failure;
          setError(failure);
          if (!isLive) throw failure;
        }
      }
    };
    const run = async (): Promise<void> => {
      try {
        for await (const page of isLive
          ? tail(step, query, pause)
          : fillPage(step, query, answer)) {
          setAnswer(page);
          setError(null);
        }
      } catch (failure) {
        if (leaving.signal.aborted) return;
        if (!(failure instanceof AskFailed)) throw failure;
      }
      setRunning(false);
    };
    void run();
    return () => leaving.abort();
  }, [isRunning]);
  return { answer, error, isRunning, toggle: () => setRunning(!isRunning) };
}

function linkWith({ asks }: Place, more: Place['asks']): string {
  return linkTo('messages', '', { ...asks, ...more });
}

export function Search({ place, query }: Props): VNode {
  const words = useWords();
  const { search } = words.messages;
  const isLive = Boolean(place.asks['live']);
  const live = useSearch(query, isLive);
  const further = (
    <button type="button" onClick={live.toggle}>
      {live.isRunning ? search.stop : search.further}
    </button>
  );
  const opened = ({ at }: MessageRow) => linkWith(place, { open: at });
  return (
    <Answered live={live} silent={live.answer?.silent ?? []}>
      {(page) => {
        const rows = query.towards === 'newer' && !isLive ? page.rows.toReversed() : page.rows;
        const tailed = isLive ? { live: '', cursor: page.start } : { live: 'on', cursor: '' };
        return (
          <>
            <div class="results">
              <p role="status">
                {isLive && <span class="lamp" aria-hidden="true" />}
                {isLive ? search.following : summaryOf(query, page, words)}
              </p>
              {!isLive && !isFilled(page) && further}
              <a class="button" href={linkWith(place, { ...tailed, towards: '' })}>
                {isLive ? search.pause : search.live}
              </a>
              {rows.length > 0 && (
                <DownloadMessages queries={rows.map(({ at }) => ({ topic: query.topic, at }))} />
              )}
            </div>
            {rows.length > 0 && (
              <div class="card message-rows">
                <Table
                  label={words.messages.title}
                  columns={columnsOf(words, opened, page.start.includes(','))}
                  rows={rows}
                  keyOf={({ at }) => at}
                />
              </div>
            )}
            {!isLive && <Pages page={page} place={place} query={query} />}
            <p class="note">{search.scope}</p>
          </>
        );
      }}
    </Answered>
  );
}

function summaryOf(query: SearchQuery, page: SearchStep, { messages: { search } }: Words): string {
  const coverage = coverageOf(query, page);
  const reached = search.reached[query.towards ?? 'older'];
  const rest =
    coverage === 'part' ? reached(timeText(page.reachedMs ?? 0)) : search.covered[coverage];
  return search.found(page.rows.length, page.readCount) + rest;
}

function Pages({ page, place, query }: Props & { readonly page: SearchStep }): VNode | null {
  const { search } = useWords().messages;
  const ahead = page.reachedMs === null ? null : page.next;
  const behind = query.cursor ? page.start : null;
  if (ahead === null && behind === null) return null;
  const [newer, older] = query.towards === 'newer' ? [ahead, behind] : [behind, ahead];
  const pageButton = (text: string, towards: string, cursor: string | null) => (
    <button
      type="button"
      disabled={cursor === null}
      onClick={() => location.assign(linkWith(place, { towards, cursor: cursor ?? '' }))}
    >
      {text}
    </button>
  );
  return (
    <nav class="pager steps" aria-label={search.pages}>
      {pageButton(search.newest, '', newer && '')}
      {pageButton(search.newer, 'newer', newer)}
      {pageButton(search.older, '', older)}
      {pageButton(search.oldest, 'newer', older && '')}
    </nav>
  );
}

function columnsOf(
  { messages }: Words,
  linkOf: (row: MessageRow) => string,
  hasBrokerGroups: boolean,
): readonly Column<MessageRow>[] {
  return [
    {
      title: messages.stored,
      cell: (row) => <a href={linkOf(row)}>{preciseTimeText(row.storeTimestampMs)}</a>,
    },
    { title: messages.keys, cell: ({ keys }) => <Foreign text={keys.join(' ')} /> },
    { title: messages.tag, cell: ({ tag }) => <Foreign text={tag ?? ''} /> },
    {
      title: messages.body,
      cell: ({ body: { sizeBytes, text } }) =>
        text === null ? (
          <span class="quiet">{messages.noText(sizeText(sizeBytes))}</span>
        ) : (
          <code>
            <Foreign text={text} />
          </code>
        ),
    },
    {
      title: messages.queue,
      isNumber: true,
      isExtra: true,
      cell: ({ brokerGroup, queueId }) => (hasBrokerGroups ? `${brokerGroup}/${queueId}` : queueId),
    },
    {
      title: messages.offset,
      isNumber: true,
      isExtra: true,
      cell: ({ queueOffset }) => queueOffset,
    },
  ];
}
