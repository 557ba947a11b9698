/** Delayed messages and open transactions. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Decision } from '../../protocol/broker-api.ts';
import { Confirmation, useAct } from '../act.tsx';
import type { FoundView, Waiting as Waits } from '../api.ts';
import { useAnswer } from '../ask.ts';
import { countText } from '../format.ts';
import { useWords } from '../language.ts';
import {
  Answered,
  type Column,
  Foreign,
  Mark,
  NameLink,
  Rest,
  Since,
  Table,
  Time,
} from '../parts.tsx';
import { linkTo } from '../place.ts';
import type { Words } from '../words.ts';
import { Body } from './message-card.tsx';

export function Waiting(): VNode {
  const { waiting } = useWords();
  const live = useAnswer('waiting', {});
  return (
    <>
      <h1 tabIndex={-1}>{waiting.title}</h1>
      <Answered live={live} silent={live.answer?.silent ?? []}>
        {(answer) => (
          <>
            <Transactions waits={answer} />
            <Delayed waits={answer} />
          </>
        )}
      </Answered>
    </>
  );
}

function Delayed({ waits }: { readonly waits: Waits }): VNode {
  const words = useWords();
  const { waiting } = words;
  const nowMs = Date.now();
  return (
    <section class="card">
      <h2>{waiting.delayed}</h2>
      {waits.delayed.length === 0 ? (
        <p class="quiet">{waiting.delayedNone}</p>
      ) : (
        <Table
          label={waiting.delayed}
          rows={waits.delayed}
          keyOf={({ topic }) => topic}
          columns={[
            {
              title: waiting.topic,
              cell: ({ topic }) => <NameLink view="waiting" name={topic} />,
            },
            {
              title: waiting.count,
              isNumber: true,
              cell: ({ count }) => countText(count, words),
            },
            {
              title: waiting.next,
              cell: ({ nextMs }) => (nextMs === null ? '–' : <Since atMs={nextMs} nowMs={nowMs} />),
            },
          ]}
        />
      )}
      <Rest count={waits.delayedTopicCount} shown={waits.delayed.length} />
    </section>
  );
}

type Open = Waits['transactions'][number];

function Transactions({ waits }: { readonly waits: Waits }) {
  const words = useWords();
  const { waiting } = words;
  const act = useAct();
  const [asked, setAsked] = useState<{ readonly open: Open; readonly decision: Decision } | null>(
    null,
  );
  const { openCount, parkedCount, transactions } = waits;
  const decide = async ({ decision, open }: NonNullable<typeof asked>): Promise<void> => {
    const { message, transactionId } = open;
    const done = await act.make('decide', { topic: message.topic, transactionId, decision });
    if (done !== null) setAsked(null);
  };
  const isCommit = asked?.decision === 'commit';
  return (
    <section class="card">
      <h2>{waiting.transactions}</h2>
      {parkedCount > 0 && <p class="notice warn">{waiting.parked(parkedCount)}</p>}
      {transactions.length === 0 ? (
        <p class="quiet">{waiting.transactionsNone}</p>
      ) : (
        <Table
          label={waiting.transactions}
          rows={transactions}
          keyOf={({ transactionId }) => transactionId}
          columns={[
            ...transactionColumns(words),
            {
              title: waiting.decision,
              cell: (open) =>
                act.mayChange && (
                  <span class="buttons start">
                    <button type="button" onClick={() => setAsked({ open, decision: 'commit' })}>
                      {waiting.commit}
                    </button>
                    <button type="button" onClick={() => setAsked({ open, decision: 'rollback' })}>
                      {waiting.rollback}
                    </button>
                  </span>
                ),
            },
          ]}
        />
      )}
      <Rest count={openCount} shown={transactions.length} />
      {asked !== null && (
        <Confirmation
          title={isCommit ? waiting.commit : waiting.rollback}
          act={act}
          run={isCommit ? waiting.commit : waiting.rollback}
          isDanger={!isCommit}
          onRun={() => void decide(asked)}
          onClose={() => setAsked(null)}
        >
          <p>{isCommit ? waiting.commitPlan : waiting.rollbackPlan}</p>
          <Named open={asked.open} />
          <HeldBody open={asked.open} />
          <p class="quiet">{waiting.first}</p>
        </Confirmation>
      )}
    </section>
  );
}

function transactionColumns({ waiting }: Words): readonly Column<Open>[] {
  return [
    { title: waiting.message, cell: (open) => <Named open={open} /> },
    {
      title: waiting.stored,
      isExtra: true,
      cell: ({ message }) => <Time atMs={message.storeTimestampMs} />,
    },
    {
      title: waiting.checks,
      isExtra: true,
      isNumber: true,
      cell: ({ checkCount }) => waiting.times(checkCount),
    },
    {
      title: waiting.nextCheck,
      cell: ({ nextCheckMs }) => <NextCheck atMs={nextCheckMs} />,
    },
  ];
}

/** The list of transactions has no bodies. */
function HeldBody({ open }: { readonly open: Open }): VNode {
  const { bornHost, bornTimestampMs, messageId: id, topic } = open.message;
  const live = useAnswer('find', { id, topic });
  const isIt = ({ heldUntilMs, message }: FoundView): boolean =>
    heldUntilMs === 0 &&
    message.bornHost === bornHost &&
    message.bornTimestampMs === bornTimestampMs;
  return (
    <div>
      <Answered live={live}>
        {({ messages }) => {
          const found = messages.find(isIt);
          return found !== undefined && <Body body={found.message.body} />;
        }}
      </Answered>
    </div>
  );
}

function NextCheck({ atMs }: { readonly atMs: number | null }): VNode {
  const { waiting } = useWords();
  if (atMs === null) return <Mark tone="warn" text={waiting.forYou} />;
  return atMs < Date.now() ? <Mark tone="warn" text={waiting.nobodyToAsk} /> : <Time atMs={atMs} />;
}

function Named({ open }: { readonly open: Open }): VNode {
  const { keys, messageId, topic } = open.message;
  return (
    <>
      <a href={linkTo('messages', '', { id: messageId })}>
        <Foreign text={keys.length === 0 ? messageId : keys.join(' ')} />
      </a>
      <span class="detail">
        <Foreign text={topic} />
      </span>
    </>
  );
}
