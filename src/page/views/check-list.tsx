/** What was checked about a broker group, and what to do about it. */
import type { VNode } from 'preact';
import type { Check } from '../../protocol/admin/admin-plan.ts';
import { useWords } from '../language.ts';
import { Foreign, Mark, type Tone } from '../parts.tsx';

const TONES: Readonly<Record<Check['verdict'], Tone>> = {
  ok: 'good',
  warning: 'warn',
  failed: 'bad',
};

export function CheckList({ checks }: { readonly checks: readonly Check[] }): VNode {
  const { operations } = useWords();
  return (
    <ul class="checks" aria-label={operations.checks}>
      {checks.map(({ id, limit, observed, remedy, subject, verdict }) => (
        <li key={`${id} ${subject} ${observed}`}>
          <Mark tone={TONES[verdict]} text={`${operations.verdicts[verdict]}: ${id}`} />
          {subject !== null && ` · ${subject}`}
          <p>
            <Foreign text={observed} />
          </p>
          {limit !== '' && (
            <p class="quiet">
              {operations.limit}: <Foreign text={limit} />
            </p>
          )}
          {remedy !== '' && (
            <p class="quiet">
              {operations.remedy}: <Foreign text={remedy} />
            </p>
          )}
        </li>
      ))}
    </ul>
  );
}
