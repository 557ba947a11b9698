/** The history of a message, as `mq-raft message trace` prints it, and its present state in each group. */
import type { VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type { MessageInGroup, TraceEvent } from '../../protocol/broker-api.ts';
import type { FoundView } from '../api.ts';
import { useAnswer } from '../ask.ts';
import { timeText } from '../format.ts';
import { useWords } from '../language.ts';
import { Answered, Foreign, Rest, Time } from '../parts.tsx';

/** A trace makes the leader read its log, so it is repeated rarely unless the message changes state. */
const PERIOD_MS = 60_000;
const ROWS_MAX = 200;
const LOOKS: Partial<Record<TraceEvent['event'], 'open' | 'dead'>> = {
  held: 'open',
  parked: 'open',
  deferred: 'open',
  blocked: 'open',
  sentBack: 'open',
  dead: 'dead',
  purged: 'dead',
  rolledBack: 'dead',
  recalled: 'dead',
};

/** @param isOpen loads the history without being asked */
export function Trace({
  found,
  isOpen,
}: {
  readonly found: FoundView;
  readonly isOpen: boolean;
}): VNode {
  const { messages, trace } = useWords();
  const [isAsked, setAsked] = useState(isOpen);
  const { groups: consumerGroups, heldUntilMs, message } = found;
  return (
    <section>
      <h3>{trace.history}</h3>
      {isAsked ? (
        <History found={found} />
      ) : (
        <button type="button" onClick={() => setAsked(true)}>
          {trace.load}
        </button>
      )}
      <h3>{trace.now}</h3>
      <ul class="trace present">
        {heldUntilMs !== null && (
          <li class="open">
            {heldUntilMs === 0
              ? messages.waitsProducer
              : `${messages.waitsTime}: ${timeText(heldUntilMs)}`}
          </li>
        )}
        {message.deadLetterOf !== null && (
          <li class="dead">
            <Foreign text={messages.deadLetterOf(message.deadLetterOf.topic)} />
          </li>
        )}
        {consumerGroups.slice(0, ROWS_MAX).map((each) => (
          <GroupState key={each.group} {...each} />
        ))}
        {consumerGroups.length === 0 && heldUntilMs === null && (
          <li class="open">{messages.nobody}</li>
        )}
      </ul>
      <Rest count={consumerGroups.length} shown={ROWS_MAX} />
    </section>
  );
}

function History({ found }: { readonly found: FoundView }): VNode {
  const { trace } = useWords();
  const { brokerGroup, groups: consumerGroups, message } = found;
  const { bornHost, bornTimestampMs, deadLetterOf, messageId } = message;
  const topic = deadLetterOf?.topic ?? message.topic;
  const live = useAnswer(
    'trace',
    {
      topic,
      messageId,
      bornHost,
      ...(brokerGroup !== undefined && { brokerGroup }),
      bornAtMs: String(bornTimestampMs),
    },
    PERIOD_MS,
  );
  const states = JSON.stringify(consumerGroups);
  const traced = useRef(states);
  useEffect(() => {
    if (traced.current !== states) live.refresh();
    traced.current = states;
  }, [states]);
  return (
    <Answered live={live}>
      {({ events, stoppedAtMs }) => (
        <>
          <ol class="trace">
            {events.slice(0, ROWS_MAX).map((each) => (
              <Step key={[each.physicalOffset, each.event, each.group].join()} {...each} />
            ))}
          </ol>
          <Rest count={events.length} shown={ROWS_MAX} />
          {events.length === 0 && <p class="quiet">{trace.gone}</p>}
          {stoppedAtMs !== null && (
            <p class="quiet">
              {trace.stopped(timeText(stoppedAtMs))}{' '}
              <code>mq-raft message trace ID --scan 10GiB</code>
            </p>
          )}
        </>
      )}
    </Answered>
  );
}

function Step({
  atMs,
  attempt,
  client,
  detail,
  event,
  group: consumerGroup,
  isApproximate,
  topic,
  untilMs,
}: TraceEvent): VNode {
  const { trace } = useWords();
  const details = [
    attempt && trace.attempt(attempt),
    client,
    event === 'stored' ? `${topic}/${detail}` : detail,
    untilMs && trace.until(timeText(untilMs)),
    isApproximate && trace.approximate,
  ].filter(Boolean);
  return (
    <li class={LOOKS[event] ?? 'done'}>
      <Time atMs={atMs} />
      <span>
        {consumerGroup !== undefined && <Foreign text={`${consumerGroup}: `} />}
        {trace.events[event]}
        <small>
          <Foreign text={details.join(' · ')} />
        </small>
      </span>
    </li>
  );
}

function GroupState({
  attempt,
  clientId,
  group: consumerGroup,
  state,
  visibleAtMs,
}: MessageInGroup): VNode {
  const { messages } = useWords();
  return (
    <li class={state === 'passed' ? 'done' : 'open'}>
      <span>
        <Foreign text={messages.states[state](consumerGroup, attempt, clientId)} />
        {state === 'inFlight' && (
          <small>
            <Time atMs={visibleAtMs} /> {messages.againAt}
          </small>
        )}
      </span>
    </li>
  );
}
