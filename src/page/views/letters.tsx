/** Dead letters of a group, and their replay. */
import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { ReplayOutcome } from '../../protocol/broker-api.ts';
import { Confirmation, useAct } from '../act.tsx';
import type { LetterPage, LetterView } from '../api.ts';
import { useAnswer } from '../ask.ts';
import { countText, newId } from '../format.ts';
import { useWords } from '../language.ts';
import { Answered, Empty, Foreign, Mark, NameLink, Pager, Table, Time } from '../parts.tsx';
import { linkTo, type Place, stayWith } from '../place.ts';
import type { Words } from '../words.ts';
import { SharedLetters } from './group-table.tsx';
import { Body } from './message-card.tsx';

export function Letters({ place }: { readonly place: Place }): VNode {
  const words = useWords();
  const { letters } = words;
  const live = useAnswer('groups', {
    sort: 'letters',
    withLetters: 'yes',
    from: place.asks['from'] ?? '0',
  });
  return (
    <>
      <h1 tabIndex={-1}>{letters.title}</h1>
      <p class="intro">{letters.intro}</p>
      <Answered live={live} silent={live.answer?.silent ?? []}>
        {({ rows }) => {
          if (rows.length === 0) return <Empty>{letters.none}</Empty>;
          return (
            <Table
              label={letters.choose}
              rows={rows}
              keyOf={({ group: consumerGroup }) => consumerGroup}
              columns={[
                {
                  title: words.groups.group,
                  cell: ({ group: consumerGroup }) => (
                    <NameLink view="letters" name={consumerGroup} />
                  ),
                },
                {
                  title: letters.title,
                  isNumber: true,
                  cell: (row) => (
                    <>
                      {countText(row.deadLetters?.messageCount ?? 0, words)}
                      <SharedLetters row={row} />
                    </>
                  ),
                },
                {
                  title: letters.replayed,
                  isNumber: true,
                  cell: ({ deadLetters }) => countText(deadLetters?.replayedCount ?? 0, words),
                },
                {
                  title: letters.last,
                  isExtra: true,
                  cell: ({ deadLetters }) => <Time atMs={deadLetters?.lastAtMs ?? 0} />,
                },
              ]}
            />
          );
        }}
      </Answered>
      {live.answer !== null && <Pager page={live.answer} place={place} />}
    </>
  );
}

export function LettersOf({ place }: { readonly place: Place }): VNode {
  const { letters } = useWords();
  const { asks, name: consumerGroup } = place;
  const live = useAnswer('letters', { ...asks, group: consumerGroup });
  return (
    <>
      <p class="back">
        <a href={linkTo('letters')}>{letters.title}</a>
      </p>
      <h1 tabIndex={-1}>
        <Foreign text={consumerGroup} />
      </h1>
      <Answered live={live} silent={live.answer?.silent ?? []}>
        {(page) => (
          <Page key={JSON.stringify(asks)} group={consumerGroup} page={page} place={place} />
        )}
      </Answered>
    </>
  );
}

interface PageProps {
  readonly group: string;
  readonly page: LetterPage;
  readonly place: Place;
}

function Page({ group: consumerGroup, page, place }: PageProps): VNode {
  const { letters: words } = useWords();
  const { mayChange } = useAct();
  const [ticked, setChosen] = useState<ReadonlySet<string>>(new Set());
  const { before, brokerGroup, brokerGroups, letters } = page;
  // Only what the operator can see is replayed. Newer letters may have pushed others off the page.
  const open = letters.filter(isOpen).map(keyOf);
  const chosen = new Set(open.filter((key) => ticked.has(key)));
  const goEarlier = (): void => stayWith(place, { before: String(before) });
  // Other consumer groups have filled this part of a shared topic.
  const isSearching = letters.length === 0 && before !== null;
  useEffect(() => void (isSearching && goEarlier()), [isSearching, before]);
  const toggle = (key: string): void => {
    const next = new Set(chosen);
    if (!next.delete(key)) next.add(key);
    setChosen(next);
  };
  return (
    <>
      {brokerGroups.length > 1 && (
        <GroupChoice chosen={brokerGroup} groups={brokerGroups} place={place} />
      )}
      {mayChange && letters.length > 0 && (
        <Replay chosen={chosen} group={consumerGroup} open={open} onChoose={setChosen} />
      )}
      {letters.length === 0 ? (
        <Empty>
          {isSearching
            ? words.searching
            : place.asks['before'] || page.silent.length > 0
              ? words.noMore
              : words.noneHere}
        </Empty>
      ) : (
        <div class="card entries">
          {letters.map((letter) => (
            <Letter
              key={keyOf(letter)}
              isChosen={chosen.has(keyOf(letter))}
              letter={letter}
              onToggle={mayChange ? () => toggle(keyOf(letter)) : null}
            />
          ))}
        </div>
      )}
      <div class="buttons start">
        {Boolean(place.asks['before']) && (
          <button type="button" onClick={() => stayWith(place, { before: '' })}>
            {words.newest}
          </button>
        )}
        {before !== null && (
          <button type="button" onClick={goEarlier}>
            {words.earlier}
          </button>
        )}
      </div>
    </>
  );
}

function isOpen({ isHolding, replayedAtMs }: LetterView): boolean {
  return replayedAtMs === null || isHolding;
}

function keyOf({ brokerGroup, letterOffset }: LetterView): string {
  return `${brokerGroup}:${letterOffset}`;
}

function offsetsByGroup(keys: ReadonlySet<string>): ReadonlyMap<string, number[]> {
  const byGroup = new Map<string, number[]>();
  for (const [brokerGroup = '', offset] of [...keys].map((key) => key.split(':'))) {
    byGroup.set(
      brokerGroup,
      [...(byGroup.get(brokerGroup) ?? []), Number(offset)].sort((a, b) => a - b),
    );
  }
  return byGroup;
}

