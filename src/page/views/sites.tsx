/** What a broker group can lose with a zone or a region. */

import type { VNode } from 'preact';
import type { SitesView } from '../api.ts';
import { timeText } from '../format.ts';
import { useWords } from '../language.ts';

export function Sites({ sites }: { readonly sites: SitesView }): VNode {
  const { sites: words } = useWords();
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
      {unmet !== null && <p class="notice warn">{words.unmet(unmet)}</p>}
      {lifted !== null && (
        <p class="notice warn">{words.lifted(lifted.rule, lifted.actor, timeText(lifted.atMs))}</p>
      )}
    </>
  );
}
