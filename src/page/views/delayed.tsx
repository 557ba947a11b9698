/** The delayed messages of a topic, and their recall. */
import type { VNode } from 'preact';
import type { DelayedMessage } from '../../protocol/requests/delayed.ts';
import { Action, Confirmation, useAct } from '../act.tsx';
import { useAnswer } from '../ask.ts';
import { useWords } from '../language.ts';
import { Answered, Empty, Foreign, Table, Time } from '../parts.tsx';
import { linkTo, type Place } from '../place.ts';
import { Finder } from './finder.tsx';

export function DelayedOf({ place }: { readonly place: Place }): VNode {
  const { waiting } = useWords();
  const { asks, name: topic } = place;
  const live = useAnswer('delayed', { topic, key: asks['find']?.trim() ?? '' });
  const recall = (message: DelayedMessage) => (
    <Action text={waiting.recall}>
      {(close) => <Recall message={message} topic={topic} onClose={close} />}
    </Action>
  );
  return (
    <>
      <p class="back">
        <a href={linkTo('waiting')}>{waiting.title}</a>
      </p>
      <h1 tabIndex={-1}>
        <Foreign text={topic} />
      </h1>
      <Finder place={place} label={waiting.keyOrId} />
      <Answered live={live} silent={live.answer?.silent ?? []}>
        {({ hasMore, messages, silent }) =>
          messages.length === 0 ? (
            silent.length === 0 && <Empty>{waiting.delayedNone}</Empty>
          ) : (
            <section class="card">
              <Table
                label={waiting.delayed}
                rows={messages}
                keyOf={({ recallHandle }) => recallHandle}
                columns={[
                  {
                    title: waiting.message,
                    cell: (each) => <Named message={each} topic={topic} />,
                  },
                  { title: waiting.due, cell: ({ dueMs }) => <Time atMs={dueMs} /> },
                  { title: waiting.decision, cell: recall },
                ]}
              />
              {hasMore && <p class="quiet">{waiting.moreDelayed}</p>}
            </section>
          )
        }
      </Answered>
    </>
  );
}

interface Props {
  readonly message: DelayedMessage;
  readonly topic: string;
}

function Recall({ message, onClose, topic }: Props & { readonly onClose: () => void }): VNode {
  const { waiting } = useWords();
  const act = useAct();
  const run = async (): Promise<void> => {
    if ((await act.make('recall', { topic, handle: message.recallHandle })) !== null) onClose();
  };
  return (
    <Confirmation
      title={waiting.recall}
      act={act}
      run={waiting.recall}
      isDanger
      onRun={() => void run()}
      onClose={onClose}
    >
      <p>{waiting.recallPlan}</p>
      <p>
        <Named message={message} topic={topic} /> <Time atMs={message.dueMs} />
      </p>
    </Confirmation>
  );
}

function Named({ message: { keys, messageId, onceKey }, topic }: Props): VNode {
  return (
    <a href={linkTo('messages', '', { id: messageId, topic })}>
      <Foreign text={[...new Set([onceKey ?? [], keys].flat())].join(' ') || messageId} />
    </a>
  );
}
