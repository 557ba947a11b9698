/** Shows the broker's plan of what a change discards, and has it confirmed (ADR-36). */
import {
  type DiscardPlan,
  type DiscardSubject,
  totalDiscards,
} from '../../protocol/requests/discards.ts';
import { planText } from '../output/discards.ts';
import type { Invocation } from './invocation.ts';
import { type Destruction, isAsked, typedConfirmation } from './typed-confirmation.ts';

export async function planOfDiscards(
  { client, signal }: Invocation,
  subject: DiscardSubject,
): Promise<DiscardPlan> {
  const { kind: _, ...plan } = await client().askCatalogue(
    { kind: 'discardPlan', ...subject },
    { signal },
  );
  return plan;
}

interface Discarding extends Destruction {
  readonly isDryRun: boolean;
  /** The change needs no confirmation unless it discards something. */
  readonly isHarmlessIfEmpty?: true;
}

/**
 * @returns the plan for the change to carry. With --yes there is none: nobody has seen counts, so it accepts any.
 * @throws CliError unless the user confirms
 */
export async function confirmDiscards(
  invocation: Invocation,
  subject: DiscardSubject,
  { isDryRun, isHarmlessIfEmpty, ...destruction }: Discarding,
): Promise<DiscardPlan | undefined> {
  if (!isDryRun && !isAsked(invocation, destruction.isAgreed)) return undefined;
  const plan = await planOfDiscards(invocation, subject);
  if (isDryRun || (isHarmlessIfEmpty && totalDiscards(plan.discards).length === 0)) return plan;
  const details = () => destruction.details() + planText(plan);
  await typedConfirmation(invocation, { ...destruction, details });
  return plan;
}
