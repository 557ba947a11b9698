/**
 * Compilers work by how often code has run, so a slow host needs longer. Java's start again when a round ends for the first
 * time, so this takes turns too.
 */
export async function warmUp<Target>(
  targets: readonly Target[],
  countOf: (target: Target) => number,
  run: (target: Target) => Promise<{ readonly messages: number }>,
): Promise<void> {
  const left = new Map(targets.map((target) => [target, countOf(target)]));
  while (left.size > 0) {
    for (const [target, count] of left) {
      const { messages } = await run(target);
      if (messages === 0) throw new Error('A round of the warm-up had no message');
      if (messages < count) left.set(target, count - messages);
      else left.delete(target);
    }
  }
}

/** Lets the targets take turns. @returns the rounds of each target */
export async function alternate<Target, Round>(
  targets: readonly Target[],
  roundCount: number,
  run: (target: Target) => Promise<Round>,
): Promise<Round[][]> {
  const rows = targets.map((target) => ({ target, rounds: [] as Round[] }));
  for (let round = 0; round < roundCount; round++) {
    // Reversing the order in every second round cancels a steady drift.
    for (const { target, rounds } of round % 2 === 0 ? rows : rows.toReversed())
      rounds.push(await run(target));
  }
  return rows.map(({ rounds }) => rounds);
}
