/** One sentence on the safety of a broker group, and its nodes. */
import type { VNode } from 'preact';
import { percentOf, type TaskReport } from '../../base/task-progress.ts';
import { isRefusingSends } from '../../protocol/requests/standby.ts';
import type { BrokerGroupView, Checks, NodeRow, Overview } from '../api.ts';
import type { Live } from '../ask.ts';
import { countText, durationText, msText, sizeText } from '../format.ts';
import { useWords } from '../language.ts';
import { NodeLink } from '../other-nodes.tsx';
import { type Column, Foreign, Mark, Said, Table, type Tone } from '../parts.tsx';
import { linkTo } from '../place.ts';
import type { Words } from '../words.ts';
import { lossSentence } from './machines.tsx';
import { Survival } from './survival.tsx';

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
    const why =
      voters.length === 0 ? safety.unregisteredWhy : safety.leaderlessWhy(needed, voters.length);
    return { tone: 'bad', sentence: safety.leaderless, why };
  }
  if (group.nodes.some(({ nodeId, state }) => nodeId === leader && state === 'disk full')) {
    return { tone: 'bad', sentence: safety.refusing, why: safety.fullWhy };
  }
  if (group.standby !== null && isRefusingSends(group.standby)) {
    return { tone: 'bad', sentence: safety.refusing, why: safety.standbyWhy };
  }
  if (survives === null) return { tone: 'warn', sentence: safety.unsure, why: safety.unsureWhy };
  if (voters.length === 1) return { tone: 'warn', sentence: safety.single, why: safety.singleWhy };
  if (survives === 0) {
    return { tone: 'warn', sentence: safety.edge, why: safety.edgeWhy(...numbers) };
  }
  const { nameConflict, nodes, paused } = group;
  const isUnkept = (group.sites?.unmet ?? group.sites?.lifted ?? paused ?? nameConflict) !== null;
  return {
    tone: isUnkept || nodes.some((node) => toneOf(node) === 'bad') ? 'warn' : 'good',
    sentence: safety.survives(survives),
    why: safety.survivesWhy(...numbers),
  };
}

const VERDICTS_MAX = 3;
const WORST_FIRST: readonly Tone[] = ['bad', 'warn', 'quiet', 'good'];

/** More broker groups are counted in a sentence, and their cards are folded. */
const GROUPS_NAMED_MAX = 2;

function worstFirst(groups: readonly BrokerGroupView[], words: Words) {
  return groups
    .map((group) => ({ group, ...verdictOf(group, words) }))
    .sort((a, b) => WORST_FIRST.indexOf(a.tone) - WORST_FIRST.indexOf(b.tone));
}

/** What `mq-raft check` says, in one sentence. */
function checksVerdict({ answer, error }: Live<Checks>, { safety }: Words): Omit<Verdict, 'why'> {
  if (answer === null || error !== null) return { tone: 'quiet', sentence: safety.unchecked };
  const failedCount = answer.open.filter(({ verdict }) => verdict === 'failed').length;
  const warnedCount = answer.open.length - failedCount;
  const tone = failedCount > 0 ? 'bad' : warnedCount > 0 ? 'warn' : 'good';
  return { tone, sentence: safety.checked(failedCount, warnedCount) };
}

