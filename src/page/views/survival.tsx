/** What a broker group can lose with a zone or a region. */

import type { VNode } from 'preact';
import { bestStandby } from '../../protocol/requests/standby.ts';
import type { BrokerGroupView } from '../api.ts';
import { timeText } from '../format.ts';
import { useWords } from '../language.ts';

export function Survival({ group }: { readonly group: BrokerGroupView }): VNode | null {
  const { sites: words } = useWords();
  const { sites, standby } = group;
  if (sites === null) return null;
  const best = standby === null ? null : bestStandby(standby);
  const silent = standby?.members.filter(({ isConnected }) => !isConnected) ?? [];
  const { lifted, survival, unmet } = sites;
  const { risks, survives, unlocated } = survival;
  const costs = [...new Set(risks.map(({ cost }) => cost))].map((cost) => {
    const alike = risks.filter((risk) => risk.cost === cost);
    return words.costs(
      alike.map(({ domain, name }) => words.place(domain, name)),
      cost,
    );
  });
  const clauses = [
    ...(survives === null ? [] : [words.survives(survives)]),
    ...costs,
    ...(unlocated.length === 0 ? [] : [words.unlocated(unlocated)]),
  ];
  return (
    <>
      <p class="why">{words.sentence(clauses)}</p>
      {best !== null && <p class="why">{words.standby(best.region, best.lagMessages)}</p>}
      {silent.length > 0 && (
        <p class="notice warn">
          {words.standbySilent(silent.map(({ nodeId }) => nodeId).join(', '))}
        </p>
      )}
      {unmet !== null && <p class="notice warn">{words.unmet(unmet)}</p>}
      {lifted !== null && (
        <p class="notice warn">{words.lifted(lifted.rule, lifted.actor, timeText(lifted.atMs))}</p>
      )}
    </>
  );
}