interface Run {
  readonly runId: string;
  readonly keys: ReadonlySet<string>;
  readonly isDiscard: boolean;
}

interface Done {
  readonly outcomes: readonly ReplayOutcome[];
  readonly isDiscard: boolean;
}

/** Keeps the run id until an answer arrives, so that a retry replays nothing twice. */
function Replay({
  chosen,
  group: consumerGroup,
  onChoose,
  open,
}: {
  readonly chosen: ReadonlySet<string>;
  readonly group: string;
  /** The letters that were not replayed. */
  readonly open: readonly string[];
  readonly onChoose: (chosen: ReadonlySet<string>) => void;
}): VNode {
  const { letters: words } = useWords();
  const act = useAct();
  const [run, setRun] = useState<Run | null>(null);
  const [done, setDone] = useState<Done | null>(null);
  const replay = async ({ keys, ...how }: Run): Promise<void> => {
    const all: ReplayOutcome[] = [];
    for (const [brokerGroup, offsets] of offsetsByGroup(keys)) {
      const order = { group: consumerGroup, brokerGroup, offsets, ...how };
      const answer = await act.make('replay', order);
      if (answer === null) return;
      all.push(...answer.outcomes);
    }
    setDone({ outcomes: all, isDiscard: how.isDiscard });
    onChoose(new Set());
    setRun(null);
  };
  const begin = (isDiscard: boolean) => () => setRun({ runId: newId(), keys: chosen, isDiscard });
  return (
    <>
      {done !== null && <Outcomes {...done} />}
      <div class="buttons start">
        <button type="button" disabled={open.length === 0} onClick={() => onChoose(new Set(open))}>
          {words.selectAll}
        </button>
        <button type="button" class="primary" disabled={chosen.size === 0} onClick={begin(false)}>
          {words.replay(chosen.size)}
        </button>
        <button type="button" disabled={chosen.size === 0} onClick={begin(true)}>
          {words.discard(chosen.size)}
        </button>
      </div>
      {run !== null && (
        <Confirmation
          title={words[run.isDiscard ? 'discard' : 'replay'](run.keys.size)}
          act={act}
          run={run.isDiscard ? words.runDiscard : words.run}
          isDanger={run.isDiscard}
          onRun={() => void replay(run)}
          onClose={() => setRun(null)}
        >
          <p>{run.isDiscard ? words.discardPlan : words.plan(run.keys.size, consumerGroup)}</p>
        </Confirmation>
      )}
    </>
  );
}

/** Narrows the list to one broker group. */
function GroupChoice({
  chosen,
  groups: brokerGroups,
  place,
}: {
  readonly chosen: string;
  readonly groups: readonly string[];
  readonly place: Place;
}): VNode {
  const { topics } = useWords();
  return (
    <form class="finder">
      <label>
        {topics.brokerGroup}
        <select
          value={chosen}
          onChange={(event) =>
            stayWith(place, { brokerGroup: event.currentTarget.value, before: '' })
          }
        >
          <option value="">{topics.allBrokerGroups}</option>
          {brokerGroups.map((name) => (
            <option key={name}>{name}</option>
          ))}
        </select>
      </label>
    </form>
  );
}

function Outcomes({ isDiscard, outcomes }: Done): VNode {
  const { letters } = useWords();
  const kinds = [...new Set(outcomes)];
  const isWhole = kinds.every((kind) => kind !== 'gone' && kind !== 'originalGone');
  const texts = kinds.map((kind) =>
    (isDiscard && kind === 'replayed' ? letters.discardedCount : letters.outcomes[kind])(
      outcomes.filter((each) => each === kind).length,
    ),
  );
  return (
    <p class={`notice ${isWhole ? 'good' : 'warn'}`} role="status">
      {texts.join(', ')}
    </p>
  );
}

function Letter({
  isChosen,
  letter,
  onToggle,
}: {
  readonly isChosen: boolean;
  readonly letter: LetterView;
  /** null for a read-only session. */
  readonly onToggle: (() => void) | null;
}): VNode {
  const words = useWords();
  const { body, death, diedAtMs, keys, messageId, replayedAtMs, topic } = letter;
  const name = keys.length === 0 ? messageId : keys.join(' ');
  return (
    <article>
      <header>
        {onToggle !== null && (
          <input
            type="checkbox"
            checked={isChosen}
            disabled={!isOpen(letter)}
            aria-label={words.letters.select(name)}
            onChange={onToggle}
          />
        )}
        <h2>
          <a href={linkTo('messages', '', { id: messageId })}>
            <Foreign text={name} />
          </a>{' '}
          <span class="quiet">
            <Foreign text={topic} />
          </span>
        </h2>
        <Time atMs={diedAtMs} />
      </header>
      <p>
        {death !== null && <Foreign text={deathText(death, words)} />}
        {replayedAtMs !== null && (
          <span class="good-text">
            {' '}
            {letter.isDiscarded ? words.letters.discarded : words.letters.replayed}:{' '}
            <Time atMs={replayedAtMs} />
          </span>
        )}{' '}
        {letter.isHolding && <Mark tone="warn" text={words.letters.holding} />}
      </p>
      <Body body={body} isCompact />
    </article>
  );
}

function deathText(death: NonNullable<LetterView['death']>, { letters }: Words): string {
  const { attempts, clientId, error, reason } = death;
  const why =
    error === undefined ? letters.reasons[reason] : `${letters.reasons[reason]} (${error})`;
  return letters.death(why, attempts, clientId);
}
