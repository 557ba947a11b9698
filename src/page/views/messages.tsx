/** Messages by id or key, or as the table of a topic. Viewing a message does not consume it. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { FoundView } from '../api.ts';
import type { FoundQuery } from '../api-messages.ts';
import { useAnswer } from '../ask.ts';
import { DownloadMessages } from '../download.tsx';
import { useWords } from '../language.ts';
import { Answered, Dialog, Empty, Head } from '../parts.tsx';
import { linkTo, type Place, stayWith } from '../place.ts';
import { MessageCard, placeOf } from './message-card.tsx';
import { Search } from './search.tsx';
import { filtersOf, queryOf, SearchForm } from './search-form.tsx';

/** The messages rarely change, but their delivery state does. */
const PERIOD_MS = 5_000;
/** How many results load their history automatically. Two, because a dead letter is found with its original. */
const TRACED_MAX = 2;

export function Messages({ place }: { readonly place: Place }): VNode {
  const { common, messages } = useWords();
  const { id = '', live = '', open = '', topic = '' } = place.asks;
  // Submitting the same search again repeats it.
  const [runCount, setRunCount] = useState(0);
  const filters = filtersOf(place);
  const query = queryOf(place);
  const search = (asks: Place['asks']): void => {
    history.pushState(null, '', linkTo('messages', '', { ...asks, live }));
    dispatchEvent(new HashChangeEvent('hashchange'));
    setRunCount(runCount + 1);
  };
  const isSearch = id === '' && topic !== '';
  return (
    <>
      <Head title={messages.title}>
        <FindForm key={id} id={id} />
      </Head>
      {id === '' ? (
        <SearchForm key={JSON.stringify(filters)} filters={filters} onSearch={search} />
      ) : (
        <Found key={id} id={id} />
      )}
      {id === '' && topic === '' && <Empty>{messages.intro}</Empty>}
      {isSearch && query === null && <p class="notice bad">{common.timeForms}</p>}
      {isSearch && query !== null && (
        <Search key={JSON.stringify([query, live, runCount])} place={place} query={query} />
      )}
      {isSearch && open !== '' && (
        <Dialog key={open} title={messages.one} onClose={() => stayWith(place, { open: '' })}>
          <Opened topic={topic} at={open} />
        </Dialog>
      )}
    </>
  );
}

function FindForm({ id: before }: { readonly id: string }): VNode {
  const { messages } = useWords();
  const [id, setId] = useState(before);
  const submit = (event: Event): void => {
    event.preventDefault();
    location.hash = linkTo('messages', '', { id: id.trim() });
  };
  return (
    <form class="find" onSubmit={submit}>
      <input
        type="search"
        aria-label={messages.findLabel}
        placeholder={messages.findLabel}
        value={id}
        onInput={(event) => setId(event.currentTarget.value)}
      />
      <button type="submit">{messages.findButton}</button>
    </form>
  );
}

function Opened({ at, topic }: { readonly topic: string; readonly at: string }): VNode {
  const live = useAnswer('row', { topic, at }, PERIOD_MS);
  return (
    <Answered live={live}>
      {(found) => (
        <>
          <MessageCard found={found} isOpen />
          <DownloadMessages queries={[{ topic, at }]} />
        </>
      )}
    </Answered>
  );
}

export function Found({ id }: { readonly id: string }): VNode {
  const { messages } = useWords();
  const live = useAnswer('find', { id }, PERIOD_MS);
  return (
    <Answered live={live} silent={live.answer?.silent ?? []}>
      {({ mayHaveMore, messages: all, silent }) =>
        all.length === 0 ? (
          <Empty>{silent.length === 0 && !mayHaveMore ? messages.none : messages.unknown}</Empty>
        ) : (
          <>
            <div class="results">
              <p>{(mayHaveMore ? messages.firstOnly : messages.count)(all.length)}</p>
              <DownloadMessages queries={all.map(foundQueryOf)} />
            </div>
            {all.map((found, index) => (
              <MessageCard key={placeOf(found)} found={found} isOpen={index < TRACED_MAX} />
            ))}
          </>
        )
      }
    </Answered>
  );
}

function foundQueryOf({ brokerGroup, message }: FoundView): FoundQuery {
  const { topic, messageId: id, storeTimestampMs, queueOffset } = message;
  const place = { storedMs: String(storeTimestampMs), queueOffset: String(queueOffset) };
  return { topic, id, ...place, ...(brokerGroup && { brokerGroup }) };
}
