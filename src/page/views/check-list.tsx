/** Lists checks, with their remedies. */
import type { VNode } from 'preact';
import type { Finding } from '../../protocol/admin/admin-plan.ts';
import { useAnswer } from '../ask.ts';
import { useWords } from '../language.ts';
import { Mark, Said, type Tone } from '../parts.tsx';

const TONES: Readonly<Record<Finding['verdict'], Tone>> = {
  ok: 'good',
  warning: 'warn',
  failed: 'bad',
};

/** A check asks every node. */
const PERIOD_MS = 5_000;

export function useChecks() {
  return useAnswer('checks', {}, PERIOD_MS);
}

export function CheckList({ checks }: { readonly checks: readonly Finding[] }): VNode {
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
