/** The account of a topic: what became of its messages in each consumer group. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { GroupAccount, GroupCounts, TopicCounts } from '../../protocol/requests/account.ts';
import type { Questions } from '../api.ts';
import { ask, useAnswer } from '../ask.ts';
import { Download } from '../download.tsx';
import { TextField } from '../fields.tsx';
import { countText } from '../format.ts';
import { useWords } from '../language.ts';
import { Answered, type Column, Facts, Head, Mark, NameLink, Table } from '../parts.tsx';
import { type Place, stayWith } from '../place.ts';
import type { Words } from '../words.ts';
import { Attention } from './attention.tsx';
import { Losses } from './losses.tsx';

type Account = Questions['account']['answer'];
type Term = keyof Words['accounting']['terms'];

const PERIOD_MS = 5_000;
const ENDS = ['dead', 'filteredOut', 'skipped', 'purged', 'expired'] as const;
/** The outcomes of messages that the group never consumed. */
const UNCONSUMED: readonly Term[] = ['dead', 'skipped', 'purged', 'expired'];
/** The other counts of a topic are totals, whose movement in a day is a difference. */
const TOPIC_BALANCES: readonly string[] = ['retained', 'delayed', 'undecided'];

export function Accounting({ place }: { readonly place: Place }): VNode {
  const { accounting } = useWords();
  const { name: topic } = place;
  const { after = '', day = '', group = '' } = place.asks;
  const asked = { topic, ...(day !== '' && { day }), ...(group !== '' && { group }) };
  const stem = [topic, group, day].filter(Boolean).join('-');
  const csvOf = async (asks: Questions['accountFile']['asks']) => [
    (await ask('accountFile', asks)).csv,
  ];
  const key = JSON.stringify([asked, after]);
  return (
    <>
      <p class="back">
        <NameLink view="topics" name={topic} />
      </p>
      <Head title={accounting.title(topic)}>
        <Download text={accounting.download} name={`${stem}.csv`} read={() => csvOf(asked)} />
        <Download
          text={accounting.downloadLosses}
          name={`${stem}-losses.csv`}
          read={() => csvOf({ ...asked, losses: '1' })}
        />
      </Head>
      <Attention subject={{ topic }} />
      <Choice key={`choice ${key}`} place={place} />
      <Counts key={key} asks={{ ...asked, ...(after !== '' && { after }) }} place={place} />
      <Losses key={`losses ${key}`} asks={asked} />
    </>
  );
}

function Choice({ place }: { readonly place: Place }): VNode {
  const { accounting, topics } = useWords();
  const [day, setDay] = useState(place.asks['day'] ?? '');
  const [group, setGroup] = useState(place.asks['group'] ?? '');
  const submit = (event: Event): void => {
    event.preventDefault();
    stayWith(place, { day, group: group.trim(), after: '' });
  };
  return (
    <form class="finder" onSubmit={submit}>
      <TextField label={topics.optional(accounting.group)} value={group} onChange={setGroup} />
      <label>
        {accounting.day}
        <input type="date" value={day} onInput={(event) => setDay(event.currentTarget.value)} />
      </label>
      <button type="submit">{accounting.show}</button>
    </form>
  );
}

function Counts({
  asks,
  place,
}: {
  readonly asks: Questions['account']['asks'];
  readonly place: Place;
}): VNode {
  const words = useWords();
  const { accounting, common, topics } = words;
  const live = useAnswer('account', asks, PERIOD_MS);
  const pageButton = (after: string, text: string): VNode => (
    <button type="button" onClick={() => stayWith(place, { after })}>
      {text}
    </button>
  );
  return (
    <div>
      <Answered live={live} silent={live.answer?.silent ?? []}>
        {(account) => (
          <>
            <Verdict account={account} day={asks.day} isLater={asks.after !== undefined} />
            <section class="card books">
              <h2>{topics.consumers}</h2>
              {account.groups.length === 0 ? (
                <p class="quiet">{topics.noConsumers}</p>
              ) : (
                <Table
                  label={topics.consumers}
                  columns={groupColumns(words, account.day !== null)}
                  rows={account.groups}
                  keyOf={({ group }) => group}
                />
              )}
              <p class="note">
                {account.day === null ? accounting.equation : accounting.dayEquation}
              </p>
              {(account.hasMore || asks.after !== undefined) && (
                <div class="buttons">
                  {asks.after !== undefined && pageButton('', accounting.first)}
                  {account.hasMore && pageButton(account.groups.at(-1)?.group ?? '', common.later)}
                </div>
              )}
            </section>
          </>
        )}
      </Answered>
    </div>
  );
}

