/** The history of a message, as `mq-raft message trace` prints it, and its present state in each group. */
import type { VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type { MessageInGroup, TraceEvent } from '../../protocol/broker-api.ts';
import type { FoundView } from '../api.ts';
import { useAnswer } from '../ask.ts';
import { timeText } from '../format.ts';
import { useWords } from '../language.ts';
import { Answered, Foreign, Rest, Time } from '../parts.tsx';
import type { Words } from '../words.ts';

/** A trace makes the leader read its log, so it is repeated rarely unless the message changes state. */
const PERIOD_MS = 60_000;
const ROWS_MAX = 200;
const LOOKS: Partial<Record<TraceEvent['event'], 'open' | 'dead' | 'unknown'>> = {
  filtered: 'unknown',
  passed: 'unknown',
  rewound: 'open',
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
  const [events, setEvents] = useState<readonly TraceEvent[]>([]);
  const { groups: consumerGroups, heldUntilMs, message } = found;
  return (
    <section>
      <h3>{trace.history}</h3>
      {isAsked ? (
        <History found={found} onRead={setEvents} />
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
          <GroupState key={each.group} {...each} fate={fateOf(events, each.group)} />
        ))}
        {consumerGroups.length === 0 && heldUntilMs === null && message.deadLetterOf === null && (
          <li class="open">{messages.nobody}</li>
        )}
      </ul>
      <Rest count={consumerGroups.length} shown={ROWS_MAX} />
    </section>
  );
}

function History({
  found,
  onRead,
}: {
  readonly found: FoundView;
  /** Receives the events if the trace is complete, and an empty list otherwise. */
  readonly onRead: (events: readonly TraceEvent[]) => void;
}): VNode {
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
  const { answer } = live;
  useEffect(() => onRead(answer?.stoppedAtMs === null ? answer.events : []), [answer]);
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
  const { letters, trace } = useWords();
  const reasons: Readonly<Record<string, string>> = { ...letters.reasons, ...trace.details };
  const details = [
    attempt && trace.attempt(attempt),
    client,
    event === 'stored' ? `${topic}/${detail}` : detail && (reasons[detail] ?? detail),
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

type Fate = keyof Words['messages']['fates'];

/** Only an acknowledgement is a success. */
const FATE_LOOKS = {
  acknowledged: 'done',
  dead: 'dead',
  filtered: 'unknown',
  passed: 'unknown',
  reset: 'dead',
};

/** The state `passed` covers several outcomes, which only the history tells apart. */
function fateOf(events: readonly TraceEvent[], consumerGroup: string): Fate | null {
  const own = events
    .filter(({ group }) => group === consumerGroup)
    .map(({ detail, event }) => (event === 'passed' && detail === 'reset' ? detail : event));
  const isFate = (event: string | undefined): event is Fate => (event ?? '') in FATE_LOOKS;
  // An offset also moves past a message that has had another outcome.
  const [last, move] = [
    own.findLast((event) => event !== 'passed' && event !== 'reset'),
    own.at(-1),
  ];
  return isFate(last) ? last : isFate(move) ? move : null;
}

function GroupState({
  attempt,
  clientId,
  fate,
  group: consumerGroup,
  state,
  visibleAtMs,
}: MessageInGroup & { readonly fate: Fate | null }): VNode {
  const { messages } = useWords();
  if (state === 'passed' && fate !== null) {
    return (
      <li class={FATE_LOOKS[fate]}>
        <Foreign text={`${consumerGroup}: ${messages.fates[fate]}`} />
      </li>
    );
  }
  return (
    <li class={state === 'passed' ? 'unknown' : 'open'}>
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
