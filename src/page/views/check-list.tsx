/** Lists the checks of a broker group, with their remedies. */
import type { VNode } from 'preact';
import type { Check } from '../../protocol/admin/admin-plan.ts';
import { useWords } from '../language.ts';
import { Mark, Said, type Tone } from '../parts.tsx';

const TONES: Readonly<Record<Check['verdict'], Tone>> = {
  ok: 'good',
  warning: 'warn',
  failed: 'bad',
};

export function CheckList({ checks }: { readonly checks: readonly Check[] }): VNode {
  const { codes, operations } = useWords();
  return (
    <ul class="checks" aria-label={operations.checks}>
      {checks.map(({ id, limit, observed, remedy, subject, verdict, ...coded }) => (
        <li key={`${id} ${subject} ${observed}`}>
          <Mark
            tone={TONES[verdict]}
            text={`${operations.verdicts[verdict]}: ${codes.checks[id] ?? id}`}
          />
          {subject !== null && ` · ${subject}`}
          <p>
            <Said text={observed} reason={coded.observedReason} />
          </p>
          {limit !== '' && (
            <p class="quiet">
              {operations.limit}: <Said text={limit} reason={coded.limitReason} />
            </p>
          )}
          {remedy !== '' && (
            <p class="quiet">
              {operations.remedy}: <Said text={remedy} reason={coded.remedyReason} />
            </p>
          )}
        </li>
      ))}
    </ul>
  );
}