function Verdict({
  account,
  day,
  isLater,
}: {
  readonly account: Account;
  readonly day: string | undefined;
  /** Earlier consumer groups are on other pages. */
  readonly isLater: boolean;
}): VNode {
  const words = useWords();
  const { accounting } = words;
  const { balanced, counts, hasMore, notes, opening, positions, retired, silent } = account;
  const { lost = [] } = account;
  const isWhole = silent.length + retired.length + lost.length === 0 && !hasMore && !isLater;
  const tone = !balanced ? 'bad' : isWhole ? 'good' : 'warn';
  const where = positions.map(({ brokerGroup, logIndex }) =>
    accounting.position(brokerGroup, logIndex),
  );
  // The words have the same keys as the counts.
  const terms = Object.keys(accounting.topicTerms) as (keyof TopicCounts)[];
  const facts = terms.flatMap((term) => {
    const count = counts[term] - (TOPIC_BALANCES.includes(term) ? 0 : (opening?.[term] ?? 0));
    const isRare = ['before', 'discarded', 'repeats', 'conflicts'].includes(term);
    return isRare && count === 0
      ? []
      : [[accounting.topicTerms[term], countText(count, words)] as const];
  });
  return (
    <section class={`card safety ${tone}`}>
      <p class="sentence" role="status">
        <span class="lamp" aria-hidden="true" />
        {{ bad: accounting.unbalanced, warn: accounting.partial, good: accounting.balanced }[tone]}
      </p>
      <p class="why">
        {day === undefined
          ? accounting.ofAll
          : accounting.ofDay(`${day} (${account.timeZone ?? 'UTC'})`)}{' '}
        {notes.map((note) => accounting.topicNotes[note]).join(' ')}
      </p>
      {retired.length > 0 && <p class="notice warn">{accounting.retired(retired.join(', '))}</p>}
      {lost.length > 0 && <p class="notice warn">{accounting.lost(lost.join(', '))}</p>}
      <Facts facts={facts} />
      <p class="note">{where.join(' · ')}</p>
    </section>
  );
}

function countOf({ counts, opening }: GroupAccount, term: Term | keyof GroupCounts): number {
  if (term === 'opening') return opening === null ? 0 : opening.waiting + opening.inFlight;
  if (term === 'closing') return counts.waiting + counts.inFlight;
  return counts[term] - (opening?.[term] ?? 0);
}

function groupColumns(words: Words, isDay: boolean): readonly Column<GroupAccount>[] {
  const { accounting, groups } = words;
  const terms: readonly Term[] = isDay
    ? ['opening', 'stored', 'acknowledged', ...ENDS, 'closing']
    : ['stored', 'acknowledged', 'waiting', 'inFlight', ...ENDS];
  return [
    { title: groups.group, cell: (row) => <GroupCell row={row} terms={terms} /> },
    ...terms.map((term) => ({
      title: accounting.terms[term],
      isNumber: true,
      isExtra: term !== 'stored',
      cell: (row: GroupAccount) => {
        const count = countOf(row, term);
        const look = count === 0 ? 'quiet' : UNCONSUMED.includes(term) ? 'mark warn strong' : '';
        return <span class={look}>{countText(count, words)}</span>;
      },
    })),
  ];
}

function GroupCell({
  row,
  terms,
}: {
  readonly row: GroupAccount;
  readonly terms: readonly Term[];
}) {
  const words = useWords();
  const { accounting } = words;
  // The words have the same keys as the counts.
  const names = Object.keys(accounting.remarks) as (keyof Words['accounting']['remarks'])[];
  const remarks = [
    ...row.notes.map((note) => accounting.groupNotes[note]),
    ...names.flatMap((name) =>
      countOf(row, name) === 0 ? [] : accounting.remarks[name](countOf(row, name)),
    ),
  ];
  const others = terms.filter((term) => term !== 'stored' && countOf(row, term) !== 0);
  return (
    <>
      <NameLink view="groups" name={row.group} />{' '}
      {!row.balanced && <Mark tone="bad" text={accounting.offBalance} />}
      {others.map((term) => (
        <span class="detail instead" key={term}>
          {accounting.terms[term]} {countText(countOf(row, term), words)}
        </span>
      ))}
      {remarks.map((remark) => (
        <span class="detail" key={remark}>
          {remark}
        </span>
      ))}
    </>
  );
}