/** The sentences of the broker groups that are worst off. Groups in the same state share one. */
export function Verdicts({
  checks,
  groups,
  machines,
}: Pick<Overview, 'groups' | 'machines'> & { readonly checks: Live<Checks> }): VNode {
  const words = useWords();
  const { safety } = words;
  const verdicts = worstFirst(groups, words);
  const keyOf = ({ sentence, tone }: Verdict) => `${tone} ${sentence}`;
  const shown = [...new Set(verdicts.map(keyOf))]
    .slice(0, VERDICTS_MAX)
    .map((key) => verdicts.filter((each) => keyOf(each) === key));
  const restCount = verdicts.length - shown.flat().length;
  const loss = lossSentence(machines, words);
  const checked = checksVerdict(checks, words);
  const worst = WORST_FIRST.find((tone) => tone === checked.tone || tone === verdicts[0]?.tone);
  return (
    <section class={`card safety verdicts ${worst}`}>
      {shown.map((alike) => {
        const { sentence, tone } = alike[0]!; // never empty
        const names = alike.map(({ group }) => group.group);
        return (
          <p key={`${tone} ${sentence}`} class={`sentence ${tone}`} role="status">
            <span class="lamp" aria-hidden="true" />
            <span>
              {sentence === safety.edge && alike.length > 1 ? safety.edgeMany : sentence}{' '}
              <small>
                {names.length > GROUPS_NAMED_MAX
                  ? safety.groupCount(names.length)
                  : names.join(', ')}
              </small>
            </span>
          </p>
        );
      })}
      {verdicts.length === 1 && <p class="why">{verdicts[0]?.why}</p>}
      {loss !== null && <p class="why">{loss}</p>}
      {restCount > 0 && <p class="why">{safety.moreGroups(restCount)}</p>}
      <p class={`sentence ${checked.tone}`} role="status">
        <span class="lamp" aria-hidden="true" />
        <a href={linkTo('operations')}>{checked.sentence}</a>
      </p>
    </section>
  );
}

export function GroupCards({ groups }: Pick<Overview, 'groups'>): VNode {
  const words = useWords();
  if (groups.length <= GROUPS_NAMED_MAX) {
    const isOne = groups.length === 1;
    return (
      <>
        {groups.map((group) => (
          <GroupSafety key={group.group} group={group} isOne={isOne} />
        ))}
      </>
    );
  }
  return (
    <section class="card folded">
      {worstFirst(groups, words).map(({ group, sentence, tone }) => (
        <details key={group.group}>
          <summary>
            <span class="strong">
              <Foreign text={group.group} />
            </span>{' '}
            <Mark tone={tone} text={sentence} />
          </summary>
          <GroupSafety group={group} isOne={false} />
        </details>
      ))}
    </section>
  );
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
  const { leader, nameConflict, nodes, paused, term, underWay } = group;
  const { sentence, tone, why } = verdictOf(group, words);
  return (
    <section class="card nodes" aria-label={`${safety.group} ${group.group}`}>
      <div class="head">
        <h2>
          {safety.group} <Foreign text={group.group} />
        </h2>
        {!isOne && <Mark tone={tone} text={sentence} />}
      </div>
      {!isOne && <p class="why">{why}</p>}
      <Survival group={group} />
      {group.archive && (
        <p class={group.archive.isBehind ? 'notice bad' : 'why'}>
          {safety.archive} <Said text={group.archive.message} reason={group.archive.reason} />
        </p>
      )}
      {paused !== null && (
        <p class="notice warn">
          {safety.paused} <Said text={paused} reason={group.pausedReason} />
        </p>
      )}
      {nameConflict !== null && (
        <p class="notice bad">
          <Foreign text={nameConflict} />
        </p>
      )}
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
    isExtra: true,
    cell: ({ region, zone }) => (
      <Foreign text={[region, zone].filter(Boolean).join(' / ') || '–'} />
    ),
  };
  return [
    {
      title: safety.node,
      cell: (node) => <NodeLink node={node} />,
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

function toneOf({ state }: NodeRow): Tone {
  const isPassing = state === 'catching up' || state === 'starting';
  return state === 'ready' ? 'good' : isPassing ? 'warn' : 'bad';
}

export function NodeMark({ node }: { readonly node: NodeRow }): VNode {
  const { safety } = useWords();
  const { isDrained, state, tasks, why } = node;
  const drained = isDrained ? `, ${safety.drained}` : '';
  return (
    <>
      <Mark
        tone={isDrained && state === 'ready' ? 'warn' : toneOf(node)}
        text={`${safety.states[state]}${drained}`}
      />
      {why !== '' && (
        <span class="detail">
          <Said text={why} reason={node.reason} />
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
