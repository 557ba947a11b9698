/** The regions and zones of each broker group, its rules for them, and its standbys. */
import type { VNode } from 'preact';
import type { BrokerGroupView, NodeRow, SitesView } from '../api.ts';
import { useAnswer } from '../ask.ts';
import { durationText } from '../format.ts';
import { useWords } from '../language.ts';
import { Answered, Command, Facts, Foreign } from '../parts.tsx';
import { NodeMark } from './group-safety.tsx';
import { Survival } from './survival.tsx';

export function Sites(): VNode {
  const { sites, views } = useWords();
  const live = useAnswer('overview', {});
  return (
    <>
      <h1 tabIndex={-1}>{views.sites}</h1>
      <p class="intro">{sites.intro}</p>
      <Answered live={live}>
        {({ groups }) =>
          groups.map((group) => (
            <OfGroup key={group.group} group={group} isOne={groups.length === 1} />
          ))
        }
      </Answered>
    </>
  );
}

function OfGroup({ group, isOne }: { readonly group: BrokerGroupView; readonly isOne: boolean }) {
  const { common, safety, sites } = useWords();
  const { nodes } = group;
  const isSilent = nodes.every(({ state }) => state === 'unreachable');
  const flags = `--region REGION --zone ZONE${isOne ? '' : ` --broker-group ${group.group}`}`;
  return (
    <section class="card sites">
      <h2>
        {safety.group} <Foreign text={group.group} />
      </h2>
      {isSilent && <p class="notice bad">{common.silent(group.group)}</p>}
      {group.sites === null && !isSilent && (
        <>
          <p class="quiet">{sites.none}</p>
          <Command text={`mq-raft site locate ${nodes[0]?.nodeId} ${flags}`} />
        </>
      )}
      {group.sites !== null && (
        <>
          {group.sites.isStalled && (
            <p class="notice bad">
              <span class="strong">{sites.stalled}</span>
              <span class="detail">{sites.stalledWhy}</span>
            </p>
          )}
          <Survival group={group} />
          <div class="regions">
            {bySite(nodes, 'region').map(([name, there]) => (
              <section class="region" key={name}>
                <h3>
                  {sites.region} <Foreign text={name || sites.unknown} />
                </h3>
                <Zones group={group} nodes={there} />
              </section>
            ))}
          </div>
          <Policy sites={group.sites} hasStandby={nodes.some(({ role }) => role === 'standby')} />
        </>
      )}
    </section>
  );
}

function bySite(nodes: readonly NodeRow[], kind: 'region' | 'zone') {
  const names = [...new Set(nodes.map((node) => node[kind]))].sort();
  return names.map((name) => [name, nodes.filter((node) => node[kind] === name)] as const);
}

function Zones({
  group,
  nodes,
}: {
  readonly group: BrokerGroupView;
  readonly nodes: readonly NodeRow[];
}): VNode {
  const words = useWords();
  const { safety, sites } = words;
  const lagText = (nodeId: string): string | null => {
    const member = group.standby?.members.find((each) => each.nodeId === nodeId);
    if (member === undefined) return null;
    const { isExact, lagMessages, lagMs } = member;
    if (lagMessages === 0) return sites.standbyWhole;
    return sites.standbyLacks(lagMessages, durationText(lagMs, words), isExact);
  };
  return (
    <div class="zones">
      {bySite(nodes, 'zone').map(([name, there]) => (
        <div class="zone" key={name}>
          <span class="detail">
            {sites.zone} <Foreign text={name || sites.unknown} />
          </span>
          <ul class="bare">
            {there.map((node) => (
              <li key={node.nodeId}>
                <span class="strong">{node.nodeId}</span> {safety.roles[node.role]}
                <NodeMark node={node} />
                <span class="detail">{lagText(node.nodeId)}</span>
              </li>
            ))}
          </ul>
        </div>
      ))}
    </div>
  );
}

function Policy({
  hasStandby,
  sites,
}: {
  readonly sites: SitesView;
  readonly hasStandby: boolean;
}) {
  const { sites: words } = useWords();
  const { incarnation, policy } = sites;
  const { commitsInTwo, leaderZones, standbyLagMaxMessages: lagMax, survives } = policy;
  const bound = lagMax === undefined ? words.unbounded : words.messages(lagMax);
  return (
    <Facts
      facts={[
        [words.declared, survives === undefined ? words.undeclared : words.domains[survives]],
        [words.commits, commitsInTwo === undefined ? words.majority : words.inTwo(commitsInTwo)],
        [words.leaders, leaderZones.join(', ') || words.undeclared],
        ...(hasStandby ? [[words.bound, bound] as const] : []),
        ...(incarnation === null ? [] : [[words.incarnation, incarnation] as const]),
      ]}
    />
  );
}
