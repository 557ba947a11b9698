/** One message: its contents and its delivery state. */

import type { VNode } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import {
  BUNDLE_PROPERTY,
  type BundleReference,
  bundleOf,
} from '../../protocol/bundles/bundle-reference.ts';
import type { FoundView } from '../api.ts';
import type { BodyView } from '../api-messages.ts';
import { plainText, sizeText } from '../format.ts';
import { formattedJson, type JsonPiece } from '../json-text.ts';
import { useWords } from '../language.ts';
import { Facts, Foreign } from '../parts.tsx';
import { linkTo } from '../place.ts';
import { Trace } from './message-trace.tsx';

/** A body with more pieces is indented without colours, because each coloured piece costs an element. */
const COLOURED_PIECES_MAX = 2_000;

/** @param isCompact begins with the text as it is stored, as lists do */
export function Body({
  body,
  isCompact = false,
}: {
  readonly body: BodyView;
  readonly isCompact?: boolean;
}): VNode {
  const { messages } = useWords();
  const { hex, isCut, sizeBytes, text } = body;
  const [isRaw, setRaw] = useState(isCompact);
  const json = useMemo(() => (text === null || isCut ? null : formattedJson(text)), [text, isCut]);
  const size = sizeText(sizeBytes);
  const note = text === null ? messages.noText(size) : isCut ? messages.cut(size) : '';
  if (sizeBytes === 0) return <p class="quiet">{messages.empty}</p>;
  return (
    <section class="body" aria-label={messages.body}>
      {json !== null && (
        <button type="button" class="plain" onClick={() => setRaw(!isRaw)}>
          {isRaw ? messages.formatted : messages.asStored}
        </button>
      )}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: keyboard users must be able to scroll a long body */}
      <pre tabIndex={0}>
        {json === null || isRaw ? (
          <Foreign text={text ?? (hex ?? '').replace(/(..)/g, '$1 ')} />
        ) : (
          <Json pieces={json} />
        )}
      </pre>
      {note !== '' && <p class="quiet">{note}</p>}
    </section>
  );
}

function Json({ pieces }: { readonly pieces: readonly JsonPiece[] }): VNode {
  if (pieces.length > COLOURED_PIECES_MAX) {
    return <Foreign text={pieces.map(({ text }) => text).join('')} />;
  }
  return (
    <bdi class="foreign" dir="ltr">
      {pieces.map(({ kind, text }, at) =>
        kind === 'plain' ? (
          plainText(text)
        ) : (
          <span key={at} class={`json-${kind}`}>
            {plainText(text)}
          </span>
        ),
      )}
    </bdi>
  );
}

function Bundle({
  bundle: { count, messageId, number },
}: {
  readonly bundle: BundleReference;
}): VNode {
  const { messages } = useWords();
  return (
    <>
      <a href={linkTo('messages', '', { id: messageId })}>
        <Foreign text={messageId} />
      </a>{' '}
      <span class="quiet">{messages.partOf(number, count)}</span>
    </>
  );
}

export function placeOf({ brokerGroup, message }: FoundView): string {
  const { messageId, queueId, queueOffset, topic } = message;
  return [brokerGroup, topic, queueId, queueOffset, messageId].join(' ');
}

export function MessageCard({
  found,
  isOpen,
}: {
  readonly found: FoundView;
  readonly isOpen: boolean;
}): VNode {
  const { messages } = useWords();
  const { heldUntilMs, message } = found;
  const { keys, messageGroup, messageId, queueId, queueOffset, tag, topic } = message;
  const properties = Object.entries(message.userProperties);
  const bundle = bundleOf(messageId, message.userProperties[BUNDLE_PROPERTY]);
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
          ...(bundle === null
            ? []
            : [[messages.bundle, <Bundle key="bundle" bundle={bundle} />] as const]),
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
      <Trace found={found} isOpen={isOpen} />
    </article>
  );
}
