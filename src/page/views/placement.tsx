/** Which broker group has which queues. */
import type { VNode } from 'preact';
import type { PlacementPage, PlacementRow, TopicPart } from '../api-cluster.ts';
import { useAnswer } from '../ask.ts';
import { CheckField } from '../fields.tsx';
import { countText } from '../format.ts';
import { useWords } from '../language.ts';
import { Answered, Empty, Foreign, NameLink, Pager, Rest, Table } from '../parts.tsx';
import { linkTo, type Place, stayWith } from '../place.ts';
import { Finder } from './finder.tsx';

/** Every broker group lists all its topics for an answer. */
const PERIOD_MS = 5_000;
/** Most broker groups shown for one topic. The filter by broker group shows the others. */
const PARTS_MAX = 8;

export function Placement({ place }: { readonly place: Place }): VNode {
  const { clients, common, placement, topics, views } = useWords();
  const { brokerGroup = '', find = '', from = '0' } = place.asks;
  const live = useAnswer('placement', { brokerGroup, find, from }, PERIOD_MS);
  const whereOf = ({ parts: all }: PlacementRow) => {
    const parts = all.filter((part) => brokerGroup === '' || part.brokerGroup === brokerGroup);
    return (
      <>
        {parts.slice(0, PARTS_MAX).map((part) => (
          <Part key={part.brokerGroup} part={part} />
        ))}
        <Rest count={parts.length} shown={PARTS_MAX} />
      </>
    );
  };
  return (
    <>
      <h1 tabIndex={-1}>{views.placement}</h1>
      <p class="intro">
        {placement.intro} {placement.move} <code class="whole">mq-raft topic move</code>
      </p>
      <Answered live={live} silent={live.answer?.silent ?? []}>
        {(page) => (
          <>
            <Totals totals={page.totals} />
            <Finder place={place}>
              {brokerGroup !== '' && (
                <CheckField
                  label={clients.within(brokerGroup)}
                  value
                  onChange={() => stayWith(place, { brokerGroup: '', from: '' })}
                />
              )}
            </Finder>
            {page.count === 0 ? (
              <Empty>{find + brokerGroup === '' ? topics.empty : common.noMatch}</Empty>
            ) : (
              <Table
                label={views.placement}
                rows={page.rows}
                keyOf={({ topic }) => topic}
                columns={[
                  {
                    title: topics.topic,
                    cell: ({ topic }) => <NameLink view="topics" name={topic} />,
                  },
                  {
                    title: placement.layout,
                    isExtra: true,
                    cell: ({ isFixed }) => (isFixed ? topics.fixed : topics.spread),
                  },
                  { title: placement.where, cell: whereOf },
                ]}
              />
            )}
            <Pager page={page} place={place} />
          </>
        )}
      </Answered>
    </>
  );
}

function Totals({ totals }: Pick<PlacementPage, 'totals'>): VNode {
  const words = useWords();
  const { placement, topics } = words;
  const counts = [
    [placement.topics, 'topicCount'],
    [placement.open, 'queueCount'],
    [topics.messages, 'messageCount'],
  ] as const;
  return (
    <section class="card">
      <Table
        label={placement.groups}
        rows={totals}
        keyOf={({ brokerGroup }) => brokerGroup}
        columns={[
          {
            title: topics.brokerGroup,
            cell: ({ brokerGroup }) => (
              <a href={linkTo('placement', '', { brokerGroup })}>
                <Foreign text={brokerGroup} />
              </a>
            ),
          },
          ...counts.map(([title, name]) => ({
            title,
            isNumber: true,
            cell: (total: (typeof totals)[number]) => countText(total[name], words),
          })),
        ]}
      />
    </section>
  );
}

function Part({ part }: { readonly part: TopicPart }): VNode {
  const { messages, placement } = useWords();
  const { brokerGroup, hasOrder, messageCount, queueCount, queueIds } = part;
  const queues =
    queueIds === null
      ? placement.queues(queueCount)
      : placement.queueIds(rangesText(queueIds), queueCount);
  const facts = [
    queueCount === 0 ? placement.onlyOld : queues,
    messages.count(messageCount),
    ...(hasOrder ? [placement.order] : []),
  ];
  return (
    <div>
      <span class="whole">{brokerGroup}</span>{' '}
      {facts.map((fact, at) => (
        <span class="quiet part" key={fact}>
          {at > 0 && '· '}
          {fact}
        </span>
      ))}
    </div>
  );
}

/** `0–3, 6` */
function rangesText(ascending: readonly number[]): string {
  const texts = ascending.map((id, at) => {
    if (ascending[at - 1] !== id - 1) return `, ${id}`;
    return ascending[at + 1] === id + 1 ? '' : `–${id}`;
  });
  return texts.join('').slice(2);
}
