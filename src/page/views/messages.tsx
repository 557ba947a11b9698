/** Messages by id, key or time. Viewing a message does not consume it. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { FoundView, MessagePage } from '../api.ts';
import { type Live, useAnswer } from '../ask.ts';
import { useWords } from '../language.ts';
import { Answered, Empty, Foreign, Time } from '../parts.tsx';
import { linkTo, type Place } from '../place.ts';
import { Body, MessageCard } from './message-card.tsx';

/** The messages rarely change, but their delivery state does. */
const PERIOD_MS = 5_000;

export function Messages({ place }: { readonly place: Place }): VNode {
  const { messages } = useWords();
  const { at = '', id = '', topic = '' } = place.asks;
  return (
    <>
      <h1 tabIndex={-1}>{messages.title}</h1>
      <p class="intro">{messages.intro}</p>
      <div class="beside forms">
        <FindForm key={`find ${id}`} id={id} />
        <BrowseForm key={`browse ${topic} ${at}`} at={at} topic={topic} />
      </div>
      {id !== '' && <Found id={id} />}
      {id === '' && topic !== '' && <Browsed topic={topic} at={at} />}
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
  topic: before,
}: {
  readonly at: string;
  readonly topic: string;
}) {
  const { messages } = useWords();
  const [topic, setTopic] = useState(before);
  const [at, setAt] = useState(timeBefore);
  const live = useAnswer('topics', { find: topic }, PERIOD_MS);
  const submit = (event: Event): void => {
    event.preventDefault();
    if (topic.trim() !== '') go({ topic: topic.trim(), at });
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
      {(found, index) => <MessageCard key={placeOf(found)} found={found} isFirst={index === 0} />}
    </Cards>
  );
}

function Browsed({ at, topic }: { readonly at: string; readonly topic: string }): VNode {
  const { messages } = useWords();
  const atMs = at === '' ? Number.NaN : Date.parse(at);
  const asks = Number.isNaN(atMs) ? { topic } : { topic, atMs: String(atMs) };
  const live = useAnswer('browse', asks, PERIOD_MS);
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
            <p class="quiet">{messages.count(page.messages.length)}</p>
            <div class={look}>{page.messages.map(children)}</div>
          </>
        )
      }
    </Answered>
  );
}

/** One row of a result list; it links to the message's details. */
function Entry({ found }: { readonly found: FoundView }): VNode {
  const { body, keys, messageId, queueId, queueOffset, storeTimestampMs, tag } = found.message;
  const { messages } = useWords();
  return (
    <article>
      <header>
        <h2>
          <a href={linkTo('messages', '', { id: messageId })}>
            <Foreign text={keys.length === 0 ? messageId : keys.join(' ')} />
          </a>{' '}
          <span class="quiet">
            {tag !== null && <Foreign text={`${tag} · `} />}
            {messages.placeOf(queueId, queueOffset)}
          </span>
        </h2>
        <Time atMs={storeTimestampMs} />
      </header>
      <Body body={body} />
    </article>
  );
}

function placeOf({ brokerGroup, message }: MessagePage['messages'][number]): string {
  const { messageId, queueId, queueOffset, topic } = message;
  return [brokerGroup, topic, queueId, queueOffset, messageId].join(' ');
}
