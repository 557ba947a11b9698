/** The home view: one sentence on the safety of each broker group. */

import type { VNode } from 'preact';
import { percentOf, type TaskReport } from '../../base/task-progress.ts';
import type { BrokerGroupView, NodeRow, Overview } from '../api.ts';
import { useAnswer } from '../ask.ts';
import { Chart, type Point } from '../chart.tsx';
import { countText, durationText, msText, rateText, sizeText, timeText } from '../format.ts';
import { useWords } from '../language.ts';
import { Answered, type Column, Figure, Foreign, Mark, Table, type Tone } from '../parts.tsx';
import { linkTo } from '../place.ts';
import type { Words } from '../words-en.ts';
import { GroupTable } from './group-table.tsx';
import { Sites } from './sites.tsx';

export function Safety(): VNode {
  const words = useWords();
  const live = useAnswer('overview', {});
  return (
    <>
      <h1 tabIndex={-1}>{words.safety.title}</h1>
      <Answered live={live}>{(overview) => <Seen overview={overview} />}</Answered>
    </>
  );
}

function Seen({ overview }: { readonly overview: Overview }): VNode {
  const { safety } = useWords();
  const { atMs, groups, messaging, nameServers } = overview;
  const rates = ratesWith(overview);
  return (
    <>
      {groups.map((group) => (
        <GroupSafety key={group.group} group={group} isOne={groups.length === 1} />
      ))}
      <SecurityWarnings nodes={groups.flatMap(({ nodes }) => nodes)} />
      {messaging !== null && <Figures messaging={messaging} rate={rates.at(-1)?.value ?? null} />}
      {messaging !== null && (
        <div class="beside">
          <section class="card">
            <h2>{safety.behindTitle}</h2>
            {messaging.behind.length === 0 ? (
              <p class="quiet">{safety.nobodyBehind}</p>
            ) : (
              <GroupTable rows={messaging.behind} nowMs={atMs} isShort />
            )}
          </section>
          <section class="card">
            {rates.length > 1 ? (
              <Chart label={safety.rateTitle} points={rates} />
            ) : (
              <>
                <h2>{safety.rateTitle}</h2>
                <p class="quiet">{safety.rateEmpty}</p>
              </>
            )}
          </section>
        </div>
      )}
      <p class="quiet">
        {safety.nameServers}:{' '}
        {nameServers.length === 0
          ? safety.noNameServers
          : nameServers.map(({ address, isReachable }) => (
              <span class="name-server" key={address}>
                {isReachable ? (
                  address
                ) : (
                  <Mark tone="warn" text={`${address} ${safety.nameServerAway}`} />
                )}
              </span>
            ))}
      </p>
    </>
  );
}

function SecurityWarnings({ nodes }: { readonly nodes: readonly NodeRow[] }): VNode {
  const { security } = useWords();
  const open = nodes.filter(({ exposure }) => exposure !== null);
  return (
    <>
      {open.length > 0 && (
        <div class="notice warn">
          <span class="strong">{security.open}</span> {security.remedy}
          {open.map(({ exposure, nodeId, raft }) => (
            <span class="detail" lang="en" key={raft}>
              {nodeId}: {exposure}
            </span>
          ))}
        </div>
      )}
      {nodes.map(
        ({ certificateEndsAtMs: atMs, nodeId, raft }) =>
          atMs !== null && (
            <p class="notice warn" key={raft}>
              {security.expiring(nodeId, timeText(atMs))}
            </p>
          ),
      )}
    </>
  );
}

/** One hour of samples, taken every two seconds. */
const RATES_MAX = 1_800;
let lastSeen: { readonly atMs: number; readonly storedCount: number } | null = null;
let seenRates: readonly Point[] = [];

/** Kept while the page is open, whichever view is shown. */
function ratesWith({ atMs, messaging }: Overview): readonly Point[] {
  if (messaging === null || atMs === lastSeen?.atMs) return seenRates;
  const { storedCount } = messaging;
  if (lastSeen !== null && atMs > lastSeen.atMs) {
    // The count drops when a topic is deleted.
    const more = Math.max(0, storedCount - lastSeen.storedCount);
    const value = (more * 1_000) / (atMs - lastSeen.atMs);
    seenRates = [...seenRates, { atMs, value }].slice(-RATES_MAX);
  }
  lastSeen = { atMs, storedCount };
  return seenRates;
}

function Figures({
  messaging,
  rate,
}: {
  readonly messaging: NonNullable<Overview['messaging']>;
  readonly rate: number | null;
}): VNode {
  const words = useWords();
  const { figures } = words.safety;
  const { deadLetterCount, delayedCount, lag, messageCount, parkedCount } = messaging;
  const warnIf = (count: number): Tone | undefined => (count > 0 ? 'warn' : undefined);
  return (
    <div class="figures">
      <Figure label={figures.messages} value={messageCount} href={linkTo('topics')} />
      <Figure label={figures.rate} value={rate === null ? '–' : rateText(rate, words)} />
      <Figure label={figures.lag} value={lag} href={linkTo('groups')} />
      <Figure label={figures.delayed} value={delayedCount} href={linkTo('waiting')} />
      <Figure
        label={figures.letters}
        value={deadLetterCount}
        href={linkTo('letters')}
        tone={warnIf(deadLetterCount)}
      />
      <Figure
        label={figures.parked}
        value={parkedCount}
        href={linkTo('waiting')}
        tone={warnIf(parkedCount)}
      />
    </div>
  );
}

