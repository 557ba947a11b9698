/** Messages by id, key or time. Viewing a message does not consume it. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { BrowseQuery, FoundView, MessagePage } from '../api.ts';
import { type Live, useAnswer } from '../ask.ts';
import { DownloadMessages } from '../download.tsx';
import { useWords } from '../language.ts';
import { Answered, Empty } from '../parts.tsx';
import { linkTo, type Place } from '../place.ts';
import { Entry, MessageCard, placeOf } from './message-card.tsx';
import { Search } from './search.tsx';

/** The messages rarely change, but their delivery state does. */
const PERIOD_MS = 5_000;
/** How many results load their history automatically. Two, because a dead letter is found with its original. */
const TRACED_MAX = 2;

export function Messages({ place }: { readonly place: Place }): VNode {
  const { messages } = useWords();
  const { at = '', id = '', text = '', topic = '' } = place.asks;
  const chosen = JSON.stringify([topic, at, text]);
  const atMs = Date.parse(at);
  const range = Number.isNaN(atMs) ? { topic } : { topic, atMs: String(atMs) };
  const isBrowsing = id === '' && topic !== '';
  return (
    <>
      <h1 tabIndex={-1}>{messages.title}</h1>
      <p class="intro">{messages.intro}</p>
      <div class="beside forms">
        <FindForm key={`find ${id}`} id={id} />
        <BrowseForm key={`browse ${chosen}`} at={at} text={text} topic={topic} />
      </div>
      {id !== '' && <Found key={id} id={id} />}
      {isBrowsing && text === '' && <Browsed key={chosen} range={range} />}
      {isBrowsing && text !== '' && <Search key={chosen} query={{ ...range, text }} />}
    </>
  );
}

function go(asks: Readonly<Record<string, string>>): void {
  location.hash = linkTo('messages', '', asks);
}

function FindForm({ id: before }: { readonly id: string }): VNode {
  const { messages } = useWords();
  const [id, setId] = useState(before);
  const submit = (event: Event): void => {
    event.preventDefault();
    if (id.trim() !== '') go({ id: id.trim() });
  };
  return (
    <form class="card" onSubmit={submit}>
      <label class="grow">
        {messages.findLabel}
        <input
          type="search"
          value={id}
          required
          onInput={(event) => setId(event.currentTarget.value)}
        />
      </label>
      <button type="submit" class="primary">
        {messages.findButton}
      </button>
    </form>
  );
}

function BrowseForm({
  at: timeBefore,
  text: textBefore,
  topic: before,
}: {
  readonly at: string;
  readonly text: string;
  readonly topic: string;
}) {
  const { messages } = useWords();
  const [topic, setTopic] = useState(before);
  const [at, setAt] = useState(timeBefore);
  const [text, setText] = useState(textBefore);
  const live = useAnswer('topics', { find: topic }, PERIOD_MS);
  const submit = (event: Event): void => {
    event.preventDefault();
    if (topic.trim() !== '') go({ topic: topic.trim(), at, text });
  };
  return (
    <form class="card" onSubmit={submit}>
      <label class="grow">
        {messages.browseLabel}
        <input
          type="text"
          list="topic-names"
          value={topic}
          required
          onInput={(event) => setTopic(event.currentTarget.value)}
        />
        <datalist id="topic-names">
          {live.answer?.rows.slice(0, 20).map((row) => (
            <option key={row.topic} value={row.topic} />
          ))}
        </datalist>
      </label>
      <label class="grow">
        {messages.contains}
        <input type="search" value={text} onInput={(event) => setText(event.currentTarget.value)} />
      </label>
      <label>
        {messages.from}
        <input
          type="datetime-local"
          step="1"
          value={at}
          onInput={(event) => setAt(event.currentTarget.value)}
        />
      </label>
      <button type="submit">{messages.browseButton}</button>
    </form>
  );
}

function Found({ id }: { readonly id: string }): VNode {
  const { messages } = useWords();
  const live = useAnswer('find', { id }, PERIOD_MS);
  return (
    <Cards live={live} none={messages.none}>
      {(found, index) => (
        <MessageCard key={placeOf(found)} found={found} isOpen={index < TRACED_MAX} />
      )}
    </Cards>
  );
}

function Browsed({ range }: { readonly range: BrowseQuery }): VNode {
  const { messages } = useWords();
  const live = useAnswer('browse', range, PERIOD_MS);
  return (
    <Cards live={live} none={messages.noneThere} look="card entries">
      {(found) => <Entry key={placeOf(found)} found={found} />}
    </Cards>
  );
}

function Cards({
  children,
  live,
  look = '',
  none,
}: {
  readonly live: Live<MessagePage>;
  readonly none: string;
  readonly look?: string;
  readonly children: (found: FoundView, index: number) => VNode;
}): VNode {
  const { messages } = useWords();
  return (
    <Answered live={live} silent={live.answer?.silent ?? []}>
      {(page) =>
        page.messages.length === 0 ? (
          <Empty>{none}</Empty>
        ) : (
          <>
            {Boolean(page.unreadQueueCount) && (
              <p class="notice warn">{messages.unread(page.unreadQueueCount ?? 0)}</p>
            )}
            <div class="head">
              <p class="quiet">{messages.count(page.messages.length)}</p>
              <DownloadMessages found={page.messages} />
            </div>
            <div class={look}>{page.messages.map(children)}</div>
          </>
        )
      }
    </Answered>
  );
}
