/** One message: its contents and its delivery state. */

import type { VNode } from 'preact';
import type { BodyView, FoundView } from '../api.ts';
import { sizeText } from '../format.ts';
import { useWords } from '../language.ts';
import { Facts, Foreign } from '../parts.tsx';
import { linkTo } from '../place.ts';
import { Trace } from './message-trace.tsx';

export function Body({ body }: { readonly body: BodyView }): VNode {
  const { messages } = useWords();
  const { hex, isCut, sizeBytes, text } = body;
  const size = sizeText(sizeBytes);
  const note = text === null ? messages.noText(size) : isCut ? messages.cut(size) : '';
  if (sizeBytes === 0) return <p class="quiet">{messages.empty}</p>;
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: keyboard users must be able to scroll a long body
    <section class="body" tabIndex={0} aria-label={messages.body}>
      <pre>
        <Foreign text={text ?? (hex ?? '').replace(/(..)/g, '$1 ')} />
      </pre>
      {note !== '' && <p class="quiet">{note}</p>}
    </section>
  );
}

export function MessageCard({
  found,
  isFirst,
}: {
  readonly found: FoundView;
  readonly isFirst: boolean;
}): VNode {
  const { messages } = useWords();
  const { heldUntilMs, message } = found;
  const { keys, messageGroup, messageId, queueId, queueOffset, tag, topic } = message;
  const properties = Object.entries(message.userProperties);
  const foreign = (text: string): VNode => <Foreign key={text} text={text} />;
  return (
    <article class="card message">
      <h2>
        <a href={linkTo('topics', topic)}>{foreign(topic)}</a>
        {heldUntilMs === null && (
          <span class="quiet"> {messages.placeOf(queueId, queueOffset)}</span>
        )}
      </h2>
      <Body body={message.body} />
      <Facts
        facts={[
          [messages.id, foreign(messageId)],
          ...(keys.length === 0 ? [] : [[messages.keys, foreign(keys.join(' '))] as const]),
          ...(tag === null ? [] : [[messages.tag, foreign(tag)] as const]),
          ...(messageGroup === undefined
            ? []
            : [[messages.messageGroup, foreign(messageGroup)] as const]),
        ]}
      />
      {properties.length > 0 && (
        <details>
          <summary>
            {messages.properties} ({properties.length})
          </summary>
          <dl class="properties">
            {properties.map(([name, value]) => (
              <div key={name}>
                <dt>{foreign(name)}</dt>
                <dd>{foreign(value)}</dd>
              </div>
            ))}
          </dl>
        </details>
      )}
      <Trace found={found} isOpen={isFirst} />
    </article>
  );
}
