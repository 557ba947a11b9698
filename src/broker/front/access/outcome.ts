/** The audit text for an answer that reports no completed change; null for every other answer. */
export function outcomeOf(answer: object): string | null {
  if (!('kind' in answer)) return null;
  if (answer.kind === 'planned') return 'dry run: nothing was changed';
  if (answer.kind === 'refused') return 'refused by a safety check: nothing was changed';
  const isPending = answer.kind === 'changed' && 'state' in answer && answer.state === 'pending';
  return isPending ? 'started, not yet finished' : null;
}