interface Verdict {
  readonly tone: Tone;
  readonly sentence: string;
  readonly why: string;
}

function verdictOf(group: BrokerGroupView, { safety, sites }: Words): Verdict {
  const { leader, liveVoterCount, needed, survives, voters } = group;
  const numbers = [liveVoterCount, voters.length, needed] as const;
  if (group.sites?.isStalled)
    return { tone: 'bad', sentence: sites.stalled, why: sites.stalledWhy };
  if (leader === null || (survives !== null && survives < 0)) {
    const why = safety.leaderlessWhy(needed, voters.length);
    return { tone: 'bad', sentence: safety.leaderless, why };
  }
  if (survives === null) return { tone: 'warn', sentence: safety.unsure, why: safety.unsureWhy };
  if (voters.length === 1) return { tone: 'warn', sentence: safety.single, why: safety.singleWhy };
  if (survives === 0) {
    return { tone: 'warn', sentence: safety.edge, why: safety.edgeWhy(...numbers) };
  }
  return {
    tone: 'good',
    sentence: safety.survives(survives),
    why: safety.survivesWhy(...numbers),
  };
}

function GroupSafety({
  group,
  isOne,
}: {
  readonly group: BrokerGroupView;
  readonly isOne: boolean;
}): VNode {
  const words = useWords();
  const { safety } = words;
  const { leader, nodes, term, underWay } = group;
  const { sentence, tone, why } = verdictOf(group, words);
  return (
    <section class={`card safety ${tone}`} aria-label={`${safety.group} ${group.group}`}>
      {!isOne && (
        <p class="over">
          {safety.group} <Foreign text={group.group} />
        </p>
      )}
      <p class="sentence" role="status">
        <span class="lamp" aria-hidden="true" />
        {sentence}
      </p>
      <p class="why">{why}</p>
      {group.sites !== null && <Sites sites={group.sites} />}
      {underWay !== null && (
        <p class="notice warn">{safety.underWay(underWay.action, underWay.owner)}</p>
      )}
      <Table
        label={safety.members}
        columns={nodeColumns(words, group.sites !== null)}
        rows={nodes}
        keyOf={({ nodeId, raft }) => `${nodeId} ${raft}`}
      />
      {leader !== null && term !== null && <p class="quiet">{safety.leads(leader, term)}</p>}
    </section>
  );
}

function nodeColumns(words: Words, hasSites: boolean): readonly Column<NodeRow>[] {
  const { safety } = words;
  const location: Column<NodeRow> = {
    title: words.sites.location,
    cell: ({ region, zone }) => (
      <Foreign text={[region, zone].filter(Boolean).join(' / ') || '–'} />
    ),
  };
  return [
    {
      title: safety.node,
      cell: ({ http, nodeId }) => (http === null ? nodeId : <a href={`//${http}/`}>{nodeId}</a>),
    },
    {
      title: safety.role,
      cell: ({ role }) => (
        <span class={role === 'leader' ? 'strong' : ''}>{safety.roles[role] ?? '–'}</span>
      ),
    },
    ...(hasSites ? [location] : []),
    { title: safety.state, cell: (node) => <NodeMark node={node} /> },
    {
      title: safety.behind,
      isNumber: true,
      cell: ({ lag }) => (lag === null ? '–' : countText(lag, words)),
    },
    {
      title: safety.sync,
      isNumber: true,
      isExtra: true,
      cell: ({ syncMsP99 }) => (syncMsP99 === null ? '–' : msText(syncMsP99, words)),
    },
    {
      title: safety.free,
      isNumber: true,
      isExtra: true,
      cell: ({ disk }) => (disk === null ? '–' : sizeText(disk.freeBytes)),
    },
    {
      title: safety.log,
      isNumber: true,
      isExtra: true,
      cell: ({ logBytes }) => (logBytes === null ? '–' : sizeText(logBytes)),
    },
    { title: safety.address, isExtra: true, cell: ({ grpc }) => grpc ?? '–' },
  ];
}

function NodeMark({ node }: { readonly node: NodeRow }): VNode {
  const { safety } = useWords();
  const { isDrained, state, tasks, why } = node;
  const isPassing = state === 'catching up' || state === 'starting';
  const tone = state === 'ready' ? 'good' : isPassing ? 'warn' : 'bad';
  const drained = isDrained ? `, ${safety.drained}` : '';
  return (
    <>
      <Mark tone={tone} text={`${safety.states[state]}${drained}`} />
      {why !== '' && (
        <span class="detail">
          <Foreign text={why} />
        </span>
      )}
      {tasks.map((task) => (
        <TaskDetail key={task.kind} task={task} />
      ))}
    </>
  );
}

function TaskDetail({ task }: { readonly task: TaskReport }): VNode {
  const words = useWords();
  const { kind, done, total, remainingMs } = task;
  const parts = [words.safety.tasks[kind] ?? kind];
  if (total !== null) parts.push(`${percentOf(done, total)} %`);
  if (remainingMs !== null) parts.push(words.safety.timeLeft(durationText(remainingMs, words)));
  return <span class="detail">{parts.join(', ')}</span>;
}
