/** A search by content. It takes one bounded step at a time, and says how far it got. */
import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { SearchQuery, SearchStep } from '../api.ts';
import { AskFailed, ask } from '../ask.ts';
import { DownloadMessages } from '../download.tsx';
import { sizeText } from '../format.ts';
import { useWords } from '../language.ts';
import { Answered } from '../parts.tsx';
import { Entry, placeOf } from './message-card.tsx';

const SHOWN_MAX = 100;

/** The sums of all steps. */
interface Searched extends SearchStep {
  readonly foundCount: number;
}

export function Search({ query }: { readonly query: SearchQuery }): VNode {
  const { search } = useWords().messages;
  const [answer, setAnswer] = useState<Searched | null>(null);
  const [error, setError] = useState<AskFailed | null>(null);
  const [isBusy, setBusy] = useState(false);
  const step = async (): Promise<void> => {
    setBusy(true);
    try {
      setAnswer(added(answer, await ask('search', { ...query, cursor: answer?.cursor ?? '' })));
      setError(null);
    } catch (error) {
      if (!(error instanceof AskFailed)) throw error;
      setError(error);
    } finally {
      setBusy(false);
    }
  };
  useEffect(() => void step(), []);
  const further = (
    <button type="button" disabled={isBusy} onClick={() => void step()}>
      {search.further}
    </button>
  );
  return (
    <>
      <Answered live={{ answer, error }} silent={answer?.silent ?? []}>
        {({ cursor, doneQueueCount, foundCount, messages, queueCount, readBytes, readCount }) => (
          <>
            <div class="card head">
              <div role="status">
                {search.read(readCount, sizeText(readBytes))}
                {cursor === null
                  ? search.complete(foundCount)
                  : search.partial(foundCount, doneQueueCount, queueCount)}
                {foundCount > SHOWN_MAX && ` ${search.lastOnly(SHOWN_MAX)}`}
                <span class="detail">{search.scope}</span>
              </div>
              <div class="buttons start">
                {messages.length > 0 && <DownloadMessages found={messages} />}
                {cursor !== null && further}
              </div>
            </div>
            {messages.length > 0 && (
              <div class="card entries">
                {messages
                  .toSorted((a, b) => b.message.storeTimestampMs - a.message.storeTimestampMs)
                  .map((found) => (
                    <Entry key={placeOf(found)} found={found} />
                  ))}
              </div>
            )}
          </>
        )}
      </Answered>
      {answer === null && error !== null && <div>{further}</div>}
    </>
  );
}

/** A broker group that was silent in any step may have been passed over. */
function added(before: Searched | null, step: SearchStep): Searched {
  if (before === null) return { ...step, foundCount: step.messages.length };
  const silent = new Map([...before.silent, ...step.silent].map((each) => [each.group, each]));
  return {
    ...step,
    silent: [...silent.values()],
    messages: [...before.messages, ...step.messages].slice(-SHOWN_MAX),
    foundCount: before.foundCount + step.messages.length,
    readCount: before.readCount + step.readCount,
    readBytes: before.readBytes + step.readBytes,
  };
}
