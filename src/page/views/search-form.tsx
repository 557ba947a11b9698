/** The filters of the message table. The URL holds them, with times in UTC, so a link shows everyone the same search. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { parseTime } from '../../base/quantities.ts';
import { restOfNamedMs } from '../../base/range-end.ts';
import type { SearchQuery } from '../api-messages.ts';
import { useAnswer } from '../ask.ts';
import { TextField } from '../fields.tsx';
import { preciseTimeText } from '../format.ts';
import { useWords } from '../language.ts';
import type { Place } from '../place.ts';
import { typedTimeMs } from '../typed-time.ts';

const TOPICS_PERIOD_MS = 30_000;

type Filters = ReturnType<typeof filtersOf>;

export function filtersOf({ asks }: Place) {
  const { topic = '', from = '', to = '', key = '', tag = '', text = '', sql = '' } = asks;
  return { topic, from, to, key, tag, text, sql };
}

/** null: a time in the URL is not a date. */
export function queryOf(place: Place): SearchQuery | null {
  const { from, to, ...filters } = filtersOf(place);
  const { cursor = '', towards } = place.asks;
  const [fromMs, toMs] = [parseTime(from), parseTime(to)];
  if ((from !== '' && fromMs === null) || (to !== '' && toMs === null)) return null;
  return {
    ...filters,
    ...(fromMs !== null && { fromMs: String(fromMs) }),
    ...(toMs !== null && { toMs: String(toMs + restOfNamedMs(to)) }),
    cursor,
    towards: towards === 'newer' ? towards : 'older',
  };
}

/** Leaves out the milliseconds that `utcText` would add again. */
function localText(text: string, isEnd = false): string {
  const atMs = parseTime(text);
  if (atMs === null) return text;
  return isEnd
    ? preciseTimeText(atMs + restOfNamedMs(text)).replace(/( 23:59:59)?\.999$/, '')
    : preciseTimeText(atMs).replace(/( 00:00:00)?\.000$/, '');
}

/** Empty stays empty; null: not a time. */
function utcText(text: string, isEnd = false): string | null {
  if (text.trim() === '') return '';
  const atMs = typedTimeMs(text, Math.floor(Date.now() / 1_000) * 1_000, isEnd);
  return atMs === null ? null : new Date(atMs).toISOString();
}

export function SearchForm({
  filters,
  onSearch,
}: {
  readonly filters: Filters;
  readonly onSearch: (filters: Filters) => void;
}): VNode {
  const { common, messages } = useWords();
  const [typed, setTyped] = useState({
    ...filters,
    from: localText(filters.from),
    to: localText(filters.to, true),
  });
  const topics = useAnswer('topics', { find: typed.topic }, TOPICS_PERIOD_MS);
  const [from, to] = [utcText(typed.from), utcText(typed.to, true)];
  const submit = (event: Event): void => {
    event.preventDefault();
    if (from === null || to === null) return;
    const [topic, key, sql] = [typed.topic.trim(), typed.key.trim(), typed.sql.trim()];
    onSearch({ ...typed, topic, key, sql, from, to });
  };
  const field = (name: keyof Filters) => ({
    label: messages.filters[name],
    value: typed[name],
    onChange: (value: string) => setTyped((before) => ({ ...before, [name]: value })),
  });
  const order = from && to && to < from ? messages.endsEarly : '';
  return (
    <form class="card filters" onSubmit={submit}>
      <TextField {...field('topic')} list="topic-names" isRequired />
      <TextField {...field('key')} />
      <TextField
        {...field('from')}
        example={common.timeExample}
        problem={from === null ? common.timeForms : ''}
      />
      <TextField
        {...field('to')}
        example={messages.now}
        problem={to === null ? common.timeForms : order}
      />
      <TextField {...field('tag')} example="paid || refunded" />
      <TextField {...field('text')} />
      <div>
        <TextField {...field('sql')} example="amount > 100 AND region = 'eu'" />
        <button type="submit" class="primary">
          {messages.search.button}
        </button>
      </div>
      <datalist id="topic-names">
        {topics.answer?.rows.map(({ topic }) => (
          <option key={topic} value={topic} />
        ))}
      </datalist>
    </form>
  );
}
