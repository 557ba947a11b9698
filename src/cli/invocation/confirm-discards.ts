/** Shows the broker's plan of what a change discards, and has it confirmed (ADR-36). */
import { BrokerError } from '../../protocol/broker-error.ts';
import type { DiscardPlan, DiscardSubject } from '../../protocol/requests/discards.ts';
import { planText } from '../output/discards.ts';
import type { Invocation } from './invocation.ts';
import { type Destruction, isAsked, typedConfirmation } from './typed-confirmation.ts';

/**
 * @param isAgreed nobody is asked, so the change may go without a plan where a node of 0.6.0 cannot make one
 * @returns undefined in that case
 */
export async function planOfDiscards(
  { client, note, signal }: Invocation,
  subject: DiscardSubject,
  isAgreed: boolean,
): Promise<DiscardPlan | undefined> {
  try {
    const request = { kind: 'discardPlan', ...subject } as const;
    const { kind: _, ...plan } = await client().askCatalogue(request, { signal });
    return plan;
  } catch (error) {
    if (!(isAgreed && isUnsupported(error))) throw error;
    note('warning: an older broker cannot count what is discarded');
    return undefined;
  }
}

function isUnsupported(error: unknown): boolean {
  return error instanceof BrokerError && error.code === 'unsupported';
}

interface Discarding extends Destruction {
  readonly isDryRun: boolean;
  /** The change needs no confirmation unless it discards something. */
  readonly isHarmlessIfEmpty?: true;
}

/**
 * @returns the plan for the change to carry
 * @throws CliError unless the user confirms
 */
export async function confirmDiscards(
  invocation: Invocation,
  subject: DiscardSubject,
  { isDryRun, isHarmlessIfEmpty, ...destruction }: Discarding,
): Promise<DiscardPlan | undefined> {
  const isAgreed = !isDryRun && !isAsked(invocation, destruction.isAgreed);
  const plan = await planOfDiscards(invocation, subject, isAgreed);
  if (isDryRun || (isHarmlessIfEmpty && planText(plan) === '')) return plan;
  await confirmPlan(invocation, plan, destruction);
  return plan;
}

/** Shows the counts even if nobody is asked. @throws CliError unless the user confirms */
export async function confirmPlan(
  invocation: Invocation,
  plan: DiscardPlan | undefined,
  destruction: Destruction,
): Promise<void> {
  const details = () => destruction.details() + planText(plan);
  if (isAsked(invocation, destruction.isAgreed))
    await typedConfirmation(invocation, { ...destruction, details });
  else if (planText(plan) !== '')
    invocation.environment.stderr.write(`${destruction.what} discards:\n${planText(plan)}`);
}
