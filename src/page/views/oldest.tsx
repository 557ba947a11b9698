/** The oldest unconsumed messages of a consumer group. If it is stuck, one of them blocks it. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Head } from '../api.ts';
import { useAnswer } from '../ask.ts';
import { durationText } from '../format.ts';
import { useWords } from '../language.ts';
import { Answered, type Column, Dialog, Foreign, Rest, Table } from '../parts.tsx';
import { Found } from './messages.tsx';

/** The leader asks every node for the group's members. */
const PERIOD_MS = 5_000;
const SHOWN_MAX = 5;

const placeOf = ({ queueId, queueOffset, topic }: Head) => `${topic}/${queueId}@${queueOffset}`;

export function Oldest({ group }: { readonly group: string }): VNode | null {
  const words = useWords();
  const { groups, messages } = words;
  const live = useAnswer('heads', { name: group }, PERIOD_MS);
  const [opened, setOpened] = useState<Head | null>(null);
  const columns: readonly Column<Head>[] = [
    {
      title: messages.one,
      cell: (head) => (
        <>
          <button type="button" class="plain" onClick={() => setOpened(head)}>
            {placeOf(head)}
          </button>
          <span class="detail">{head.brokerGroup}</span>
        </>
      ),
    },
    { title: groups.age, isNumber: true, cell: ({ ageMs }) => durationText(ageMs, words) },
    {
      title: words.safety.state,
      isWide: true,
      cell: ({ attempt, clientId }) => (
        <Foreign text={attempt === 0 ? groups.notInFlight : groups.heldBy(attempt, clientId)} />
      ),
    },
  ];
  if (live.answer?.heads.length === 0 && opened === null) return null;
  return (
    <section class="card">
      <h2>{groups.heads}</h2>
      <Answered live={live}>
        {({ heads }) => (
          <>
            <Table
              label={groups.heads}
              columns={columns}
              rows={heads.slice(0, SHOWN_MAX)}
              keyOf={(head) => `${head.brokerGroup} ${head.topic} ${head.queueId}`}
            />
            <Rest count={heads.length} shown={SHOWN_MAX} />
          </>
        )}
      </Answered>
      {opened !== null && (
        <Dialog title={placeOf(opened)} onClose={() => setOpened(null)}>
          <Queued head={opened} />
        </Dialog>
      )}
    </section>
  );
}

function Queued({ head }: { readonly head: Head }): VNode {
  const { brokerGroup, topic } = head;
  const place = { queueId: String(head.queueId), queueOffset: String(head.queueOffset) };
  const live = useAnswer('queued', { brokerGroup, topic, ...place }, PERIOD_MS);
  return <Answered live={live}>{({ messageId }) => <Found id={messageId} />}</Answered>;
}
